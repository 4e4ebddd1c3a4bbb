package main

import (
	"context"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// recentStart is the time after a start or a promotion in which status says that a server may have lost the key. It is the
// default TTL, because status cannot know that of a lease which the server has forgotten.
const recentStart = 30 * time.Second

var uptimeField = regexp.MustCompile(`(?m)^uptime_in_seconds:(\d{1,9})\s`)

// unknownAge is the age of a start or a promotion that status cannot date.
const unknownAge time.Duration = math.MaxInt64

// addRecentEvents adds what to say about a free key, given the ages of the server's start and of its promotion. The texts are
// true with and without the recovery, because status cannot know the settings of other processes.
func (o *obstacles) addRecentEvents(started, promoted time.Duration) {
	const (
		mayBeLost = " has lost the key, its holder may still be at work, and may re-create it"
		pause     = "processes with lock recovery get no new lock for about %v after a %s"
	)
	if started < recentStart {
		o.JustStarted = fmt.Sprintf("up for %v: if a restart"+mayBeLost, started)
	}
	if promoted < recentStart {
		o.JustPromoted = fmt.Sprintf("noticed %v ago: if the failover"+mayBeLost, promoted.Truncate(time.Second))
	}
	switch {
	case promoted <= recovery.PromotionPause:
		o.Pause = fmt.Sprintf(pause, recovery.PromotionPause, "failover")
	case started <= recovery.Pause:
		o.Pause = fmt.Sprintf(pause, recovery.Pause, "start")
	}
}

// sinceStart returns the server's uptime, in whole seconds.
func sinceStart(ctx context.Context, client connect.Client, t *connect.Target) time.Duration {
	field := uptimeField.FindStringSubmatch(readInfo(ctx, client, t, "server"))
	if field == nil {
		return unknownAge
	}
	seconds, _ := strconv.Atoi(field[1])
	return time.Duration(seconds) * time.Second
}

// promotedMaster matches INFO replication of a master that has been a replica, and its replication ID: see lib/promotion.lua.
var promotedMaster = regexp.MustCompile(`(?s)role:master\s.*\smaster_replid:(\w+)\s+master_replid2:0*[1-9a-f]`)

// markerAge returns the age in ms of the marker of a promotion, if that is about the replication ID in %s. Unlike date.lua, it
// writes nothing.
const markerAge = `
local since, time = string.match(redis.call('GET', KEYS[1]) or '', '^promotion %s (%%d+)$'), redis.call('TIME')
return since and time[1] * 1000 + math.floor(time[2] / 1000) - since`

// sincePromotion returns the age of the last failover. Only a marker tells when that was. So it looks for the marker of the runs,
// which have no prefix, and for that of the programs with the key's prefix.
func sincePromotion(ctx context.Context, client connect.Client, t *connect.Target) time.Duration {
	id := promotedMaster.FindStringSubmatch(readInfo(ctx, client, t, "replication"))
	if id == nil {
		return unknownAge
	}
	return inTime(t, unknownAge, func() time.Duration {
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
		if age < 0 {
			return unknownAge
		}
		return age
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
