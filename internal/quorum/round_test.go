package quorum_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/quorum"
)

func TestARoundCountsEachNodeOnce(t *testing.T) {
	withScripted(t, make([][]answer, 3), func(t *testing.T, s *quorum.Store) {
		for kind := range quorum.NumKinds {
			votes := 0
			rd := quorum.NewRound(s, kind, func(backend.Vote) { votes++ }, nil, nil)
			rd.Add(0, backend.Granted)
			rd.Add(0, backend.Granted)
			require.True(t, rd.IsOpen(), "one node of three has decided")
			rd.Add(0, backend.Refused)
			rd.Add(1, backend.Granted)

			res := rd.End()
			require.Equal(t, backend.Agreed, res.Verdict)
			require.Equal(t, backend.Granted, res.Votes[0].Outcome, "the first reply counts")
			require.Equal(t, 2, votes)
		}
	})
}

func TestAClosedRoundCountsEachNodeOnce(t *testing.T) {
	withScripted(t, make([][]answer, 5), func(t *testing.T, s *quorum.Store) {
		var late []int
		var verdicts []backend.Verdict
		onLateVerdict := func(d backend.Decision) { verdicts = append(verdicts, d.Verdict) }
		rd := quorum.NewRound(s, quorum.Lease, nil, func(i int, _ node.Reply) { late = append(late, i) }, onLateVerdict)
		rd.Add(0, backend.Granted)
		require.Equal(t, backend.Unanswered, rd.End().Verdict)

		for _, i := range []int{0, 1, 1} {
			rd.Add(i, backend.Granted)
		}
		require.Empty(t, verdicts, "two nodes of five have extended the lease")
		rd.Add(2, backend.Granted)
		require.Equal(t, []backend.Verdict{backend.Agreed}, verdicts)
		require.Equal(t, []int{1, 2}, late)
	})
}
