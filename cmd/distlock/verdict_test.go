package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/backend"
)

func TestAVerdictNeedsMoreThanHalfOfTheVotes(t *testing.T) {
	outcomes := map[rune]distlock.Outcome{
		'g': distlock.Granted, 'r': distlock.Refused, 'a': distlock.Abstained, 'u': distlock.Unreachable,
	}
	for want, cases := range map[backend.Verdict][]string{
		backend.Agreed:     {"g", "gg", "ggr", "ggu", "gggr"},
		backend.Denied:     {"r", "gr", "gru", "rru", "ggrr", "ggru"},
		backend.Unanswered: {"u", "gu", "gau", "ruu", "gguu"},
	} {
		for _, letters := range cases {
			var votes []distlock.Vote
			for _, letter := range letters {
				votes = append(votes, distlock.Vote{Outcome: outcomes[letter]})
			}
			require.Equal(t, want, verdictOf(votes), letters)
		}
	}
}
