package quorum_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/quorum"
	"github.com/lilith/distlock/internal/test/tier"
)

func TestAnyTwoQuorumsShareANode(t *testing.T) {
	for n := 1; n < 100; n++ {
		require.Greater(t, 2*majority.Of(n), n)
		require.LessOrEqual(t, 2*(majority.Of(n)-1), n, "a smaller quorum is no majority")
	}
}

const (
	y = iota // the ballots: yes, no, abstained, rejected, unreachable
	n
	a
	r
	u
)

// naive returns the verdict after all nodes have voted, computed as the contract defines it.
func naive(kind quorum.Kind, votes []int) backend.Verdict {
	count := func(of ...int) (c int) {
		for _, v := range votes {
			if slices.Contains(of, v) {
				c++
			}
		}
		return c
	}
	isMajority := func(c int) bool { return 2*c > len(votes) }
	switch {
	case isMajority(count(y)):
		return backend.Agreed
	case kind == quorum.Lock && isMajority(count(y, n)):
		return backend.Denied
	case kind != quorum.Lock && !isMajority(len(votes)-count(n)): // no other votes could give a majority of yes
		return backend.Denied
	case kind == quorum.Release && isMajority(count(y, n)):
		return backend.Agreed
	case isMajority(count(r)):
		return backend.Rejected
	default:
		return backend.Unanswered
	}
}

// outcomes collects the verdicts for all possible remaining votes.
func outcomes(size int, kind quorum.Kind, got []int, into map[backend.Verdict]bool) {
	if len(got) == size {
		into[naive(kind, got)] = true
		return
	}
	for b := range quorum.NumBallots {
		outcomes(size, kind, append(slices.Clone(got), b), into)
	}
}

func requireSameAsNaive(t *testing.T, size int, kind quorum.Kind, got []int) {
	t.Helper()
	possible := make(map[backend.Verdict]bool)
	outcomes(size, kind, got, possible)
	v, certain := quorum.Verdict(size, kind, got...)
	require.Equal(t, len(possible) == 1, certain, "%d nodes, kind %d, %v: possible %v", size, kind, got, possible)
	if certain {
		require.True(t, possible[v], "%d nodes, kind %d, %v: %v, possible %v", size, kind, got, v, possible)
	} else {
		require.Equal(t, backend.Unanswered, v, "%d nodes, kind %d, %v: still open", size, kind, got)
	}
	rest := slices.Clone(got)
	for len(rest) < size {
		rest = append(rest, u)
	}
	require.Equal(t, naive(kind, rest), quorum.Settled(size, kind, got...), "%d nodes, kind %d, %v, after the timeout", size, kind, got)
}

func TestTheTallyAgreesWithANaiveCount(t *testing.T) {
	var every func(size int, got []int)
	every = func(size int, got []int) {
		for kind := range quorum.NumKinds {
			requireSameAsNaive(t, size, kind, got)
		}
		if len(got) < size {
			for b := range quorum.NumBallots {
				every(size, append(slices.Clone(got), b))
			}
		}
	}
	for size := 1; size <= tier.Size(5, 7); size++ {
		every(size, nil)
	}
}
