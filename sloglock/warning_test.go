package sloglock_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/test/tier"
)

// A riskyStore has two nodes, which warn with each attempt while isAtRisk is set.
type riskyStore struct {
	assemble.Store
	isAtRisk atomic.Bool
}

func (s *riskyStore) Acquire(ctx context.Context, req backend.AcquireRequest) backend.AcquireResult {
	for _, node := range []string{"a", "b"} {
		if s.isAtRisk.Load() {
			req.OnVote(backend.Vote{Node: node, Outcome: backend.Granted, Warning: errors.New("no majority")})
		}
	}
	return s.Store.Acquire(ctx, req)
}

func TestARiskIsLoggedForEachNodeAtOnceAndThenEveryFiveMinutes(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		f := newFixture(t)
		store := &riskyStore{Store: f.server.Store()}
		locker, err := assemble.Locker(store, distlock.Config{Trace: f.hooks})
		require.NoError(t, err)
		linesAfter := func(d time.Duration) int {
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
				require.NoError(t, locker.Do(t.Context(), "job", func(context.Context) error { return nil }))
			}
			return len(f.lines())
		}
		require.Zero(t, linesAfter(time.Minute))
		store.isAtRisk.Store(true)
		require.Equal(t, 2, linesAfter(time.Second))
		require.Equal(t, line{Level: "WARN", Msg: "distlock: locks are at risk", Server: "a", Error: "no majority"}, f.lines()[0])
		require.Equal(t, 2, linesAfter(4*time.Minute))
		require.Equal(t, 4, linesAfter(2*time.Minute))
		store.isAtRisk.Store(false)
		require.Equal(t, 4, linesAfter(20*time.Minute))
	})
}
