package quorum_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/quorum"
)

func TestAnElectionCountsEachNodeOnce(t *testing.T) {
	withScripted(t, make([][]answer, 3), func(t *testing.T, s *quorum.Store) {
		for kind := range quorum.NumKinds {
			votes := 0
			e := quorum.NewElection(s, kind, func(backend.Vote) { votes++ }, nil, nil)
			e.Add(0, backend.Granted)
			e.Add(0, backend.Granted)
			require.True(t, e.IsOpen(), "one node of three has decided")
			e.Add(0, backend.Refused)
			e.Add(1, backend.Granted)

			res := e.End()
			require.Equal(t, backend.Agreed, res.Verdict)
			require.Equal(t, backend.Granted, res.Votes[0].Outcome, "the first reply counts")
			require.Equal(t, 2, votes)
		}
	})
}

func TestAClosedElectionCountsEachNodeOnce(t *testing.T) {
	withScripted(t, make([][]answer, 5), func(t *testing.T, s *quorum.Store) {
		var late []int
		var verdicts []backend.Verdict
		onLateVerdict := func(d backend.Decision) { verdicts = append(verdicts, d.Verdict) }
		e := quorum.NewElection(s, quorum.Lease, nil, func(i int, _ node.Reply) { late = append(late, i) }, onLateVerdict)
		e.Add(0, backend.Granted)
		require.Equal(t, backend.Unanswered, e.End().Verdict)

		for _, i := range []int{0, 1, 1} {
			e.Add(i, backend.Granted)
		}
		require.Empty(t, verdicts, "two nodes of five have extended the lease")
		e.Add(2, backend.Granted)
		require.Equal(t, []backend.Verdict{backend.Agreed}, verdicts)
		require.Equal(t, []int{1, 2}, late)
	})
}
