package main

import (
	"cmp"
	"context"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/internal/node"
)

// A guardReport says that a server grants no lock because of the failover guard. The JSON names are stable.
type guardReport struct {
	Reason      string `json:"reason"`
	RemainingMS int64  `json:"remaining_ms"` // 0 if the time has not started
}

// readGuards returns the report of each server, or nil where no guard is known to be in the way. Without
// --min-replicas it reads the marker for one replica, which nearly all deployments have.
func readGuards(ctx context.Context, conn *connect.Conn, t *connect.Target, guard time.Duration) []*guardReport {
	cfg := distlock.Config{KeyPrefix: t.GuardPrefix, FailoverGuard: guard, MinReplicas: cmp.Or(t.Config.MinReplicas, 1)}
	guards := make([]*guardReport, len(conn.Clients))
	if !t.MayHaveGuard() {
		return guards
	}
	for i, a := range askAll(ctx, conn.Clients, node.InspectGuard(t.Request(distlock.Request{}), cfg)) {
		if a.Outcome == distlock.Abstained {
			guards[i] = &guardReport{a.Err.Error(), millis(a.VotesIn)}
		}
	}
	return guards
}
