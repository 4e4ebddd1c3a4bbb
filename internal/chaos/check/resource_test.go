package check_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/check"
)

func openedBy(token string, fencing int64, at time.Duration, value int64) history.Op {
	o := op(history.OpOpen, "client of "+token, token, at, history.Done)
	o.Fencing, o.Value = fencing, value
	return o
}

func wroteBy(token string, fencing int64, at time.Duration, value int64) history.Op {
	o := openedBy(token, fencing, at, value)
	o.Kind = history.OpWrite
	return o
}

func withOutcome(o history.Op, outcome history.Outcome) history.Op {
	o.Outcome = outcome
	return o
}

func withDuration(o history.Op, took time.Duration) history.Op {
	o.End = o.Start + took
	return o
}

func TestFencedResource(t *testing.T) {
	run(t, limits, []testCase{
		{"in order", "", historyOf(openedBy("a", 1, 10*ms, 0), wroteBy("a", 1, 20*ms, 7), openedBy("b", 2, 30*ms, 7), wroteBy("b", 2, 40*ms, 8))},
		{"two writes of one owner", "", historyOf(wroteBy("a", 1, 10*ms, 7), wroteBy("a", 1, 20*ms, 8), openedBy("b", 2, 30*ms, 8))},
		{"a refused stale write", "", historyOf(openedBy("a", 1, 10*ms, 0), openedBy("b", 2, 20*ms, 0),
			withOutcome(wroteBy("a", 1, 30*ms, 7), history.Stale), wroteBy("b", 2, 40*ms, 8))},
		{"a write refused while a newer owner opens", "", historyOf(openedBy("a", 1, 10*ms, 0),
			withOutcome(withDuration(wroteBy("a", 1, 20*ms, 7), 20*ms), history.Stale), openedBy("b", 2, 30*ms, 0))},
		{
			"a refused equal token of another owner", "",
			historyOf(openedBy("a", 1, 10*ms, 0), withOutcome(openedBy("b", 1, 20*ms, 0), history.Stale)),
		},
	})
}

func TestAcceptedStaleWriteIsFound(t *testing.T) {
	for name, h := range map[string]*history.History{
		"an older token":              historyOf(openedBy("a", 1, 10*ms, 0), openedBy("b", 2, 20*ms, 0), wroteBy("a", 1, 30*ms, 7)),
		"an equal token":              historyOf(openedBy("a", 1, 10*ms, 0), wroteBy("b", 1, 30*ms, 7)),
		"an open with an older token": historyOf(openedBy("b", 2, 10*ms, 0), openedBy("a", 1, 20*ms, 0)),
	} {
		t.Run(name, func(t *testing.T) { require.Equal(t, []string{"I3"}, violatedInvariants(check.Invariants(h, limits))) })
	}
}

func TestUnknownOperationMayHaveTakenEffect(t *testing.T) {
	lost := withOutcome(wroteBy("a", 1, 20*ms, 7), history.Unknown)
	run(t, limits, []testCase{
		{"it took effect", "", historyOf(openedBy("a", 1, 10*ms, 0), lost, openedBy("b", 2, 30*ms, 7))},
		{"it had no effect", "", historyOf(openedBy("a", 1, 10*ms, 0), lost, openedBy("b", 2, 30*ms, 0))},
		{"it was an open that made a write stale", "", historyOf(
			withOutcome(openedBy("b", 2, 10*ms, 0), history.Unknown), withOutcome(wroteBy("a", 1, 20*ms, 7), history.Stale),
		)},
	})
}

func TestUnknownOperationDoesNotHideAStaleToken(t *testing.T) {
	h := historyOf(withOutcome(wroteBy("z", 1<<40, 0, 1), history.Unknown), openedBy("a", 1, 10*ms, 0))
	require.Empty(t, check.Invariants(h, limits).Violations)
	h.Ops = append(h.Ops, openedBy("b", 2, 20*ms, 0), openedBy("a", 1, 30*ms, 0))
	require.Equal(t, []string{"I3"}, violatedInvariants(check.Invariants(h, limits)))
}

func TestRefusedWriteIsADemonstration(t *testing.T) {
	a, b := acquired("c1", "a", 10*ms, 1), acquired("c2", "b", 200*ms, 2)
	v := check.Invariants(historyOf(a, b, openedBy("b", 2, 201*ms, 0), withOutcome(wroteBy("a", 1, 210*ms, 7), history.Stale)), limits)
	require.Empty(t, v.Violations)
	require.Equal(t, 1, v.StaleWrites)
	require.Len(t, v.Demonstrations, 1)
	require.Empty(t, v.Demonstrations[0].Assumption)
	require.Contains(t, v.Demonstrations[0].Text, "105ms after its lease")
}

func TestUpdateLostDuringTwoLeasesIsAViolation(t *testing.T) {
	add := func(client, token string, at time.Duration, value int64) history.Op {
		return with(op(history.OpAdd, client, token, at, history.Done), func(o *history.Op) { o.Value = value })
	}
	lost := history.Erasure{Key: "k", Value: 1, By: 2}
	a, b := acquired("c1", "a", 10*ms, 1), acquired("c2", "b", 50*ms, 2)
	within := historyOf(a, b, add("c1", "a", 60*ms, 1), add("c2", "b", 70*ms, 2), lost)
	v := check.Invariants(within, limits)
	require.Equal(t, 1, v.LostUpdates)
	require.Equal(t, []string{"I1"}, violatedInvariants(v))
	require.Len(t, v.Violations, 2, "the overlap and the lost update")

	excused := check.Invariants(historyOf(a, b, add("c1", "a", 60*ms, 1), add("c2", "b", 70*ms, 2), lost,
		faultOf(history.KeysLost, history.KeptMemory, 20*ms, 20*ms)), limits)
	require.Empty(t, excused.Violations)
	require.Equal(t, 1, excused.LostUpdates)
	require.Len(t, excused.Demonstrations, 2)

	late := check.Invariants(historyOf(a, acquired("c2", "b", 150*ms, 2),
		add("c2", "b", 170*ms, 1), add("c1", "a", 180*ms, 2), lost), limits)
	require.Empty(t, late.Violations, "it wrote after its lease")
	require.Equal(t, 1, late.LostUpdates)
	require.Len(t, late.Demonstrations, 1)
}
