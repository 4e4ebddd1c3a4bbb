package check_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/check"
)

// deleted returns a deletion of a key at 120 ms. Each letter of nodes is a node.
func deleted(key, nodes string) history.Injection {
	return history.Injection{
		Row: history.KeysLost, Breaks: history.KeptMemory, Key: key, Nodes: strings.Split(nodes, ""), Start: 120 * ms, End: 121 * ms,
	}
}

func changed(in history.Injection, change func(*history.Injection)) history.Injection {
	change(&in)
	return in
}

// votes returns the answers of nodes, one for each letter, to the request of o.
func votes(o history.Op, outcome history.Outcome, nodes string) (all []history.Vote) {
	for _, node := range nodes {
		all = append(all, history.Vote{
			Client: o.Client, Kind: o.Kind, Key: o.Key, Token: o.Token, Node: string(node), Start: o.Start, End: o.End, Outcome: outcome,
		})
	}
	return all
}

func onNodes(n int) history.Limits { return history.Limits{LongestTTL: 100 * ms, Nodes: n} }

func TestOnlyAFaultThatHasTakenTheKeyExcusesAnOverlap(t *testing.T) {
	a, b := acquired("c1", "a", 100*ms, 1), acquired("c2", "b", 150*ms, 2)
	after := func(change func(*history.Injection)) *history.History {
		return historyOf(a, b, changed(deleted("k", "x"), change))
	}
	jump := func(by string) *history.History {
		return after(func(in *history.Injection) {
			in.Row, in.Breaks, in.Key, in.Fault = history.ClockForward, history.SoundClocks, "", "clock forward ("+by+") on node 0"
		})
	}
	elsewhere := historyOf(a, b, deleted("k", "y"))
	elsewhere.Nodes = map[string][]string{"c1": {"x"}, "c2": {"x"}}
	labelled := *elsewhere
	labelled.Partial, labelled.Votes = true, votes(a, history.Done, "x")
	run(t, history.Limits{Nodes: 1}, []testCase{
		{"a target that hooks cannot name", "", &labelled},
		{"its key", "", historyOf(a, b, deleted("k", "x"))},
		{"its key with a prefix", "", historyOf(a, b, deleted("app:k", "x"))},
		{"another key", "I1", historyOf(a, b, deleted("lock", "x"))},
		{"its counter", "I1", historyOf(a, b, deleted("{k}:fence", "x"))},
		{"another permit", "I1", historyOf(a, b, deleted("{k}:distlock:permit:1", "x"))},
		{"a node that the clients do not use", "I1", elsewhere},
		{"a fault that failed", "I1", after(func(in *history.Injection) { in.Err = "no key" })},
		{"a fault that failed halfway", "", after(func(in *history.Injection) { in.Err, in.Changed = "no hash", in.Nodes })},
		{"an earlier deletion that is healed late", "I1", after(func(in *history.Injection) { in.Start, in.Applied = ms, 2*ms })},
		{"a jump over the rest of the lease", "", jump("50ms")},
		{"a smaller jump", "I1", jump("20ms")},
	})
	run(t, history.Limits{Slack: time.Second}, []testCase{
		{"within the slack before the lease", "I1", after(func(in *history.Injection) { in.Start, in.End = ms, 2*ms })},
		{"within the slack after both grants", "I1", after(func(in *history.Injection) { in.Start, in.End = 160*ms, 161*ms })},
	})
}

func TestAnExcuseNeedsEnoughNodes(t *testing.T) {
	a, b := acquired("c1", "a", 100*ms, 1), acquired("c2", "b", 150*ms, 2)
	cut := history.Injection{Row: history.Partition, Nodes: []string{"y", "z"}, End: 110 * ms}
	run(t, onNodes(5), []testCase{
		{"two of the holder's five", "I1", historyOf(a, b, votes(a, history.Done, "vwxyz"), deleted("k", "vw"))},
		{"three of the holder's five", "", historyOf(a, b, votes(a, history.Done, "vwxyz"), deleted("k", "vwx"))},
		{"one of the holder's three", "", historyOf(a, b, votes(a, history.Done, "vwx"), deleted("k", "v"))},
		{"the two that the holder lacks", "I1", historyOf(a, b, votes(a, history.Done, "vwx"), deleted("k", "yz"))},
		{"without votes, one of five healthy nodes", "I1", historyOf(a, b, deleted("k", "v"))},
		{"without votes, one while two were cut off", "", historyOf(a, b, cut, deleted("k", "v"))},
		{"without votes, one after a rival", "", historyOf(op(history.OpAcquire, "c3", "", 99*ms, history.Held), a, b, deleted("k", "v"))},
	})
	run(t, onNodes(4), []testCase{
		{"one of an even number", "I1", historyOf(a, b, cut, deleted("k", "w"))},
		{"two of an even number", "", historyOf(a, b, cut, deleted("k", "wx"))},
	})

	old := acquired("c1", "a", 30*ms, 1)
	renewal := extended("c1", 100*ms)
	renewedOn := func(nodes string) *history.History {
		return historyOf(old, votes(old, history.Done, "xyz"), renewal, votes(renewal, history.Done, nodes), b, deleted("k", "x"))
	}
	byOtherNames := historyOf(a, b, votes(a, history.Done, "pqr"), deleted("k", "xy"))
	byOtherNames.Nodes, byOtherNames.Used = map[string][]string{"c1": {"p", "q", "r"}}, map[string][]string{"c1": {"x", "y", "z"}}
	run(t, onNodes(3), []testCase{
		{"one of three that have renewed", "I1", renewedOn("xyz")},
		{"one of two that have renewed", "", renewedOn("xy")},
		{"two that the holder knows by other addresses", "", byOtherNames},
	})
}

func TestErrHeldNeedsARivalWhateverTheFaults(t *testing.T) {
	a, late := acquired("c1", "a", 10*ms, 1), op(history.OpAcquire, "c2", "b", 900*ms, history.Held)
	late.Attempts = 1
	back := func(by string) history.Injection {
		return history.Injection{Row: history.ClockBackward, Fault: "clock back (" + by + ")", Start: 20 * ms, End: 20 * ms}
	}
	frozen := faultOf(history.NodeFrozen, "", 5*ms, 850*ms)
	run(t, limits, []testCase{
		{"a program's own fault may have set it", "", historyOf(late, faultOf(100, "", 800*ms, 850*ms))},
		{"nobody has asked for the key", "I12", historyOf(late, frozen)},
		{"a freeze after the key had expired", "I12", historyOf(a, late, faultOf(history.NodeFrozen, "", 500*ms, 850*ms))},
		{"a freeze that failed", "I12", historyOf(a, late, changed(frozen, func(in *history.Injection) { in.Err = "down" }))},
		{"a clock went back far enough", "", historyOf(a, late, back("800ms"))},
		{"a clock went back a little", "I12", historyOf(a, late, back("100ms"))},
	})

	soon, release := with(late, func(o *history.Op) { o.Start, o.End = 50*ms, 51*ms }), released(20*ms)
	after := func(more ...any) *history.History {
		return historyOf(append(more, a, votes(a, history.Done, "xyz"), release, votes(release, history.Done, "xy"), soon)...)
	}
	older := history.Injection{Row: history.OlderData, Breaks: history.KeptMemory, Node: "x", Start: 30 * ms, End: 40 * ms}
	run(t, onNodes(3), []testCase{
		{"the node has missed the release", "", after(votes(soon, history.Held, "z"))},
		{"the node has confirmed the release", "I12", after(votes(soon, history.Held, "x"))},
		{"the node has got the key back", "", after(votes(soon, history.Held, "x"), older)},
		{"another node has got the key back", "I12", after(votes(soon, history.Held, "y"), older)},
		{"no node has refused", "I12", after(votes(soon, history.Unavailable, "xyz"))},
	})
	require.Equal(t, 1, check.Invariants(historyOf(a, soon, late, frozen), limits).JudgedRefusals)
}

func TestOnlyAFaultThatCouldHaveCausedItExcusesARepeatedOrSkippedJob(t *testing.T) {
	job := func(kind history.OpKind, token string, at time.Duration) history.Op {
		return with(op(kind, "c1", token, at, history.Done), func(o *history.Op) { o.Period = time.Second })
	}
	afterSuccess := func(more ...any) *history.History {
		return historyOf(append(more, job(history.OpRun, "a", 100*ms), job(history.OpOnce, "a", 100*ms))...)
	}
	again, skipped := job(history.OpRun, "b", 200*ms), job(history.OpOnce, "", 5*time.Second)
	back := func(by string) history.Injection {
		return history.Injection{Row: history.ClockBackward, Fault: "clock back (" + by + ")", Start: 200 * ms, End: 200 * ms}
	}
	run(t, onNodes(4), []testCase{
		{"its record was deleted", "", afterSuccess(again, deleted("k", "xy"))},
		{"on too few nodes", "I14", afterSuccess(again, deleted("k", "x"))},
		{"another key was deleted", "I14", afterSuccess(again, deleted("other", "xy"))},
		{"a clock went back far enough", "", afterSuccess(skipped, back("4s"))},
		{"a clock went back a little", "I14", afterSuccess(skipped, back("1s"))},
		{"a clock went forward", "I14", afterSuccess(skipped, faultOf(history.ClockForward, history.SoundClocks, 200*ms, 200*ms))},
	})
}
