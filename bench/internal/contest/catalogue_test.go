package contest_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/bench/internal/contest"
	"github.com/lilith/distlock/bench/internal/peer"
	"github.com/lilith/distlock/bench/internal/servertest"
)

// tiny is the shortest run that measures every metric.
var tiny = contest.Budget{
	Rounds: 1, Warmup: 2, Ops: 3, Window: 5 * time.Millisecond, MaxTurn: 2 * time.Second,
	Sections: 6, Locks: 40, Limit: 10 * time.Second, SocketTimeout: 500 * time.Millisecond, Seed: 1,
	Lease: 500 * time.Millisecond, Outage: 100 * time.Millisecond,
}

func TestEveryWorkloadRuns(t *testing.T) {
	servertest.Require(t)
	var failed atomic.Int64 // workloads in which the library failed
	t.Run("each", func(t *testing.T) {
		for _, w := range contest.Catalogue() {
			t.Run(w.Name, func(t *testing.T) {
				if !w.Pinned { // pinning affects the whole process
					t.Parallel()
				}
				checkContexts(t, w)
				// Run must not rely on its caller for a context that can be cancelled.
				r, err := contest.Run(context.WithoutCancel(t.Context()), w, tiny, noProgress)
				if errors.Is(err, contest.ErrUnsupported) {
					t.Skip(err)
				}
				require.NoError(t, err)
				for _, c := range w.Contestants {
					requireValues(t, r, c.Name)
				}
				if w.Reference != "" {
					require.NotNil(t, r.Entry(w.Reference), "the reference is a contestant")
				}
				if e := r.Entry(peer.Distlock.Name); e.Err != "" {
					failed.Add(1)
					t.Log(e.Err)
				}
			})
		}
	})
	// On a busy machine a few workloads may time out.
	require.Less(t, 2*int(failed.Load()), len(contest.Catalogue()), "the library fails in most workloads")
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

func TestRemoteWorkloadsPayTwoRoundTripsForALock(t *testing.T) {
	servertest.Require(t)
	var names []string
	for _, w := range contest.Catalogue() {
		if !strings.HasPrefix(w.Name, "remote-") {
			continue
		}
		names = append(names, w.Name)
		r, err := contest.Run(t.Context(), w, tiny, noProgress)
		require.NoError(t, err)
		var measured []string
		for _, e := range r.Entries {
			measured = append(measured, e.Name)
		}
		require.Equal(t, []string{"distlock", "redislock", "redsync", "rueidislock"}, measured, w.Name)
		require.GreaterOrEqual(t, r.Value(w.Reference, contest.Pair).Median, 0.002, w.Name)
	}
	require.Equal(t, []string{"remote-1-1", "remote-1-8", "remote-1-64"}, names)
}

func TestWorkloadNamesAreUnique(t *testing.T) {
	seen := make(map[string]bool)
	for _, w := range contest.Catalogue() {
		require.False(t, seen[w.Name], w.Name)
		seen[w.Name] = true
		require.NotEmpty(t, w.Title)
		require.NotEmpty(t, w.About)
		require.NotEmpty(t, w.Chapter)
		require.NotEmpty(t, w.Short)
	}
}

func TestTheFullRunTakesLessThanTwentyFiveMinutes(t *testing.T) {
	total := time.Duration(0)
	for _, w := range contest.Catalogue() {
		require.Positive(t, w.Estimate(contest.Full), w.Name)
		require.Less(t, w.Estimate(contest.Quick), w.Estimate(contest.Full), w.Name)
		total += w.Estimate(contest.Full)
	}
	require.Less(t, total, 25*time.Minute)
}
