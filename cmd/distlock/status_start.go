package main

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// recentStart is the time after a start or a promotion in which status says that a server may have lost the key. It is the
// default TTL, because status cannot know that of a lease which the server has forgotten.
const recentStart = 30 * time.Second

var uptimeField = regexp.MustCompile(`(?m)^uptime_in_seconds:(\d{1,9})\s`)

// justStarted returns what to say about a free key on a server that has started recently, and otherwise "". The text is true
// with and without the recovery, because status cannot know the settings of the holder either.
func justStarted(ctx context.Context, client connect.Client, t *connect.Target) string {
	field := uptimeField.FindStringSubmatch(readInfo(ctx, client, t, "server"))
	if field == nil {
		return ""
	}
	seconds, _ := strconv.Atoi(field[1])
	uptime := time.Duration(seconds) * time.Second
	if uptime >= recentStart {
		return ""
	}
	return fmt.Sprintf("up for %v: if a restart has lost the key, its holder may still be at work, and may put it back", uptime)
}

// promotedMaster matches INFO replication of a master that has been a replica, and its replication ID: see lib/promotion.lua.
var promotedMaster = regexp.MustCompile(`(?s)role:master\s.*\smaster_replid:(\w+)\s+master_replid2:0*[1-9a-f]`)

// markerAge returns the age in ms of the marker of a promotion, if that is about the replication ID in %s. Unlike date.lua, it
// writes nothing.
const markerAge = `
local since, time = string.match(redis.call('GET', KEYS[1]) or '', '^promotion %s (%%d+)$'), redis.call('TIME')
return since and time[1] * 1000 + math.floor(time[2] / 1000) - since`

// justPromoted is like justStarted, for a failover. Only a marker tells when that was. So it looks for the marker of the runs,
// which have no prefix, and for that of the programs with the key's prefix.
func justPromoted(ctx context.Context, client connect.Client, t *connect.Target) string {
	id := promotedMaster.FindStringSubmatch(readInfo(ctx, client, t, "replication"))
	if id == nil {
		return ""
	}
	return inTime(t, func() string {
		n := node.New([]*transport.Client{client.Transport()}, distlock.Config{})[0]
		defer n.Close()
		n.Do(ctx, node.Inspect(&backend.InspectRequest{Limits: t.Limits(), Key: t.Key})) // Only a request loads a Cluster's slots.
		age := time.Duration(-1)
		for _, prefix := range slices.Compact([]string{"", t.GuardPrefix}) {
			marker := markerBeside(n.Client(), prefix, t.Key)
			if ms, err := client.Eval(ctx, fmt.Sprintf(markerAge, id[1]), marker).Int64(); err == nil {
				age = max(age, time.Duration(ms)*time.Millisecond)
			}
		}
		if age < 0 || age >= recentStart {
			return ""
		}
		return fmt.Sprintf("noticed %v ago: if the failover has lost the key, its holder may still be at work, and may put it back",
			age.Truncate(time.Second))
	})
}

// markerBeside returns the first name with prefix that the marker of a promotion can have on the server of key.
func markerBeside(client *transport.Client, prefix, key string) string {
	const maxTags = 4096 // as in package node
	server, _ := client.ServerOf(key)
	for tag := range maxTags {
		name := scripts.PromotionKey(prefix, tag)
		if other, _ := client.ServerOf(name); other == server {
			return name
		}
	}
	return scripts.PromotionKeyBeside(key)
}
