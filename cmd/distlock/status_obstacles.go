package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/internal/advice/deployment"
	"github.com/lilith/distlock/internal/advice/reword"
	"github.com/lilith/distlock/internal/advice/warning"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/retry"
	"github.com/lilith/distlock/internal/scripts"
)

// obstacles say why a server would not grant a free key, or not safely. The JSON names are stable.
type obstacles struct {
	Guard    *guardReport    `json:"failover_guard,omitempty"`
	Replicas *replicasReport `json:"missing_replicas,omitempty"`
	BadKey   string          `json:"bad_key,omitempty"` // about a companion key that has other data
	Warning  string          `json:"warning,omitempty"` // the failover guard does not protect
	Note     string          `json:"note,omitempty"`    // about a guard that may be out of use, or cannot be read

	Pause        string `json:"pause,omitempty"`         // the recovery lets no new lock begin
	JustStarted  string `json:"just_started,omitempty"`  // the server may have lost the key in a restart
	JustPromoted string `json:"just_promoted,omitempty"` // or in a failover
}

type guardReport struct {
	Reason      string `json:"reason"`
	RemainingMS int64  `json:"remaining_ms"`        // 0 if the time has not started
	Condition   string `json:"condition,omitempty"` // whom it concerns, if only a marker suggests that the guard is in use
}

type replicasReport struct {
	Working   int    `json:"working"`
	Needed    int    `json:"needed"`
	Condition string `json:"condition,omitempty"` // as in guardReport
}

// under returns a statement with its condition, which may be "".
func under(condition, statement string) string {
	if condition == "" {
		return statement
	}
	return condition + ": " + statement
}

// writeText writes a line of a table for each obstacle of the server.
func (o obstacles) writeText(w io.Writer, server string) {
	line := func(label, text string) {
		if text != "" {
			fmt.Fprintf(w, "%s\t%s: %s\n", label, server, text)
		}
	}
	if o.Guard != nil {
		line("no new locks", under(o.Guard.Condition, o.Guard.Reason))
	}
	if r := o.Replicas; r != nil {
		line("no new locks", under(r.Condition,
			fmt.Sprintf("this master has %d of %d replicas, which must confirm each lock and renewal", r.Working, r.Needed)))
	}
	line("no new locks", o.BadKey)
	line("warning", o.Warning)
	line("note", o.Note)
	line("just started", o.JustStarted)
	line("just promoted", o.JustPromoted)
	line("pause", o.Pause)
}

// readObstacles returns those of each server, as far as they can be read. guard is 0 without --failover-guard.
func readObstacles(
	ctx context.Context, conn *connect.Conn, t *connect.Target, guard time.Duration, words wording.Glossary,
) []obstacles {
	found := make([]obstacles, len(conn.Clients))
	bad, started, promoted := make([]string, len(found)), make([]time.Duration, len(found)), make([]time.Duration, len(found))
	var servers sync.WaitGroup
	for i, client := range conn.Clients {
		servers.Go(func() { found[i] = obstaclesOf(ctx, client, t, guard, words) })
		servers.Go(func() { bad[i] = badKey(ctx, client, t, words) })
		servers.Go(func() { started[i] = sinceStart(ctx, client, t) })
		servers.Go(func() { promoted[i] = sincePromotion(ctx, client, t) })
	}
	servers.Wait()
	for i := range found {
		found[i].BadKey = bad[i]
		found[i].addRecentEvents(started[i], promoted[i])
	}
	return found
}

// badKey describes the first companion key whose content makes a server reject the lock, or returns "".
func badKey(ctx context.Context, client connect.Client, t *connect.Target, words wording.Glossary) string {
	req := &backend.InspectRequest{Limits: t.Limits(), Key: t.Key}
	condition := "for processes with fencing tokens"
	err := connect.Ask(ctx, client, node.InspectCounter(req)).Err
	if err == nil { // Only the record of the last success is left to be at fault.
		condition = "for jobs of run --once"
		err = connect.Ask(ctx, client, node.InspectCompanion(req)).Err
	}
	if !redis.HasErrorPrefix(err, "WRONGTYPE") {
		return "" // The server's own line has any other error.
	}
	return under(condition, onOneLine(err, words))
}

// onOneLine returns the text of an error for a cell of a table.
func onOneLine(err error, words wording.Glossary) string {
	return output.Printable(strings.ReplaceAll(reword.Error(err, words).Error(), "\n", " "))
}

// obstaclesOf returns why one server would refuse a free lock. Without --min-replicas it reads the marker for one
// replica, which nearly all guards have. A marker outlasts the use of its guard, so by itself it proves only what has
// happened on this master.
func obstaclesOf(
	ctx context.Context, client connect.Client, t *connect.Target, guard time.Duration, words wording.Glossary,
) (o obstacles) {
	needed := cmp.Or(t.Config.MinReplicas, 1)
	marker := node.Reply{Outcome: backend.Granted}
	if t.MayHaveGuard() {
		cfg := distlock.Config{KeyPrefix: t.GuardPrefix, FailoverGuard: guard, MinReplicas: needed}
		call := node.InspectGuard(&backend.InspectRequest{Limits: t.Limits(), Key: t.Key}, cfg)
		marker = connect.Ask(ctx, client, call).Reply
	}
	hasGuard, ifGuarded := guard > 0 || marker.Details().IsUsed, ""
	if guard == 0 {
		ifGuarded = "for processes with the guard"
	}
	switch {
	case marker.Outcome == backend.Unreachable && !marker.Rejected:
		return o // The server's own line has the error.
	case marker.Rejected && hasGuard:
		o.Note = "the failover guard cannot be read: " + onOneLine(marker.Err, words)
	case marker.Details().LacksTime:
		o.Note = "check has used a failover guard, whose time no process has stored yet: give --failover-guard to see whether it is over"
	case marker.Outcome == backend.Abstained && hasGuard:
		o.Guard = &guardReport{marker.Err.Error(), millis(marker.VotesIn), ifGuarded}
	case marker.Outcome == backend.Abstained:
		o.Note = fmt.Sprintf("if your locks still use the guard whose marker is %s: %v",
			output.QuoteAlways(scripts.GuardKey(t.GuardPrefix, needed)), marker.Err)
	}
	if hasGuard || t.Config.MinReplicas > 0 {
		o.addReplicas(readInfo(ctx, client, t, "replication", "server"), t.Config.MinReplicas, hasGuard, ifGuarded)
	}
	return o
}

// addReplicas adds the obstacles in a server's INFO. minReplicas is 0 without --min-replicas. ifGuarded is the condition
// of a statement about the guard.
func (o *obstacles) addReplicas(info string, minReplicas int, hasGuard bool, ifGuarded string) {
	replicas, needed, condition := deployment.ParseReplicas(info), minReplicas, ""
	if !replicas.IsKnown || !strings.Contains(info, "role:master") {
		return
	}
	if minReplicas == 0 {
		needed, condition = 1, "for processes with --min-replicas 1"
	}
	if replicas.Working < needed {
		o.Replicas = &replicasReport{replicas.Working, needed, condition}
	}
	if hasGuard && majority.OfReplicas(replicas.Connected) > needed {
		o.Warning = under(cmp.Or(condition, ifGuarded), output.Error(warning.NoMajority(replicas.Connected, needed)))
	}
}

// readInfo returns sections of INFO of the master that has the key, or "" if they do not come in time. Each has a request
// of its own, because Redis 6 takes only one, and a user may be allowed only some.
func readInfo(ctx context.Context, client connect.Client, t *connect.Target, sections ...string) string {
	return inTime(t, "", func() string {
		var info strings.Builder
		for _, section := range sections {
			info.WriteString(client.Info(ctx, t.Key, section).Val())
		}
		return info.String()
	})
}

// inTime returns the result of read, or fallback if that takes longer than other requests may.
func inTime[T any](t *connect.Target, fallback T, read func() T) T {
	result := make(chan T, 1)
	go func() { result <- read() }() // ends with the client at the latest
	select {
	case value := <-result:
		return value
	case <-time.After(cmp.Or(retry.TimeoutsOnHungNode*t.Config.NodeTimeout, 5*time.Second)):
		return fallback
	}
}
