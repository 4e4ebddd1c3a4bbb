package quorum_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/quorum"
)

func TestAnElectionCountsEachNodeOnce(t *testing.T) {
	withScripted(t, make([][]answer, 3), func(t *testing.T, s *quorum.Store) {
		for kind := range quorum.NumKinds {
			votes := 0
			e := quorum.NewElection(s, distlock.Request{OnVote: func(distlock.Vote) { votes++ }}, kind, nil)
			e.Add(0, distlock.Granted)
			e.Add(0, distlock.Granted)
			require.True(t, e.IsOpen(), "one node of three has decided")
			e.Add(0, distlock.Refused)
			e.Add(1, distlock.Granted)

			res := e.End()
			require.Equal(t, distlock.Agreed, res.Verdict)
			require.Equal(t, distlock.Granted, res.Votes[0].Outcome, "the first reply counts")
			require.Equal(t, 2, votes)
		}
	})
}

func TestAClosedElectionCountsEachNodeOnce(t *testing.T) {
	withScripted(t, make([][]answer, 5), func(t *testing.T, s *quorum.Store) {
		var late []int
		var verdicts []distlock.Verdict
		req := distlock.Request{OnLate: func(res distlock.Result) { verdicts = append(verdicts, res.Verdict) }}
		e := quorum.NewElection(s, req, quorum.Lease, func(i int, _ node.Reply) { late = append(late, i) })
		e.Add(0, distlock.Granted)
		require.Equal(t, distlock.Unanswered, e.End().Verdict)

		for _, i := range []int{0, 1, 1} {
			e.Add(i, distlock.Granted)
		}
		require.Empty(t, verdicts, "two nodes of five have extended the lease")
		e.Add(2, distlock.Granted)
		require.Equal(t, []distlock.Verdict{distlock.Agreed}, verdicts)
		require.Equal(t, []int{1, 2}, late)
	})
}
