package retry_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/retry"
)

func TestEachFailureUsesUpARetryUnlessTheCallHasNotChosenIt(t *testing.T) {
	var h retry.History
	for i, cause := range []retry.Cause{retry.Held, retry.Unanswered, retry.Rejected, retry.Completed, retry.Yielded} {
		h.Record(retry.Attempt{Cause: cause}, nodeTimeout)
		h.Record(retry.Attempt{Cause: cause, Unrequested: true}, nodeTimeout)
		require.Equal(t, i+1, h.Failures)
	}
}

// splitUntilItCounts records split votes that each take so long, and returns after what time one uses up a retry.
func splitUntilItCounts(h *retry.History, each, nodeTimeout time.Duration) time.Duration {
	began := max(h.Last.End, called)
	for at, before := began, h.Failures; h.Failures == before; at = at.Add(each) {
		h.Record(retry.Attempt{Cause: retry.Split, Start: at, End: at.Add(each)}, nodeTimeout)
	}
	return h.Last.End.Sub(began)
}

func TestSplitVotesCountOnlyAfterTheTiebreak(t *testing.T) {
	require.Equal(t, 199*ms, splitUntilItCounts(new(retry.History), ms, nodeTimeout))
	require.Equal(t, 499*ms, splitUntilItCounts(new(retry.History), ms, time.Hour))
	require.Equal(t, 3000*ms, splitUntilItCounts(new(retry.History), 300*ms, time.Hour), "distant nodes")
}

func TestAnotherResultOpensANewTiebreak(t *testing.T) {
	var h retry.History
	splitUntilItCounts(&h, ms, nodeTimeout)
	require.Equal(t, ms, splitUntilItCounts(&h, ms, nodeTimeout))
	h.Record(retry.Attempt{Cause: retry.Held, End: h.Last.End}, nodeTimeout)
	require.Equal(t, 199*ms, splitUntilItCounts(&h, ms, nodeTimeout))
}

func TestACallSharesTheOutageOfItsQueueUntilItHasOneOfItsOwn(t *testing.T) {
	var h retry.History
	h.AdoptHang(after(time.Second), called)
	require.Equal(t, after(time.Second), h.HungSince)
	h.AdoptHang(0, called)
	require.Zero(t, h.HungSince)
	h.AdoptHang(after(-time.Second), called)
	require.Equal(t, called, h.HungSince)

	h.Record(retry.Attempt{Cause: retry.Unanswered, Start: after(time.Second), TimedOut: true}, nodeTimeout)
	h.AdoptHang(0, called)
	require.Equal(t, called, h.HungSince)

	h.Record(retry.Attempt{Cause: retry.Unanswered}, nodeTimeout)
	require.Zero(t, h.HungSince, "a refused connection uses up no patience")
}
