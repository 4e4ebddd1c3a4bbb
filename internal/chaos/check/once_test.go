package check_test

import (
	"testing"
	"time"

	"github.com/lilith/distlock/chaos/history"
)

// once returns the operations of a call that began at time 0. Its run gets the lock at the given time,
// takes 10 ms and succeeds. The period is 100 ms.
func once(client, token string, at time.Duration, fencing int64) []any {
	fn := op(history.OpRun, client, token, at, history.Done)
	fn.End, fn.Period = at+10*ms, 100*ms
	call := fn
	call.Kind, call.Start, call.End = history.OpOnce, 0, at+12*ms
	release := op(history.OpRelease, client, token, at+10*ms, history.Done)
	return []any{acquired(client, token, at, fencing), fn, release, call}
}

// skipped returns a call that returned without a run.
func skipped(start, end time.Duration) history.Op {
	return history.Op{Client: "c3", Kind: history.OpOnce, Key: "k", Start: start, End: end, Outcome: history.Done, Period: 100 * ms}
}

func TestJobSucceedsOncePerPeriod(t *testing.T) {
	first := once("c1", "a", 10*ms, 1)
	of := func(parts ...any) *history.History { return historyOf(append(parts, first...)...) }
	calledAt := func(at time.Duration, ops []any) []any {
		call := ops[3].(history.Op)
		call.Start = at
		return append(ops[:3:3], call)
	}
	forgot := faultOf(history.CrashMemoryLost, history.KeptMemory, 50*ms, 60*ms)
	setBack := func(at time.Duration) history.Injection { return faultOf(history.ClockBackward, "", at, at+ms) }
	run(t, limits, []testCase{
		{"one run", "", of()},
		{"another run in the period", "I14", of(calledAt(50*ms, once("c2", "b", 60*ms, 2))...)},
		{"another run in the period, after a node forgot the success", "", of(append(calledAt(50*ms, once("c2", "b", 60*ms, 2)), forgot)...)},
		{"another run after the period", "", of(calledAt(50*ms, once("c2", "b", 112*ms, 2))...)},
		{"a run after the period for a call that waited for the first", "I14", of(once("c2", "b", 112*ms, 2)...)},
		{"the same, after a clock was set back", "", of(append(once("c2", "b", 112*ms, 2), setBack(50*ms))...)},
		{"the same, after a clock was set back before the success", "I14", of(append(once("c2", "b", 112*ms, 2), setBack(ms))...)},
		{"another run in the period, after a clock was set back", "I14", of(append(once("c2", "b", 60*ms, 2), setBack(50*ms))...)},
		{"a run for a call that waited, more than an hour later", "", of(once("c2", "b", time.Hour+time.Minute, 2)...)},
	})
}

func TestSlackHidesNoRunWithinAShortPeriod(t *testing.T) {
	again := once("c2", "b", 60*ms, 2)
	call := again[3].(history.Op)
	call.Start = 50 * ms
	lenient := limits
	lenient.Slack = time.Second
	run(t, lenient, []testCase{{"another run", "I14", historyOf(append(once("c1", "a", 10*ms, 1), again[0], again[1], again[2], call)...)}})
}

func TestJobIsSkippedOnlyIfItIsDone(t *testing.T) {
	failed := once("c1", "a", 10*ms, 1)
	for _, i := range []int{1, 3} {
		o := failed[i].(history.Op)
		o.Outcome = history.Failed
		failed[i] = o
	}
	of := func(ops []any, call history.Op) *history.History { return historyOf(append(ops, call)...) }
	run(t, limits, []testCase{
		{"after the run, within the period", "", of(once("c1", "a", 10*ms, 1), skipped(50*ms, 51*ms))},
		{"the run succeeded during the call", "", of(once("c1", "a", 10*ms, 1), skipped(15*ms, 500*ms))},
		{"before the end of the run", "I14", of(once("c1", "a", 10*ms, 1), skipped(0, 15*ms))},
		{"long after the period", "I14", of(once("c1", "a", 10*ms, 1), skipped(500*ms, 501*ms))},
		{"after a failed run", "I14", of(failed, skipped(50*ms, 51*ms))},
		{"without any run", "I14", historyOf(skipped(50*ms, 51*ms))},
	})
}
