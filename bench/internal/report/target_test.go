package report_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/bench/internal/contest"
	"github.com/lilith/distlock/bench/internal/peer"
	"github.com/lilith/distlock/bench/internal/report"
	"github.com/lilith/distlock/bench/internal/resulttest"
	"github.com/lilith/distlock/bench/internal/stats"
)

func TestEveryTargetRefersToAMeasuredMetric(t *testing.T) {
	results := make(map[string]*contest.Result)
	for _, r := range resulttest.Catalogue() {
		results[r.Workload.Name] = r
	}
	seen := make(map[string]bool)
	for _, target := range report.Targets() {
		name := target.Workload + ": " + target.What
		require.False(t, seen[name], name)
		seen[name] = true
		require.Contains(t, results, target.Workload, name)
		require.True(t, target.Of(results[target.Workload]).Known(), name)
	}
}

// resultOf returns an artificial result of a workload.
func resultOf(t *testing.T, workload string) *contest.Result {
	t.Helper()
	for _, w := range contest.Catalogue() {
		if w.Name == workload {
			return resulttest.Of(w)
		}
	}
	t.Fatalf("there is no workload %s", workload)
	return nil
}

func TestATargetIsReachedAtItsBound(t *testing.T) {
	most, least := report.Target{Bound: 2}, report.Target{Bound: 2, AtLeast: true}
	at, above, below := stats.Summary{Median: 2}, stats.Summary{Median: 2.1}, stats.Summary{Median: 1.9}
	require.True(t, most.Reached(at))
	require.True(t, most.Reached(below))
	require.False(t, most.Reached(above))
	require.True(t, least.Reached(at))
	require.True(t, least.Reached(above))
	require.False(t, least.Reached(below))
}

func TestTheReportListsTheTargets(t *testing.T) {
	fast := resultOf(t, "distinct-5-64")
	fast.Entry(peer.Distlock.Name).Values[contest.Rate] = []float64{400, 800, 500}
	fast.Entry(peer.Redsync.Name).Values[contest.Rate] = []float64{100, 200, 100}
	slow := resultOf(t, "distinct-1-64")
	slow.Entry(peer.Distlock.Name).Values[contest.Rate] = []float64{400, 650, 800}
	slow.Entry(peer.Redislock.Name).Values[contest.Rate] = []float64{500, 1000, 1000}
	text := markdown(t, record(fast, slow))
	require.Contains(t, text, "| distinct-5-64 | locks a second: distlock ÷ redsync | ≥ 3.50 | 4.00 (4.00 – 4.50) | reached |")
	require.Contains(t, text,
		"| distinct-1-64 | locks a second: distlock ÷ redislock | ≥ 1.30 | 0.80 (0.73 – 0.80) | **not reached** |")
	require.Contains(t, text, "\n1 of 2 reached.\n")
	require.Equal(t, len(report.Targets())-2, strings.Count(text, "| – | not measured |"))
}

func TestALeaseLostInOneRoundMissesTheTarget(t *testing.T) {
	r := resultOf(t, "renewed-5")
	r.Entry(peer.Distlock.Name).Values[contest.Lost] = []float64{0, 1, 0}
	require.Contains(t, markdown(t, record(r)), "| leases lost, worst round | ≤ 0 | 1 | **not reached** |")
}

func TestAFaultMayAddTenPercentAndOneMillisecond(t *testing.T) {
	for _, target := range report.Targets() {
		if target.Workload != "hung-1" || !strings.HasPrefix(target.What, contest.AcquireP99) {
			continue
		}
		r := &contest.Result{Workload: &contest.Workload{}, Entries: []*contest.Entry{{
			Name: peer.Distlock.Name,
			Values: map[string][]float64{
				"healthy: " + contest.AcquireP99: {0.010, 0.001},
				"hung: " + contest.AcquireP99:    {0.0119, 0.0020},
			},
		}}}
		require.True(t, target.Reached(target.Of(r)))
		r.Entries[0].Values["hung: "+contest.AcquireP99] = []float64{0.0121, 0.0022}
		require.False(t, target.Reached(target.Of(r)))
		return
	}
	t.Fatal("there is no such target")
}
