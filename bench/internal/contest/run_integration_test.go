//go:build integration

package contest_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/bench/internal/contest"
	"github.com/lilith/distlock/bench/internal/peer"
	"github.com/lilith/distlock/internal/test/tier"
)

func TestEveryWorkloadRuns(t *testing.T) {
	tier.RequireRedis(t)
	var failed atomic.Int64 // workloads in which the library failed
	t.Run("each", func(t *testing.T) {
		for _, w := range contest.Catalogue() {
			t.Run(w.Name, func(t *testing.T) {
				t.Parallel()
				checkContexts(t, w)
				// Run must not rely on its caller for a context that can be cancelled.
				r, err := contest.Run(context.WithoutCancel(t.Context()), w, tiny, noProgress)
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

func TestRemoteWorkloadsPayTwoRoundTripsForALock(t *testing.T) {
	tier.RequireRedis(t)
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

func TestAHangingContestantIsCancelledAndThenLeftOut(t *testing.T) {
	tier.RequireRedis(t)
	w := workload(func(ctx context.Context, _ *contest.Entrant, _ contest.Budget) (contest.Sample, error) {
		<-ctx.Done() // as if it waited for a lost message
		return contest.Sample{}, ctx.Err()
	})
	b := tiny
	b.Limit, b.Rounds = 10*time.Millisecond, 5
	r, err := contest.Run(t.Context(), w, b, noProgress)
	require.NoError(t, err)
	require.Equal(t, 5, r.Rounds)
	require.Contains(t, r.Entries[0].Err, "cancelled after hanging for 10ms")
	require.Len(t, r.Entries[0].Values["figure"], 2, "it is left out after it has hung twice")
	require.False(t, r.Value(peer.Redislock.Name, "figure").Known())
}

func TestAnInterruptedRunReturnsTheCompletedRounds(t *testing.T) {
	tier.RequireRedis(t)
	ctx, cancel := context.WithCancel(t.Context())
	rounds := 0
	w := workload(func(context.Context, *contest.Entrant, contest.Budget) (contest.Sample, error) {
		if rounds++; rounds == 3 {
			cancel()
		}
		return contest.Sample{Values: map[string]float64{"figure": float64(rounds)}}, nil
	})
	b := tiny
	b.Rounds = 5
	r, err := contest.Run(ctx, w, b, noProgress)
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, 2, r.Rounds)
	require.Equal(t, []float64{1, 2}, r.Entries[0].Values["figure"])

	r, err = contest.Run(ctx, w, b, noProgress)
	require.ErrorIs(t, err, context.Canceled)
	require.Nil(t, r, "no round is complete")
}

func TestLocksOnARedisClusterReachEveryMaster(t *testing.T) {
	tier.RequireRedis(t)
	t.Parallel()
	w := workload(func(ctx context.Context, e *contest.Entrant, _ contest.Budget) (contest.Sample, error) {
		for _, s := range e.Cluster.Servers {
			calls, err := s.Calls(ctx)
			require.NoError(t, err)
			require.Positive(t, calls["evalsha"], s.Addr())
		}
		return contest.Sample{}, nil
	})
	w.Nodes, w.Servers.Cluster = 3, true
	b := tiny
	b.Warmup, b.SocketTimeout = 30, 0
	r, err := contest.Run(t.Context(), w, b, noProgress)
	require.NoError(t, err)
	require.Empty(t, r.Entries[0].Err)
}
