package main

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"github.com/lilith/distlock/cmd/distlock/internal/connect"
)

// recentStart is the uptime below which status says that a server may have lost the key. It is the default TTL, because
// status cannot know that of a lease which the server has forgotten.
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
