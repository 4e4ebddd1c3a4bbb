package sim_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/sim"
	"github.com/lilith/distlock/internal/test/tier"
)

// To simulate more intervals:
//
//	DISTLOCK_SEEDS=1000 go test ./internal/chaos/sim -run SimulatedSchedule -v
func TestSimulatedScheduleOfAJobAndALeader(t *testing.T) {
	for _, nodes := range []int{1, 5} {
		t.Run(fmt.Sprintf("nodes=%d", nodes), func(t *testing.T) {
			// A fault hits one of three clients, so a short schedule may spare the leader. Then a longer
			// one is played. Fewer than one seed in 10^11 spares it for this many intervals.
			const enough = 64
			for intervals := seedCount(t, 4); ; intervals *= 2 {
				r, err := sim.Run(t, sim.DrawSchedule(tier.Seed(t), nodes, intervals))
				require.NoError(t, err)
				// This includes writes of a deposed leader to the fenced resource.
				require.Empty(t, r.Verdict.Violations)
				requireRisingTokens(t, r)
				requireOneSuccessEach(t, r, intervals)
				if requireReplaced(t, r)["leader"] > 0 {
					return
				}
				require.Less(t, intervals, enough, "no fault has hit the leader")
			}
		})
	}
}

// requireRisingTokens requires that each owner has a larger token than the one before, unless mayFall
// excuses it.
func requireRisingTokens(t *testing.T, r *sim.Result) {
	t.Helper()
	last := make(map[string]history.Op)
	for _, o := range r.History.Ops {
		if o.Kind != history.OpAcquire || o.Outcome != history.Done {
			continue
		}
		if earlier := last[o.Key]; earlier.End < o.End {
			if !mayFall(r.History.Injections, earlier, o) {
				require.Greater(t, o.Fencing, earlier.Fencing, "%s at %v, after %v", o.Key, o.End, earlier.End)
			}
			last[o.Key] = o
		}
	}
	require.Contains(t, last, "leader")
}

// mayFall reports whether DESIGN.md allows later a token that is not above that of earlier: a
// node has lost the counter between the two grants, and two or more clocks are wrong. Its other
// cases do not occur in a schedule. No counter expires, a lone node keeps its data, and the restart guard
// is longer than two seconds.
func mayFall(faults []history.Injection, earlier, later history.Op) bool {
	isLost, wrongClocks := false, make(map[string]bool)
	for _, in := range faults {
		switch {
		case in.Err != "" || in.Start > later.End:
		case in.Row == history.ClockForward || in.Row == history.ClockBackward:
			wrongClocks[in.Node] = true
		case in.Row == history.CrashMemoryLost && in.Start >= earlier.Start:
			isLost = true
		}
	}
	return isLost && len(wrongClocks) >= 2
}

func TestOnlyALostCounterWithTwoWrongClocksExcusesAFallingToken(t *testing.T) {
	earlier, later := history.Op{Start: 10, End: 11}, history.Op{Start: 20, End: 21}
	excuses := func(faults ...history.Injection) bool { return mayFall(faults, earlier, later) }
	ahead := history.Injection{Row: history.ClockForward, Node: "a"}
	behind := history.Injection{Row: history.ClockBackward, Node: "b"}
	lossAt := func(at time.Duration) history.Injection {
		return history.Injection{Row: history.CrashMemoryLost, Start: at, End: at + 5}
	}
	require.True(t, excuses(ahead, behind, lossAt(12)))
	require.False(t, excuses(ahead, ahead, lossAt(12)), "only one clock is wrong")
	require.False(t, excuses(ahead, behind, lossAt(9)), "the node crashed before the earlier grant")
	require.False(t, excuses(ahead, behind, lossAt(22)), "the node crashed after the later grant")
	require.False(t, excuses(ahead, behind, history.Injection{Row: history.NodeCrash, Start: 12}), "no data is lost")
}

// requireOneSuccessEach requires that the job succeeded exactly once in each interval.
func requireOneSuccessEach(t *testing.T, r *sim.Result, intervals int) {
	t.Helper()
	succeeded, returned := make([]int, intervals+1), make([]int, intervals+1)
	for _, o := range r.History.Ops {
		if o.Period == 0 || o.Token == "" || o.Outcome != history.Done {
			continue
		}
		if at := o.Start / r.Config.Interval; o.Kind == history.OpOnce {
			succeeded[at]++
		} else {
			returned[at]++
		}
	}
	unconfirmed := 0
	for i := 1; i <= intervals; i++ {
		// If a client is killed, or a majority loses its lease, while the success is being
		// recorded, the client does not learn of it. The other callers may.
		if succeeded[i] == 0 && returned[i] > 0 {
			unconfirmed++
			continue
		}
		require.Equal(t, 1, succeeded[i], "interval %d", i)
	}
	t.Logf("%v simulated, %d successes, %d of them unknown to the client", r.Virtual, intervals, unconfirmed)
	require.LessOrEqual(t, unconfirmed, intervals/50+1)
}

// requireReplaced requires that a client that fails while it leads or runs the job is replaced
// soon. It returns the number of such failures for each key.
func requireReplaced(t *testing.T, r *sim.Result) map[string]int {
	t.Helper()
	var runs []history.Op
	for _, o := range r.History.Ops {
		if o.Kind == history.OpRun {
			runs = append(runs, o)
		}
	}
	replaced := make(map[string]int)
	slowest := time.Duration(0)
	for _, in := range r.History.Injections {
		for _, run := range runs {
			if run.Client != in.Client || run.Start > in.Start || run.End < in.Start {
				continue
			}
			took := r.Virtual
			for _, next := range runs {
				if next.Key == run.Key && next.Start > in.Start {
					took = min(took, next.Start-in.Start)
				}
			}
			require.LessOrEqual(t, took, r.Config.Library.TTL+time.Second, "%s: %v at %v", run.Key, in.Fault, in.Start)
			replaced[run.Key]++
			slowest = max(slowest, took)
		}
	}
	t.Logf("replaced %v, after %v at most", replaced, slowest)
	return replaced
}
