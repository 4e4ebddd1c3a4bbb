package main

import (
	"context"
	"slices"
	"time"

	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/owner"
)

// maxPermitKeysSize is the limit of [distlock.WithPermits] for the keys of all permits, in bytes.
const maxPermitKeysSize = 8 << 20

// A permitReport is a held permit other than 0, which is the key itself. The JSON names are stable.
type permitReport struct {
	Permit      int    `json:"permit"`
	Owner       string `json:"owner"`
	Token       string `json:"token"`
	RemainingMS int64  `json:"remaining_ms"`
}

// heldPermits returns the permits from 1 on that one owner holds on a majority of the servers. The
// servers do not know how many permits a key has, so it reads all that the key can have.
func heldPermits(ctx context.Context, conn *connect.Conn, t *connect.Target) (held []permitReport) {
	count := min(maxPermits, maxPermitKeysSize/len(t.Key))
	survey := node.Survey(&backend.FreePermitsRequest{Limits: t.Limits(), Key: t.Key, Permits: count})
	answers := connect.AskAll(ctx, conn.Clients, survey)
	quorum := majority.Of(len(answers))
	for permit := 1; permit < count; permit++ {
		remaining := make(map[string][]time.Duration) // by token
		for _, a := range answers {
			if permit < len(a.Permits) && !a.Permits[permit].Free {
				p := a.Permits[permit]
				remaining[p.Owner] = append(remaining[p.Owner], p.Remaining)
			}
		}
		for token, times := range remaining {
			if len(times) >= quorum {
				slices.Sort(times)
				held = append(held, permitReport{permit, owner.Name(token), token, millis(times[len(times)-quorum])})
			}
		}
	}
	return held
}
