package quorum_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/quorum"
	"github.com/lilith/distlock/internal/test/tier"
)

func TestAQuorumIsTheSmallestMajority(t *testing.T) {
	for n, want := range map[int]int{1: 1, 2: 2, 3: 2, 4: 3, 5: 3, 6: 4, 7: 4} {
		require.Equal(t, want, majority.Of(n), "of %d", n)
	}
}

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

func TestAVerdictIsCertainIfNoBallotCanChangeIt(t *testing.T) {
	for _, c := range []struct {
		name    string
		size    int
		got     []int
		want    distlock.Verdict
		certain bool
	}{
		{"no node has voted", 3, nil, distlock.Unanswered, false},
		{"one of one", 1, []int{y}, distlock.Agreed, true},
		{"two of three, the third not awaited", 3, []int{y, y}, distlock.Agreed, true},
		{"two of three refuse, the third not awaited", 3, []int{n, n}, distlock.Denied, true},
		{"1-1 of two", 2, []int{y, n}, distlock.Denied, true},
		{"one refusal of two: lost, but the other may be down", 2, []int{n}, distlock.Unanswered, false},
		{"2-2 of four", 4, []int{y, y, n, n}, distlock.Denied, true},
		{"2-1 of four is open", 4, []int{y, y, n}, distlock.Unanswered, false},
		{"1-2 of four is lost", 4, []int{y, n, n}, distlock.Denied, true},
		{"three of four", 4, []int{y, y, y}, distlock.Agreed, true},
		{"a majority down", 3, []int{u, u}, distlock.Unanswered, true},
		{"a majority rejects", 3, []int{r, r}, distlock.Rejected, true},
		{"a majority abstains", 3, []int{a, a}, distlock.Unanswered, true},
		{"one refuses, one is down: the third decides", 3, []int{n, u}, distlock.Unanswered, false},
		{"one refuses, two are down", 3, []int{n, u, u}, distlock.Unanswered, true},
		{"two refuse, one is down", 3, []int{n, u, n}, distlock.Denied, true},
		{"all mixed", 5, []int{y, n, a, r, u}, distlock.Unanswered, true},
		{"half of four reject, half grant", 4, []int{r, r, y, y}, distlock.Unanswered, true},
		{"seven", 7, []int{y, u, y, u, y, u, y}, distlock.Agreed, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, certain := quorum.Verdict(c.size, quorum.Lock, c.got...)
			require.Equal(t, c.certain, certain)
			require.Equal(t, c.want, got)
		})
	}
}

func TestALeaseIsDeniedOnlyByRefusals(t *testing.T) {
	for _, c := range []struct {
		name    string
		size    int
		got     []int
		want    distlock.Verdict
		certain bool
	}{
		{"two of three have it", 3, []int{y, y}, distlock.Agreed, true},
		{"one has it, one does not, one is hung: it may have it", 3, []int{y, n, u}, distlock.Unanswered, true},
		{"one has it, one is hung, one has not answered", 3, []int{y, u}, distlock.Unanswered, false},
		{"two do not have it", 3, []int{n, n}, distlock.Denied, true},
		{"two have it, two do not have it, one is hung", 5, []int{y, y, n, n, u}, distlock.Unanswered, true},
		{"half of four do not have it", 4, []int{n, n}, distlock.Denied, true},
		{"a majority rejects", 3, []int{r, r}, distlock.Rejected, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, certain := quorum.Verdict(c.size, quorum.Lease, c.got...)
			require.Equal(t, c.certain, certain)
			require.Equal(t, c.want, got)
		})
	}
}

func TestAReleaseIsConfirmedByNodesWithoutTheKey(t *testing.T) {
	for _, c := range []struct {
		name    string
		size    int
		got     []int
		want    distlock.Verdict
		certain bool
	}{
		{"one deletes it, one does not have it: the third decides whether it was lost", 3, []int{y, n}, distlock.Unanswered, false},
		{"and the third is down", 3, []int{y, n, u}, distlock.Agreed, true},
		{"one deletes it, two do not have it", 3, []int{y, n, n}, distlock.Denied, true},
		{"one deletes it, two are down", 3, []int{y, u, u}, distlock.Unanswered, true},
		{"two delete it, two do not have it", 5, []int{y, y, n, n}, distlock.Unanswered, false},
		{"and the fifth is down", 5, []int{y, y, n, n, u}, distlock.Agreed, true},
		{"two delete it, one does not have it, one is down", 5, []int{y, y, n, u}, distlock.Agreed, true},
		{"one deletes it, one does not have it, two are down", 5, []int{y, n, u, u}, distlock.Unanswered, false},
		{"half of four do not have it", 4, []int{y, y, n, n}, distlock.Denied, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, certain := quorum.Verdict(c.size, quorum.Release, c.got...)
			require.Equal(t, c.certain, certain)
			require.Equal(t, c.want, got)
		})
	}
}

// naive returns the verdict after all nodes have voted, computed as the contract defines it.
func naive(kind quorum.Kind, votes []int) distlock.Verdict {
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
		return distlock.Agreed
	case kind == quorum.Lock && isMajority(count(y, n)):
		return distlock.Denied
	case kind != quorum.Lock && !isMajority(len(votes)-count(n)): // no other votes could give a majority of yes
		return distlock.Denied
	case kind == quorum.Release && isMajority(count(y, n)):
		return distlock.Agreed
	case isMajority(count(r)):
		return distlock.Rejected
	default:
		return distlock.Unanswered
	}
}

// outcomes collects the verdicts for all possible remaining votes.
func outcomes(size int, kind quorum.Kind, got []int, into map[distlock.Verdict]bool) {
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
	possible := make(map[distlock.Verdict]bool)
	outcomes(size, kind, got, possible)
	v, certain := quorum.Verdict(size, kind, got...)
	require.Equal(t, len(possible) == 1, certain, "%d nodes, kind %d, %v: possible %v", size, kind, got, possible)
	if certain {
		require.True(t, possible[v], "%d nodes, kind %d, %v: %v, possible %v", size, kind, got, v, possible)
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
