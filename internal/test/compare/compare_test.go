package compare_test

import (
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/compare"
)

type figures = compare.Figures

func judge(trades []compare.Trade, before, after figures) []compare.Finding {
	return compare.Judge(1, compare.WithoutTrouble, trades, func(int) (_, _ figures) { return before, after })
}

func TestASampleHasEachPairOfValues(t *testing.T) {
	space := compare.Space{{"a", "b"}, {"c"}, {"d"}, {"e", "f"}, {"g", "h", "i"}, {"j", "k", "l", "m"}}
	pairs := make(map[[2]string]bool)
	for _, s := range space.Sample(1) {
		parsed, err := space.Parse(s.String())
		require.NoError(t, err)
		for a := range s {
			for b := range a {
				pairs[[2]string{parsed[a], parsed[b]}] = true
			}
		}
	}
	require.Len(t, pairs, (13*13-4-1-1-4-9-16)/2)
	for _, name := range []string{"", "a/c/d/e/g", "a/c/d/e/g/x"} {
		_, err := space.Parse(name)
		require.Error(t, err, name)
	}
}

func TestOnlyADifferenceThatAUserWouldNoticeIsReported(t *testing.T) {
	before := figures{compare.Successes: 100, compare.Requests: 200}
	require.Equal(t, []compare.Finding{{Figure: compare.Requests, Before: 200, After: 400}},
		judge(nil, before, figures{compare.Successes: 100, compare.Requests: 400}))
	require.Len(t, judge(nil, before, figures{compare.Successes: 50}), 1)
	require.Empty(t, judge(nil, before, figures{compare.Successes: 99, compare.Requests: 210}))
	require.Empty(t, judge(nil, before, figures{compare.Successes: 200, compare.Requests: 400}), "the same for each call")
}

func TestATradeAllowsOnlyItsFiguresWithinItsBound(t *testing.T) {
	trades := []compare.Trade{{Figures: []compare.Figure{compare.Requests}, Factor: 2}}
	before := figures{compare.Requests: 200, compare.Connections: 20}
	require.Empty(t, judge(trades, before, figures{compare.Requests: 400}))
	require.Len(t, judge(trades, before, figures{compare.Requests: 401, compare.Connections: 40}), 2)
}

func TestATradeAppliesOnlyToItsSituations(t *testing.T) {
	trades := compare.Trades{{Situations: "^stream/"}, {Situations: "/three/", AlsoWithoutTrouble: true}}
	both := compare.Situation{"stream", "hang", "3s", "all", "three", "defaults"}
	require.Equal(t, trades, trades.For(both, true))
	require.Equal(t, trades[1:], trades.For(both, false))
	require.Empty(t, trades.For(compare.Situation{"leader", "hang", "3s", "all", "one", "defaults"}, true))
}

func TestATradeReplacesOnlyTheLimitsOfItsSums(t *testing.T) {
	limits := compare.Trades{{Sums: figures{compare.Requests: 1.5}}}.SumLimits()
	holds := func(requests, connections float64) bool {
		sums := compare.NewSums()
		sums.Add(figures{compare.Requests: 100, compare.Connections: 100}, figures{compare.Requests: requests, compare.Connections: connections})
		_, hold := sums.Report(limits)
		return hold
	}
	require.True(t, holds(149, 100))
	require.False(t, holds(151, 100))
	require.False(t, holds(100, 149))
}

func TestChanceIsNotReportedButFrequentHarmIs(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	play := func(chance float64) figures {
		if random.Float64() < chance {
			return figures{compare.LostLeases: 1}
		}
		return figures{compare.LostLeases: 0}
	}
	for range 10_000 {
		require.Empty(t, compare.Judge(1, compare.WithoutTrouble, nil, func(int) (_, _ figures) { return play(0.5), play(0.5) }))
	}
	require.Len(t, compare.Judge(12, compare.WithoutTrouble, nil, func(int) (_, _ figures) { return play(0), play(0.7) }), 1)
}

func TestInTroubleOnlyALargeDifferenceIsReported(t *testing.T) {
	before := figures{
		compare.Successes: 90, compare.Failures: 10, compare.LostLeases: 2, compare.WrongErrors: 1, compare.Orphans: 2,
		compare.LeadersGone: 0, compare.MeanCall: 0.5, compare.Close: 1.5, compare.Requests: 200, compare.Connections: 20,
	}
	for f, c := range map[compare.Figure]struct{ allowed, reported float64 }{
		compare.Successes: {60, 59}, compare.Failures: {25, 26}, compare.LostLeases: {3, 4}, compare.WrongErrors: {5, 6},
		compare.Orphans: {10, 11}, compare.LeadersGone: {0, 1}, compare.MeanCall: {1.5, 1.6}, compare.Close: {3, 3.1},
		compare.Requests: {400, 401},
	} {
		for value, findings := range map[float64]int{c.allowed: 0, c.reported: 1} {
			after := maps.Clone(before)
			after[f], after[compare.Connections] = value, 1000
			require.Len(t, compare.Judge(1, compare.InTrouble, nil, func(int) (_, _ figures) { return before, after }), findings, f)
		}
	}
}

func TestTheSumsCatchManySmallLosses(t *testing.T) {
	before := figures{compare.Successes: 100, compare.LostLeases: 100, compare.Requests: 100, compare.Connections: 100}
	for f, c := range map[compare.Figure]struct{ allowed, reported float64 }{
		compare.Successes: {99, 97}, compare.LostLeases: {104, 106}, compare.Requests: {114, 116}, compare.Connections: {114, 116},
	} {
		for value, holds := range map[float64]bool{c.allowed: true, c.reported: false} {
			sums, after := compare.NewSums(), maps.Clone(before)
			after[f] = value
			sums.Add(before, after)
			sums.Add(before, after)
			text, hold := sums.Report(nil)
			require.Equal(t, holds, hold, text)
			require.Equal(t, !holds, strings.Contains(text, "worse: sum of "+string(f)), text)
		}
	}
}
