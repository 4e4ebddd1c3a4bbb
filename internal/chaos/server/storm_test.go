//go:build integration

package server_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/internal/test/tier"
)

// randomFault calls a random method of a node. It ignores errors, because some calls are not possible in
// the node's current state.
func randomFault(ctx context.Context, r *rand.Rand, n chaos.Node) {
	switch r.IntN(12) {
	case 0:
		_ = n.Crash(ctx)
	case 1:
		_ = n.Start(ctx, chaos.Memory(r.IntN(3)))
	case 2:
		_ = n.Remember(ctx)
	case 3:
		_ = n.Freeze(ctx)
	case 4:
		_ = n.Thaw(ctx)
	case 5:
		_ = n.Trouble(ctx, chaos.Trouble{
			Delay: time.Duration(r.IntN(5)) * time.Millisecond, DropRequests: r.IntN(4) == 0, DropReplies: r.IntN(4) == 0,
			Refuse: r.IntN(4) == 0, LoseReplies: r.IntN(3), CutReplies: r.IntN(3),
		})
	case 6:
		_ = n.JumpClock(ctx, time.Duration(r.IntN(200)-100)*time.Millisecond)
	case 7:
		_ = n.RateClock(ctx, 0.5+r.Float64())
	case 8, 9:
		_ = n.Suffer(ctx, chaos.Condition(r.IntN(8)))
	case 10:
		_, _ = n.Do(ctx, "DBSIZE")
	case 11:
		_ = n.Trouble(ctx, chaos.Trouble{})
	}
}

func TestConcurrentFaultsAreHealed(t *testing.T) {
	t.Parallel()
	for name, nodes := range map[string]func(testing.TB, int) *chaos.Cluster{
		"embedded": chaos.Embedded, "processes": chaos.Processes,
	} {
		t.Run(name, func(t *testing.T) {
			c := nodes(t, 3)
			ctx, stop := context.WithCancel(t.Context())
			var clients, faults sync.WaitGroup
			for _, n := range c.Nodes() {
				client := shortTimeoutClient(t, n)
				for range 3 {
					clients.Go(func() {
						for ctx.Err() == nil {
							_ = client.Eval(ctx, writeScript, []string{"k"}, "v").Err()
							_ = client.Incr(ctx, "n").Err()
						}
					})
				}
				for stream := range uint64(2) {
					r := rand.New(rand.NewPCG(tier.Seed(t), stream))
					faults.Go(func() {
						for range 60 {
							randomFault(t.Context(), r, n)
						}
					})
				}
			}
			faults.Wait()
			heal(t, c)
			stop()
			clients.Wait()
			for _, n := range c.Nodes() {
				client := client(t, n)
				require.NoError(t, client.Set(t.Context(), "k", "after", 0).Err())
				require.Equal(t, "after", client.Get(t.Context(), "k").Val())
			}
		})
	}
}
