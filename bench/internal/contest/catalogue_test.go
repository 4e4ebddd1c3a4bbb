package contest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/bench/internal/contest"
)

// tiny is the shortest run that measures every metric.
var tiny = contest.Budget{
	Rounds: 1, Warmup: 2, Ops: 3, Window: 5 * time.Millisecond, MaxTurn: 2 * time.Second,
	Sections: 6, Locks: 40, Limit: 10 * time.Second, SocketTimeout: 500 * time.Millisecond, Seed: 1,
	Lease: 500 * time.Millisecond, Outage: 100 * time.Millisecond, Deadline: 30 * time.Millisecond, NoRecovery: true,
}

// requireValues requires that a contestant has an error, or a value for each metric.
func requireValues(t *testing.T, r *contest.Result, name string) {
	t.Helper()
	e := r.Entry(name)
	require.NotNil(t, e, name)
	for _, m := range r.Workload.AllMetrics() {
		if e.Err == "" {
			require.Len(t, e.Values[m.Name], tiny.Rounds, "%s: %s", name, m.Name)
			require.True(t, r.Value(name, m.Name).Known(), "%s: %s", name, m.Name)
		}
	}
}

func TestWorkloadNamesAreUnique(t *testing.T) {
	seen := make(map[string]bool)
	for _, w := range contest.Catalogue() {
		require.False(t, seen[w.Name], w.Name)
		seen[w.Name] = true
		require.NotEmpty(t, w.Title)
		require.NotEmpty(t, w.About)
		require.NotEmpty(t, w.Chapter)
	}
}

func TestTheFullRunTakesLessThanThirtyMinutes(t *testing.T) {
	total := time.Duration(0)
	for _, w := range contest.Catalogue() {
		require.Positive(t, w.Estimate(contest.Full), w.Name)
		require.Less(t, w.Estimate(contest.Quick), w.Estimate(contest.Full), w.Name)
		total += w.Estimate(contest.Full)
	}
	require.Less(t, total, 30*time.Minute)
}
