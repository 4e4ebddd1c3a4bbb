package chaos_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
)

const planLease, planTime = 800 * time.Millisecond, 25 * time.Second

func TestPlanIsDeterministic(t *testing.T) {
	t.Parallel()
	one := chaos.Plan(7, chaos.Kinds(), 5, 6, planLease, planTime)
	require.Equal(t, one, chaos.Plan(7, chaos.Kinds(), 5, 6, planLease, planTime))
	require.NotEqual(t, one, chaos.Plan(8, chaos.Kinds(), 5, 6, planLease, planTime))
}

func TestPlanHasFaultsOfAllRowsInOrder(t *testing.T) {
	t.Parallel()
	for seed := range uint64(50) {
		plan := chaos.Plan(seed, chaos.Kinds(), 5, 6, planLease, planTime)
		require.Greater(t, len(plan), 200, "seed %d", seed)
		seen := make(map[history.Row]bool)
		last := time.Duration(0)
		for _, p := range plan {
			require.GreaterOrEqual(t, p.At, last, "seed %d: %v", seed, p)
			require.Less(t, p.At, planTime, "seed %d: %v", seed, p)
			last = p.At
			seen[p.Fault.Row()] = true
			if p.For != 0 {
				require.GreaterOrEqual(t, p.For, planLease/40-time.Microsecond, "seed %d: %v", seed, p)
				require.LessOrEqual(t, p.For, planLease*18/10, "seed %d: %v", seed, p)
			}
		}
		require.Len(t, seen, len(history.Rows()), "seed %d", seed)
	}
}

// targets returns the names of the nodes or of the client that a fault acts on.
func targets(w chaos.World, f chaos.Fault) []string {
	if f, ok := f.(chaos.Wide); ok {
		var names []string
		for _, i := range f.On().List() {
			names = append(names, w.Nodes()[i].Name())
		}
		return names
	}
	node, client := f.Target(w)
	return []string{node + client}
}

func TestPlannedFaultsOfATargetDoNotOverlap(t *testing.T) {
	t.Parallel()
	w := newRecordingWorld(5, 6)
	for seed := range uint64(20) {
		free := make(map[string]time.Duration)
		for _, p := range chaos.Plan(seed, chaos.Kinds(), 5, 6, planLease, planTime) {
			for _, name := range targets(w, p.Fault) {
				require.GreaterOrEqual(t, p.At, free[name], "seed %d: %v", seed, p)
				free[name] = p.At + p.For
			}
		}
	}
}

func TestPlanUsuallyLeavesAHealthyMajority(t *testing.T) {
	t.Parallel()
	w := newRecordingWorld(5, 0)
	kinds, err := chaos.KindsOf("frozen", "partition", "crash", "loading")
	require.NoError(t, err)
	const step = 10 * time.Millisecond
	for seed := range uint64(10) {
		plan := chaos.Plan(seed, kinds, 5, 0, planLease, time.Minute)
		var minority, majority int
		for at := time.Duration(0); at < time.Minute; at += step {
			broken := make(map[string]bool)
			for _, p := range plan {
				if p.At <= at && at < p.At+p.For {
					for _, name := range targets(w, p.Fault) {
						broken[name] = true
					}
				}
			}
			if len(broken) <= 2 {
				minority++
			} else {
				majority++
			}
		}
		require.Greater(t, minority, 2*majority, "seed %d", seed)
		require.Positive(t, majority, "seed %d: a majority must sometimes have faults", seed)
	}
}

func TestPlanHasASnapshotBeforeEachGoBack(t *testing.T) {
	t.Parallel()
	kinds, err := chaos.KindsOf("older-data")
	require.NoError(t, err)
	saved := make(map[int]bool)
	restarts := 0
	for _, p := range chaos.Plan(3, kinds, 3, 0, planLease, planTime) {
		switch f := p.Fault.(type) {
		case chaos.Remember:
			saved[f.Node] = true
		case chaos.GoBack:
			require.True(t, saved[f.Node], "%v", p)
			saved[f.Node] = false
			restarts++
		}
	}
	require.Positive(t, restarts)
}

func TestPlanLetsASingleNodeRecover(t *testing.T) {
	t.Parallel()
	kinds, err := chaos.KindsOf("frozen")
	require.NoError(t, err)
	plan := chaos.Plan(1, kinds, 1, 0, planLease, planTime)
	require.NotEmpty(t, plan)
	recovered := 0
	for i := 1; i < len(plan); i++ {
		if plan[i].At-plan[i-1].At-plan[i-1].For >= planLease {
			recovered++
		}
	}
	require.Greater(t, recovered, len(plan)/3)
}

func TestPlanWithoutTargetsIsEmpty(t *testing.T) {
	t.Parallel()
	kinds, err := chaos.KindsOf("client-pause", "holder-crash")
	require.NoError(t, err)
	require.Empty(t, chaos.Plan(1, kinds, 5, 0, planLease, planTime))
	require.Empty(t, chaos.Plan(1, nil, 5, 6, planLease, planTime))
	require.Empty(t, chaos.Plan(1, chaos.Kinds(), 5, 6, 0, planTime))
}

func TestKindsOf(t *testing.T) {
	t.Parallel()
	kinds, err := chaos.KindsOf("auth", " slow")
	require.NoError(t, err)
	rows := make(map[history.Row]int)
	for _, k := range kinds {
		rows[k.Row]++
	}
	require.Equal(t, map[history.Row]int{history.AuthFailure: 2, history.SlowNode: 1}, rows)

	_, err = chaos.KindsOf("slow", "meteor")
	require.ErrorContains(t, err, `"meteor"`)
	for _, row := range history.Rows() {
		require.ErrorContains(t, err, row.String())
	}
}

func TestHarmlessKindsAreNotDestructive(t *testing.T) {
	t.Parallel()
	all, harmless := chaos.Kinds(), chaos.Harmless(chaos.Kinds())
	require.Less(t, len(harmless), len(all))
	for _, k := range harmless {
		require.False(t, k.Destructive)
	}
	for seed := range uint64(20) {
		for _, p := range chaos.Plan(seed, harmless, 5, 6, planLease, planTime) {
			_, flushes := p.Fault.(chaos.FlushAll)
			require.False(t, flushes)
		}
	}
}

func TestPlannedString(t *testing.T) {
	t.Parallel()
	p := chaos.Planned{At: 1234567 * time.Microsecond, For: 300 * time.Millisecond, Fault: chaos.Slow{Node: 2, By: 50 * time.Millisecond}}
	require.Equal(t, "at 1.235s for 300ms: slow (50ms) on node 2", p.String())
}
