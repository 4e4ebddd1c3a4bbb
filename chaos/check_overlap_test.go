package chaos_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
)

func TestLeasesOfAKeyDoNotOverlap(t *testing.T) {
	a, b := acquired("c1", "a", 10*ms, 1), acquired("c2", "b", 50*ms, 2)
	run(t, limits, []testCase{
		{"after the end", "", historyOf(a, acquired("c2", "b", 106*ms, 2))},
		{"after the release", "", historyOf(a, released(48*ms), b)},
		{"before the end", "I1", historyOf(a, b)},
		{"different keys", "", historyOf(a, with(b, func(o *chaos.Op) { o.Key = "other" }))},
		{"before the release", "I1", historyOf(a, b, released(60*ms))},
		{"by a hand-over during the release", "", historyOf(
			a, with(released(48*ms), func(o *chaos.Op) { o.End = 54 * ms }), handedOver(2),
		)},
		{"by a hand-over before the release", "I1", historyOf(a, released(52*ms), handedOver(2))},
		{"after an extension returned ErrLost", "", historyOf(
			a, op(chaos.OpRenew, "c1", "a", 45*ms, chaos.Lost), b,
		)},
		{"after Done was closed", "", historyOf(
			a, with(op(chaos.OpSignal, "c1", "a", 45*ms, chaos.Lost), func(o *chaos.Op) { o.Until = 106 * ms }), b,
		)},
		{"after the extended end", "", historyOf(
			a, extended("c1", 60*ms), acquired("c2", "b", 158*ms, 2),
		)},
		{"before the extended end", "I1", historyOf(
			a, extended("c1", 60*ms), acquired("c2", "b", 150*ms, 2),
		)},
		{"after a failed extension", "", historyOf(
			a, with(extended("c1", 60*ms), func(o *chaos.Op) { o.Outcome = chaos.Unavailable }), acquired("c2", "b", 120*ms, 2),
		)},
	})
}

func TestExtensionCountsFromItsReply(t *testing.T) {
	// The reply arrived at 110 ms, so the lease was not held from 106 ms to 110 ms.
	slow := with(extended("c1", 60*ms), func(o *chaos.Op) { o.End = 110 * ms })
	short := with(acquired("c2", "b", 107*ms, 2), func(o *chaos.Op) { o.Until = 109 * ms })
	require.Equal(t, []string{"I6"}, violatedInvariants(chaos.Check(historyOf(acquired("c1", "a", 10*ms, 1), slow, short), limits)))
}

func TestOverlapIsExcusedByFaultsThatCanCauseIt(t *testing.T) {
	a, b := acquired("c1", "a", 100*ms, 1), acquired("c2", "b", 150*ms, 2)
	jump := func(start, end time.Duration) chaos.Injection {
		return faultOf(chaos.ClockForward, chaos.SoundClocks, start, end)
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
			a, with(extended("c1", 130*ms), func(o *chaos.Op) { o.TTL, o.Until = 20*ms, a.Until }), b, jump(105*ms, 129*ms),
		)},
		{"clock jump during a successful extension", "", historyOf(
			a, extended("c1", 130*ms), b, jump(130*ms, 130*ms),
		)},
		{"a fault that breaks no assumption", "I1", historyOf(a, b, faultOf(chaos.NodeFrozen, "", 0, 300*ms))},
		{"a pause of the client", "I1", historyOf(a, b, paused("c1", 0, 300*ms))},
		{"clock jump before the second request, for the first of two late grants", "", historyOf(
			acquired("c2", "b", 150*ms, 2), with(a, func(o *chaos.Op) { o.Start, o.End, o.Until = 105*ms, 160*ms, 203*ms }),
			jump(140*ms, 140*ms),
		)},
		{"deleted keys", "", historyOf(a, b, faultOf(chaos.KeysLost, chaos.KeptMemory, 120*ms, 120*ms))},
	})
}

func TestRestartGuardRemovesTheExcuseOfLostMemory(t *testing.T) {
	a, b := acquired("c1", "a", 100*ms, 1), acquired("c2", "b", 150*ms, 2)
	forgot := historyOf(a, b, faultOf(chaos.CrashMemoryLost, chaos.KeptMemory, 120*ms, 130*ms))
	older := historyOf(a, b, faultOf(chaos.OlderData, chaos.KeptMemory, 120*ms, 130*ms))
	flushed := historyOf(a, b, faultOf(chaos.KeysLost, chaos.KeptMemory, 120*ms, 130*ms))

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
	v := chaos.Check(historyOf(
		acquired("c1", "a", 100*ms, 1), acquired("c2", "b", 150*ms, 2),
		faultOf(chaos.ClockForward, chaos.SoundClocks, 120*ms, 120*ms),
	), limits)
	require.Equal(t, 1, v.Overlaps)
	require.Len(t, v.Demonstrations, 1)
	require.Equal(t, chaos.SoundClocks, v.Demonstrations[0].Assumption)
	require.Equal(t, 150*ms, v.Demonstrations[0].At)
}

func TestKilledHolderMayHaveReleasedItsLease(t *testing.T) {
	a, b := acquired("c1", "a", 10*ms, 1), acquired("c2", "b", 60*ms, 2)
	crash := chaos.Injection{Row: chaos.HolderCrash, Fault: "crash", Client: "c1", Start: 40 * ms, End: 50 * ms}
	open := op(chaos.OpOpen, "c1", "a", 39*ms, chaos.Unknown)
	open.Fencing = 1
	run(t, limits, []testCase{
		{"its last operation is unknown", "", historyOf(a, b, crash)},
		{"it was killed during another operation", "I1", historyOf(a, open, b, crash)},
		{"another client was killed", "I1", historyOf(a, b, withClient(crash, "c3"))},
	})
}

func withClient(in chaos.Injection, client string) chaos.Injection {
	in.Client = client
	return in
}
