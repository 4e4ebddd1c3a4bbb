package check_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/check"
)

func TestLeasesOfAKeyDoNotOverlap(t *testing.T) {
	a, b := acquired("c1", "a", 10*ms, 1), acquired("c2", "b", 50*ms, 2)
	run(t, limits, []testCase{
		{"after the end", "", historyOf(a, acquired("c2", "b", 106*ms, 2))},
		{"after the release", "", historyOf(a, released(48*ms), b)},
		{"before the end", "I1", historyOf(a, b)},
		{"different keys", "", historyOf(a, with(b, func(o *history.Op) { o.Key = "other" }))},
		{"before the release", "I1", historyOf(a, b, released(60*ms))},
		{"by a hand-over during the release", "", historyOf(
			a, with(released(48*ms), func(o *history.Op) { o.End = 54 * ms }), handedOver(2),
		)},
		{"by a hand-over before the release", "I1", historyOf(a, released(52*ms), handedOver(2))},
		{"after an extension returned ErrLost", "", historyOf(
			a, op(history.OpRenew, "c1", "a", 45*ms, history.Lost), b,
		)},
		{"after Done was closed", "", historyOf(
			a, with(op(history.OpSignal, "c1", "a", 45*ms, history.Lost), func(o *history.Op) { o.Until = 106 * ms }), b,
		)},
		{"after the extended end", "", historyOf(
			a, extended("c1", 60*ms), acquired("c2", "b", 158*ms, 2),
		)},
		{"before the extended end", "I1", historyOf(
			a, extended("c1", 60*ms), acquired("c2", "b", 150*ms, 2),
		)},
		{"after a failed extension", "", historyOf(
			a, with(extended("c1", 60*ms), func(o *history.Op) { o.Outcome = history.Unavailable }), acquired("c2", "b", 120*ms, 2),
		)},
	})
}

func TestExtensionCountsFromItsReply(t *testing.T) {
	// The reply arrived at 110 ms, so the lease was not held from 106 ms to 110 ms.
	slow := with(extended("c1", 60*ms), func(o *history.Op) { o.End = 110 * ms })
	short := with(acquired("c2", "b", 107*ms, 2), func(o *history.Op) { o.Until = 109 * ms })
	require.Equal(t, []string{"I6"}, violatedInvariants(check.Invariants(historyOf(acquired("c1", "a", 10*ms, 1), slow, short), limits)))
}

func TestOverlapIsExcusedByFaultsThatCanCauseIt(t *testing.T) {
	a, b := acquired("c1", "a", 100*ms, 1), acquired("c2", "b", 150*ms, 2)
	jump := func(start, end time.Duration) history.Injection {
		return faultOf(history.ClockForward, history.SoundClocks, start, end)
	}
	run(t, limits, []testCase{
		{"clock jump during the lease", "", historyOf(a, b, jump(120*ms, 120*ms))},
		{"clock jump before the first request", "I1", historyOf(a, b, jump(0, 98*ms))},
		{"clock jump after both grants", "I1", historyOf(a, b, jump(151*ms, 300*ms))},
		{"fast clock during the whole time", "", historyOf(a, b, jump(0, 300*ms))},
		{"clock jump before a successful extension", "I1", historyOf(
			a, extended("c1", 130*ms), b, jump(105*ms, 129*ms),
		)},
		{"clock jump before a successful extension that ends earlier than the lease", "", historyOf(
			a, with(extended("c1", 130*ms), func(o *history.Op) { o.TTL, o.Until = 20*ms, a.Until }), b, jump(105*ms, 129*ms),
		)},
		{"clock jump during a successful extension", "", historyOf(
			a, extended("c1", 130*ms), b, jump(130*ms, 130*ms),
		)},
		{"a fault that breaks no assumption", "I1", historyOf(a, b, faultOf(history.NodeFrozen, "", 0, 300*ms))},
		{"a pause of the client", "I1", historyOf(a, b, paused("c1", 0, 300*ms))},
		{"clock jump before the second request, for the first of two late grants", "", historyOf(
			acquired("c2", "b", 150*ms, 2), with(a, func(o *history.Op) { o.Start, o.End, o.Until = 105*ms, 160*ms, 203*ms }),
			jump(140*ms, 140*ms),
		)},
		{"deleted keys", "", historyOf(a, b, faultOf(history.KeysLost, history.KeptMemory, 120*ms, 120*ms))},
	})
}

func TestRestartGuardRemovesTheExcuseOfLostMemory(t *testing.T) {
	a, b := acquired("c1", "a", 100*ms, 1), acquired("c2", "b", 150*ms, 2)
	forgot := historyOf(a, b, faultOf(history.CrashMemoryLost, history.KeptMemory, 120*ms, 130*ms))
	older := historyOf(a, b, faultOf(history.OlderData, history.KeptMemory, 120*ms, 130*ms))
	flushed := historyOf(a, b, faultOf(history.KeysLost, history.KeptMemory, 120*ms, 130*ms))

	run(t, limits, []testCase{{"without a guard", "", forgot}})
	guarded := limits
	guarded.Guarded, guarded.Guard = true, 100*ms
	run(t, guarded, []testCase{
		{"with a guard", "I1", forgot},
		{"older data", "I1", older},
		{"keys lost without a restart", "", flushed},
	})
	guarded.Guard = 99 * ms
	run(t, guarded, []testCase{{"with a guard shorter than a lease", "", forgot}})
}

func TestExcusedOverlapIsADemonstration(t *testing.T) {
	v := check.Invariants(historyOf(
		acquired("c1", "a", 100*ms, 1), acquired("c2", "b", 150*ms, 2),
		faultOf(history.ClockForward, history.SoundClocks, 120*ms, 120*ms),
	), limits)
	require.Equal(t, 1, v.Overlaps)
	require.Len(t, v.Demonstrations, 1)
	require.Equal(t, history.SoundClocks, v.Demonstrations[0].Assumption)
	require.Equal(t, 150*ms, v.Demonstrations[0].At)
}

func TestKilledHolderMayHaveReleasedItsLease(t *testing.T) {
	a, b := acquired("c1", "a", 10*ms, 1), acquired("c2", "b", 60*ms, 2)
	crash := history.Injection{Row: history.HolderCrash, Fault: "crash", Client: "c1", Start: 40 * ms, End: 50 * ms}
	open := op(history.OpOpen, "c1", "a", 39*ms, history.Unknown)
	open.Fencing = 1
	run(t, limits, []testCase{
		{"its last operation is unknown", "", historyOf(a, b, crash)},
		{"it was killed during another operation", "I1", historyOf(a, open, b, crash)},
		{"another client was killed", "I1", historyOf(a, b, withClient(crash, "c3"))},
	})
}

func withClient(in history.Injection, client string) history.Injection {
	in.Client = client
	return in
}

func permit(n int, o history.Op) history.Op {
	o.Permit = n
	return o
}

func shared(o history.Op) history.Op {
	o.Shared, o.Fencing = true, 0
	return o
}

func resumed(o history.Op) history.Op {
	o.Resumed = true
	return o
}

func TestEachPermitIsALockOfItsOwn(t *testing.T) {
	a, b := acquired("c1", "a", 10*ms, 1), acquired("c2", "b", 50*ms, 2)
	write := func(token string, at time.Duration, fencing int64) history.Op {
		return with(op(history.OpWrite, "c", token, at, history.Done), func(o *history.Op) { o.Fencing = fencing })
	}
	run(t, limits, []testCase{
		{"different permits", "", historyOf(permit(1, a), permit(2, b))},
		{"beside the key itself", "", historyOf(a, permit(1, b))},
		{"the same permit", "I15", historyOf(permit(1, a), permit(1, b))},
		{"the same permit after lost keys", "", historyOf(
			permit(1, a), permit(1, b), faultOf(history.KeysLost, history.KeptMemory, 20*ms, 20*ms),
		)},
		{"the last permit", "", historyOf(with(permit(1, a), func(o *history.Op) { o.Permits = 2 }))},
		{"one permit too many", "I15", historyOf(with(permit(2, a), func(o *history.Op) { o.Permits = 2 }))},
		{"equal fencing tokens of two permits", "", historyOf(a, permit(1, acquired("c2", "b", 200*ms, 1)))},
		{"equal fencing tokens of one permit", "I2", historyOf(permit(1, a), permit(1, acquired("c2", "b", 200*ms, 1)))},
		{
			"an older token at another permit's resource", "",
			historyOf(a, permit(1, b), permit(1, write("b", 60*ms, 2)), write("a", 70*ms, 1)),
		},
	})
}

func TestReadersOverlapOnlyEachOther(t *testing.T) {
	a, b := acquired("c1", "a", 10*ms, 1), acquired("c2", "b", 50*ms, 2)
	refused := func(at time.Duration) history.Op {
		return with(op(history.OpAcquire, "c2", "", at, history.Held), func(o *history.Op) { o.Attempts, o.Shared = 1, true })
	}
	crowd := historyOf(acquired("c1", "a", 90*ms, 1))
	for i := range 200 {
		crowd.Ops = append(crowd.Ops, shared(acquired("c2", strconv.Itoa(i), 50*ms, 0)))
	}
	require.Equal(t, []string{"I15"}, violatedInvariants(check.Invariants(crowd, limits)))
	run(t, limits, []testCase{
		{"two readers", "", historyOf(shared(a), shared(b))},
		{"a writer during a reader", "I15", historyOf(shared(a), b)},
		{"a reader during a writer", "I15", historyOf(a, shared(b))},
		{"a writer after a reader", "", historyOf(shared(a), released(40*ms), b)},
		{"a reader with a fencing token", "I2", historyOf(with(a, func(o *history.Op) { o.Shared = true }))},
		{"a reader refused for a reader", "I12", historyOf(shared(a), refused(50*ms))},
		{"a reader refused soon after a writer", "", historyOf(a, refused(2*time.Second))},
		{"a reader refused long after a writer", "I12", historyOf(a, refused(4*time.Second))},
	})
}

func TestHandlesWithOneTokenAreOneLease(t *testing.T) {
	a, again := acquired("c1", "a", 10*ms, 1), resumed(acquired("c2", "a", 50*ms, 1))
	detached := op(history.OpDetach, "c1", "a", 20*ms, history.Done)
	expired := with(op(history.OpSignal, "c1", "a", 104*ms, history.Lost), func(o *history.Op) { o.Until = a.Until })
	other := acquired("c3", "b", 120*ms, 2)
	run(t, limits, []testCase{
		{"resumed after a detachment", "", historyOf(a, detached, again)},
		{"resumed without a detachment", "", historyOf(a, again)},
		{"resumed twice, without an acquisition or a fencing token", "", historyOf(
			resumed(acquired("c1", "a", 10*ms, 0)), resumed(acquired("c2", "a", 50*ms, 0)),
		)},
		{"detached, and released by an unknown process", "", historyOf(a, detached, acquired("c3", "b", 30*ms, 2))},
		{"another token during the resumed handle", "I1", historyOf(a, detached, again, other)},
		{"another token after the first handle has expired", "I1", historyOf(a, again, expired, other)},
		{"another token after one holder's release", "", historyOf(a, again, released(60*ms), other)},
		{"resumed during another token", "I1", historyOf(acquired("c3", "b", 10*ms, 2), again)},
	})
}
