//go:build integration

package chaos

import (
	"testing"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/stretchr/testify/require"
)

// withoutMajority returns for how long a plan leaves fewer than three of five nodes to vote. A restarted
// node abstains for two leases.
func withoutMajority(plan []Planned, lease, duration time.Duration) (total time.Duration) {
	const step = 20 * time.Millisecond
	p := planner{world: newPlanWorld(5, 6)}
	down := make([]NodeSet, duration/step)
	for _, f := range plan {
		end := f.At + f.For
		if f.Fault.Row().Restarts() && f.For > 0 {
			end += 2 * lease
		}
		nodes, _ := p.targets(f.Fault)
		for at := f.At; at < min(end, duration) && f.Fault.Row().Traits().CostsVotes; at += step {
			down[at/step] |= nodes
		}
	}
	for _, nodes := range down {
		if nodes.Len() > 2 {
			total += step
		}
	}
	return total
}

func TestThePlanOfARunUsuallyLeavesAMajorityAndHasMostRows(t *testing.T) {
	t.Parallel()
	const duration, seeds = 25 * time.Second, 50
	var total time.Duration
	for seed := range uint64(seeds) {
		plan := lightPace.plan(seed, Kinds(), 5, 6, defaultTTL, duration)
		unavailable := withoutMajority(plan, defaultTTL, duration)
		require.Less(t, unavailable, duration/3, "seed %d", seed)
		total += unavailable
		rows := make(map[history.Row]bool)
		for _, p := range plan {
			rows[p.Fault.Row()] = true
		}
		require.GreaterOrEqual(t, len(rows), len(history.Rows())-4, "seed %d", seed)
	}
	t.Logf("no majority for %v of %v", total/seeds, duration)
	require.Positive(t, total, "a majority must sometimes be down")
	require.Less(t, total/seeds, duration/10)
}
