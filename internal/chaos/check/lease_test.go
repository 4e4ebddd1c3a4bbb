package check_test

import (
	"testing"
	"time"

	"github.com/lilith/distlock/chaos/history"
)

func TestGrantIsWithinTheLease(t *testing.T) {
	late := with(acquired("c1", "a", 10*ms, 1), func(o *history.Op) { o.End = 107 * ms })
	run(t, limits, []testCase{
		{"granted after its end", "I7", historyOf(late)},
		{"granted after its end to a client that was paused", "", historyOf(late, paused("c1", 11*ms, 106*ms))},
		{"granted after its end while another client was paused", "I7", historyOf(late, paused("c2", 11*ms, 106*ms))},
		{"longer than its keys", "I7", historyOf(
			with(acquired("c1", "a", 10*ms, 1), func(o *history.Op) { o.Until = 111 * ms }),
		)},
	})
	l := limits
	l.Slack = 2 * ms
	run(t, l, []testCase{{"late within the slack", "", historyOf(late)}})
}

func TestLeaseIsShorterByTheClockDrift(t *testing.T) {
	l := limits
	l.DriftFactor = 0.01
	whole := with(acquired("c1", "a", 10*ms, 1), func(o *history.Op) { o.Until = 108 * ms })
	run(t, l, []testCase{
		{"an acquisition minus the drift", "", historyOf(acquired("c1", "a", 10*ms, 1))},
		{"an acquisition with the full TTL", "I7", historyOf(whole)},
		{"an extension minus the drift", "", historyOf(acquired("c1", "a", 10*ms, 1), extended("c1", 20*ms))},
		{"an extension that counts from the reply", "I7", historyOf(acquired("c1", "a", 10*ms, 1),
			with(extended("c1", 20*ms), func(o *history.Op) { o.End, o.Until = 30*ms, 127*ms }))},
	})
	run(t, limits, []testCase{{"the full TTL without a drift factor", "", historyOf(whole)}})
}

func TestAnExtensionThatWasDeniedAtFirstCountsFromItsSecondRequest(t *testing.T) {
	h := historyOf(acquired("c1", "a", 10*ms, 1), with(extended("c1", 20*ms), func(o *history.Op) { o.End, o.Until = 30*ms, 127*ms }))
	h.Votes = []history.Vote{{
		Client: "c1", Kind: history.OpExtend, Key: "k", Token: "a", Node: "n0", Start: 20 * ms, End: 22 * ms, Outcome: history.Held,
	}}
	l := limits
	l.Nodes, l.Guarded = 1, false
	run(t, l, []testCase{{"the only node has refused", "", h}})
	l.Nodes = 3
	run(t, l, []testCase{{"a minority has refused", "I7", h}})
	l.Nodes, l.Guarded = 1, true
	run(t, l, []testCase{{"a guard replaces the recovery", "I7", h}})
}

func TestExtensions(t *testing.T) {
	a := acquired("c1", "a", 10*ms, 1) // until 106 ms
	until := func(at, until time.Duration) history.Op {
		return with(extended("c1", at), func(o *history.Op) { o.Until = until })
	}
	slow := with(extended("c1", 100*ms), func(o *history.Op) { o.End = 110 * ms })
	run(t, limits, []testCase{
		{"before the end", "", historyOf(a, extended("c1", 50*ms), extended("c1", 140*ms))},
		{"after the end", "I6", historyOf(a, extended("c1", 107*ms))},
		{"answered after the end", "I6", historyOf(a, slow)},
		{"answered after the old end, during another extension", "", historyOf(
			a, slow, with(extended("c1", 101*ms), func(o *history.Op) { o.Kind = history.OpRenew }),
		)},
		{"answered after the end to a client that was paused", "", historyOf(a, slow, paused("c1", 102*ms, 109*ms))},
		{"shortens the lease", "I6", historyOf(a, until(50*ms, 147*ms), until(60*ms, 130*ms))},
		{"a shorter one does not change the end", "", historyOf(
			a, until(50*ms, 147*ms), with(until(60*ms, 147*ms), func(o *history.Op) { o.TTL = 20 * ms }),
		)},
		{"longer than its keys", "I7", historyOf(a, until(50*ms, 151*ms))},
		{"after a release", "I6", historyOf(a, released(50*ms), extended("c1", 60*ms))},
	})
}

func TestReleaseOfALostLeaseFails(t *testing.T) {
	a := acquired("c1", "a", 10*ms, 1)
	run(t, limits, []testCase{
		{"before the end", "", historyOf(a, released(105*ms))},
		{"after the end", "I5", historyOf(a, released(107*ms))},
		{"after the end, with ErrLost", "", historyOf(a, op(history.OpRelease, "c1", "a", 107*ms, history.Lost))},
		{"a second release", "", historyOf(a, released(50*ms), released(200*ms))},
		{"after the loss", "I5", historyOf(
			a, op(history.OpRenew, "c1", "a", 40*ms, history.Lost), released(50*ms),
		)},
		{"before the extended end", "", historyOf(
			a, extended("c1", 60*ms), released(120*ms),
		)},
	})
}

func TestOperationsEndWithinTheirBounds(t *testing.T) {
	bounded := func(took time.Duration) history.Op {
		return history.Op{Client: "c1", Kind: history.OpAcquire, Key: "k", Outcome: history.Unavailable, End: took, Bound: 10 * ms}
	}
	run(t, limits, []testCase{
		{"in time", "", historyOf(bounded(10 * ms))},
		{"late", "I8", historyOf(bounded(11 * ms))},
		{"late, by a paused client", "", historyOf(bounded(11*ms), paused("c1", 5*ms, 6*ms))},
		{"ended before it began", "I8", historyOf(with(bounded(0), func(o *history.Op) { o.Start = ms }))},
	})
	l := limits
	l.Slack = ms
	run(t, l, []testCase{{"late within the slack", "", historyOf(bounded(11 * ms))}})
}

func TestEndOfALeaseIsSignalledInTime(t *testing.T) {
	a := acquired("c1", "a", 10*ms, 1)
	signal := func(at time.Duration) history.Op {
		return with(op(history.OpSignal, "c1", "a", at-ms, history.Lost), func(o *history.Op) { o.Until = 106 * ms })
	}
	run(t, limits, []testCase{
		{"in time", "", historyOf(a, signal(106*ms))},
		{"late", "I10", historyOf(a, signal(107*ms))},
		{"late, without a recorded end", "I10", historyOf(a, with(signal(107*ms), func(o *history.Op) { o.Until = 0 }))},
		{"late, by a paused client", "", historyOf(a, signal(200*ms), paused("c1", 50*ms, 190*ms))},
	})
}

func TestLocksAreAcquiredAgainAfterFaults(t *testing.T) {
	refused := func(start, end time.Duration) history.Op {
		return history.Op{Client: "c1", Kind: history.OpAcquire, Key: "k", Start: start, End: end, Outcome: history.Unavailable}
	}
	live := func(parts ...any) *history.History {
		h := historyOf(parts...)
		h.Healed = time.Second
		return h
	}
	l := limits
	l.LiveWithin = time.Second
	run(t, l, []testCase{
		{"acquired", "", live(acquired("c2", "a", 1500*ms, 1), refused(1500*ms, 1900*ms))},
		{"acquired too late", "I9", live(acquired("c2", "a", 2500*ms, 1), refused(1500*ms, 1900*ms))},
		{"held and renewed", "", live(
			acquired("c2", "a", 900*ms, 1), extended("c2", 980*ms), extended("c2", 1060*ms), refused(1500*ms, 1900*ms),
		)},
		{"not requested", "", live(acquired("c2", "a", 500*ms, 1))},
		{"requested only for a short time", "", live(refused(1000*ms, 1100*ms))},
	})
	h := live(refused(1500*ms, 1900*ms))
	h.Elapsed = 1900 * ms
	run(t, l, []testCase{{"the history ends earlier", "", h}})
}

func TestGoroutinesDoNotLeak(t *testing.T) {
	run(t, limits, []testCase{
		{"the same number", "", historyOf(history.Level{What: "goroutines", Before: 5, After: 5})},
		{"more", "I11", historyOf(history.Level{What: "goroutines", Before: 5, After: 6})},
		{"fewer", "", historyOf(history.Level{What: "goroutines", Before: 5, After: 4})},
	})
}

func TestOutcomes(t *testing.T) {
	failed := func(kind history.OpKind, text string) history.Op {
		return with(op(kind, "c1", "a", 60*ms, history.Failed), func(o *history.Op) { o.Err = text })
	}
	a := acquired("c1", "a", 10*ms, 1)
	held := history.Op{
		Client: "c2", Kind: history.OpAcquire, Key: "k", Start: 900 * ms, End: 901 * ms,
		Outcome: history.Held, Attempts: 1,
	}
	run(t, limits, []testCase{
		{"an undocumented error", "I12", historyOf(a, failed(history.OpRelease, "EOF"))},
		{"the Locker was closed", "", historyOf(failed(history.OpAcquire, "distlock: locker closed"))},
		{"released during an extension", "", historyOf(
			a, failed(history.OpRenew, `distlock: extend "k": lease released`), released(60*ms),
		)},
		{"ErrReleased without a release", "I12", historyOf(a, failed(history.OpRenew, `distlock: extend "k": lease released`))},
		{"held by another client", "", historyOf(a, with(held, func(o *history.Op) { o.Start, o.End = 50*ms, 51*ms }))},
		{"not held", "I12", historyOf(a, held)},
		{"not held, and a key had another type", "I12", historyOf(held, faultOf(history.WrongType, "", 850*ms, 950*ms))},
		{"a frozen node may have kept the key", "", historyOf(a, held, faultOf(history.NodeFrozen, "", 5*ms, 850*ms))},
		{"a slow clock may have kept the key", "", historyOf(a, held, faultOf(history.ClockBackward, "", 20*ms, 20*ms))},
		{"a second attempt", "", historyOf(with(held, func(o *history.Op) { o.Attempts = 2 }))},
	})
}

func TestNoOwnerStartsDuringAGrace(t *testing.T) {
	a := with(acquired("c1", "a", 10*ms, 1), func(o *history.Op) { o.Until, o.Grace = 66*ms, 40*ms })
	next := func(at time.Duration) history.Op { return acquired("c2", "b", at, 2) }
	shared := func(o history.Op) history.Op { return with(o, func(o *history.Op) { o.Shared, o.Fencing = true, 0 }) }
	lost := with(released(70*ms), func(o *history.Op) { o.Outcome = history.Lost })
	run(t, limits, []testCase{
		{"after the grace", "", historyOf(a, next(107*ms))},
		{"during the grace", "I7", historyOf(a, next(100*ms))},
		{"after a release during the grace", "", historyOf(a, lost, next(100*ms))},
		{"after a node lost the key", "", historyOf(a, faultOf(history.CrashMemoryLost, history.KeptMemory, 50*ms, 60*ms),
			next(100*ms))},
		{"a writer during the grace of a reader", "I7", historyOf(shared(a), next(100*ms))},
		{"a reader during the grace of a reader", "", historyOf(shared(a), shared(next(100*ms)))},
		{"a lease that leaves no grace", "I7", historyOf(with(a, func(o *history.Op) { o.Until = 106 * ms }))},
		{"an extension that leaves no grace", "I7", historyOf(a, extended("c1", 20*ms))},
	})
	lenient := limits
	lenient.Slack = 50 * ms
	run(t, lenient, []testCase{
		{"during the grace, with slack", "I7", historyOf(a, next(100*ms))},
		{
			"before a release that may be recorded late", "",
			historyOf(a, next(100*ms), op(history.OpRelease, "c1", "a", 140*ms, history.Lost)),
		},
	})
}

func TestEachHandleOfAResumedLeaseIsChecked(t *testing.T) {
	a, detached := acquired("c1", "a", 10*ms, 1), op(history.OpDetach, "c1", "a", 20*ms, history.Done) // until 106 ms
	resumed := func(ttl, until time.Duration) history.Op {
		return with(acquired("c2", "a", 30*ms, 1), func(o *history.Op) { o.Resumed, o.TTL, o.Until = true, ttl, until })
	}
	brief := resumed(20*ms, 48*ms)
	run(t, limits, []testCase{
		{"with a shorter TTL", "", historyOf(a, detached, brief, extended("c2", 40*ms))},
		{"longer than its keys", "I7", historyOf(a, detached, resumed(20*ms, 106*ms))},
		{"extended after its end", "I6", historyOf(a, detached, brief, extended("c2", 60*ms))},
		{"released after its end", "I5", historyOf(a, detached, brief, op(history.OpRelease, "c2", "a", 60*ms, history.Done))},
		{"beside the first handle", "", historyOf(a, brief, extended("c2", 60*ms))},
	})
}
