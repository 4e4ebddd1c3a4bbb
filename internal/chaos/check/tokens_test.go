package check_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/check"
)

func TestFencingTokensIncrease(t *testing.T) {
	a := acquired("c1", "a", 10*ms, 5)
	run(t, limits, []testCase{
		{"larger", "", historyOf(a, acquired("c2", "b", 200*ms, 6))},
		{"smaller", "I2", historyOf(a, acquired("c2", "b", 200*ms, 4))},
		{"equal", "I2", historyOf(a, acquired("c2", "b", 200*ms, 5))},
		{"smaller after two", "I2", historyOf(a, acquired("c2", "b", 200*ms, 7), acquired("c3", "c", 400*ms, 6))},
		{"smaller, of another key", "", historyOf(a,
			with(acquired("c2", "b", 200*ms, 4), func(o *history.Op) { o.Key = "other" }))},
		{"smaller, during a fault", "I2", historyOf(
			a, acquired("c2", "b", 200*ms, 4), faultOf(history.KeysLost, history.KeptMemory, 0, 500*ms),
		)},
		{"larger, after a hand-over", "", historyOf(a, released(48*ms), handedOver(6))},
		{"smaller, after a hand-over", "I2", historyOf(a, released(48*ms), handedOver(4))},
		{"equal, after a hand-over", "I2", historyOf(a, released(48*ms), handedOver(5))},
		{"missing", "I2", historyOf(acquired("c1", "a", 10*ms, 0))},
		{"beyond 2^53", "I13", historyOf(acquired("c1", "a", 10*ms, 1<<53))},
		{"a duplicate owner token", "I2", historyOf(a, acquired("c2", "a", 200*ms, 6))},
		{"no owner token", "I2", historyOf(acquired("c1", "", 10*ms, 5))},
	})
}

func TestOnlyALossOfDataWithWrongClocksExcusesASmallerToken(t *testing.T) {
	a, b := acquired("c1", "a", 10*ms, 9_000_000), acquired("c2", "b", 200*ms, 4)
	loss := faultOf(history.KeysLost, history.KeptMemory, 100*ms, 100*ms)
	clock := func(row history.Row, nodes ...string) history.Injection {
		return history.Injection{Row: row, Nodes: nodes, Start: 90 * ms, End: 90 * ms}
	}
	quorum, lone := limits, limits
	quorum.Nodes, lone.Nodes = 3, 1
	run(t, quorum, []testCase{
		{"two clocks", "", historyOf(a, b, loss, clock(history.ClockForward, "n0", "n1"))},
		{"one clock", "I2", historyOf(a, b, loss, clock(history.ClockForward, "n0"), clock(history.ClockBackward, "n0"))},
		{"no loss", "I2", historyOf(a, b, clock(history.ClockBackward, "n0", "n1"))},
	})
	run(t, lone, []testCase{
		{"a clock that went back", "", historyOf(a, b, loss, clock(history.ClockBackward, "n0"))},
		{"one that went forward", "I2", historyOf(a, acquired("c2", "b", 200*ms, a.Fencing), loss, clock(history.ClockForward, "n0"))},
	})
}

func TestALoneNodesTokenMayFallWhileTheEarlierOneIsAheadOfItsClock(t *testing.T) {
	clock := func(f chaos.Fault, from, to time.Duration) history.Injection {
		return history.Injection{Row: f.Row(), Fault: f.String(), Node: "n0", Start: from, End: to}
	}
	jump := func(by, at time.Duration) history.Injection { return clock(chaos.JumpClock{By: by}, at, at) }
	first := with(acquired("c3", "first", 10*ms, 1), func(o *history.Op) { o.Key = "other" })
	historyOf := func(events ...any) *history.History { return historyOf(append(events, first)...) }
	a := acquired("c1", "a", 100*ms, 9_000_000)
	fallen := func(by, at time.Duration) history.Op { return acquired("c2", "b", at, a.Fencing-by.Microseconds()) }
	b, back := fallen(700*ms, 300*ms), jump(-time.Second, 50*ms)
	loss := faultOf(history.KeysLost, history.KeptMemory, 250*ms, 250*ms)
	failed := back
	failed.Err = "the node is down"
	quorum, lone := limits, limits
	quorum.Nodes, lone.Nodes = 3, 1
	run(t, lone, []testCase{
		{"the clock is still behind", "", historyOf(a, b, loss, back)},
		{"after two jumps", "", historyOf(a, b, loss, jump(-500*ms, 40*ms), jump(-500*ms, 50*ms))},
		{"after a jump of several clocks", "", historyOf(a, b, loss, clock(chaos.JumpClocks{By: -time.Second}, 50*ms, 50*ms))},
		{"a slow clock is behind for longer", "", historyOf(a, fallen(ms, 1200*ms), loss, back,
			clock(chaos.SkewClock{Rate: 0.5}, 60*ms, 1060*ms))},
		{"no loss", "I2", historyOf(a, b, back)},
		{"no jump", "I2", historyOf(a, b, loss)},
		{"a jump that failed", "I2", historyOf(a, b, loss, failed)},
		{"a jump before the first operation", "I2", historyOf(a, b, loss, jump(-time.Second, 0))},
		{"a jump after both", "I2", historyOf(a, b, loss, jump(-time.Second, 400*ms))},
		{"the clock has caught up", "I2", historyOf(a, fallen(ms, 1200*ms), loss, back)},
		{"the clock was set right", "I2", historyOf(a, b, loss, back, jump(time.Second, 200*ms))},
		{"a fall by more than the clock is behind", "I2", historyOf(a, fallen(2*time.Second, 300*ms), loss, back)},
		{"the counter has expired", "", historyOf(a, fallen(time.Second, 5*time.Minute), jump(-5*time.Minute-time.Second, 299*time.Second))},
		{"the counter cannot have expired", "I2", historyOf(a, fallen(time.Second, 5*time.Minute), jump(-5*time.Minute-time.Second, time.Minute))},
	})
	run(t, quorum, []testCase{
		{"one clock of a quorum", "I2", historyOf(a, fallen(5*time.Second, 300*ms), loss, jump(-10*time.Second, 50*ms))},
	})
}

func TestFencingTokensOfConcurrentAcquisitionsHaveAnyOrder(t *testing.T) {
	// After a pause, the start of the second attempt is uncertain.
	late := with(acquired("c2", "b", 200*ms, 4), func(o *history.Op) { o.Start = 5 * ms })
	require.Equal(t, []string{"I2"}, violatedInvariants(check.Invariants(historyOf(acquired("c1", "a", 10*ms, 5), late), limits)),
		"its lease shows that its attempt began after the first grant")
	require.Empty(t, violatedInvariants(check.Invariants(historyOf(acquired("c1", "a", 10*ms, 5), late, paused("c2", 6*ms, 7*ms)), limits)))
}

func TestUnfencedTokensAreNotChecked(t *testing.T) {
	l := limits
	l.Unfenced = true
	run(t, l, []testCase{
		{"none", "", historyOf(acquired("c1", "a", 10*ms, 0), acquired("c2", "b", 200*ms, 0))},
		{"a duplicate owner token", "I2", historyOf(acquired("c1", "a", 10*ms, 0), acquired("c2", "a", 200*ms, 0))},
	})
}
