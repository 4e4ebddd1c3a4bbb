package contest_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/bench/internal/contest"
	"github.com/lilith/distlock/bench/internal/peer"
)

// workload returns a workload with redislock as its only contestant.
func workload(measure func(context.Context, *contest.Entrant, contest.Budget) (contest.Sample, error)) *contest.Workload {
	return &contest.Workload{
		Name: "test", Title: "Test", Nodes: 1,
		Contestants: []peer.Contestant{peer.Redislock},
		Metrics:     []contest.Metric{{Name: "figure", Unit: contest.Count}},
		Measure:     measure,
	}
}

func noProgress(contest.Progress) {}

func TestAHeavyWorkloadGetsFewerRounds(t *testing.T) {
	w := &contest.Workload{Heavy: 3}
	require.Equal(t, 5, w.Rounds(contest.Budget{Rounds: 15}))
	require.Equal(t, 2, w.Rounds(contest.Budget{Rounds: 4}))
	require.Equal(t, 1, w.Rounds(contest.Budget{Rounds: 1}))
}

func TestRatiosUnderAFaultReferToTheHealthyPhase(t *testing.T) {
	r := &contest.Result{
		Workload: &contest.Workload{Phases: []contest.Phase{{Name: "healthy"}, {Name: "hung"}}},
		Entries: []*contest.Entry{{Name: "a", Values: map[string][]float64{
			"healthy: time": {1, 10}, "hung: time": {3, 30},
		}}},
	}
	require.InDelta(t, 3, r.Relative("a", r.Workload.Phases[1], "time").Median, 0)
	require.InDelta(t, 1, r.Relative("a", r.Workload.Phases[0], "time").Median, 0)
}
