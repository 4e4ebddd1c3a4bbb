//go:build integration

package situations_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// evictAll lets each server evict all keys that expire. The servers keep their policy, and have room again.
func evictAll(servers []*redistest.Server) {
	for _, s := range servers {
		s.Do("SET", "page", "of a cache", "EX", 3600)
		s.Do("CONFIG", "SET", "maxmemory-policy", "volatile-lru")
		s.Do("CONFIG", "SET", "maxmemory", 1)
		s.Await(func() bool { return !strings.Contains(s.Do("INFO", "keyspace").(string), "db0") })
	}
	for _, s := range servers { // Only now, or a renewal would repair one node while the next still has the key.
		s.Do("CONFIG", "SET", "maxmemory", "1gb")
	}
}

// countEvictions returns hooks that count the warnings about evictions.
func countEvictions(count *atomic.Int32) *distlock.Trace {
	return &distlock.Trace{Warning: func(e distlock.Event) {
		if strings.Contains(e.Err.Error(), "evicted keys under the maxmemory-policy volatile-lru") {
			count.Add(1)
		}
	}}
}

func TestTheErrorOfALostLeaseNamesAnEviction(t *testing.T) {
	t.Parallel()
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		for _, noRecovery := range []bool{false, true} {
			var warnings atomic.Int32
			cfg := distlock.Config{NodeTimeout: testTimeout, NoRecovery: noRecovery, Trace: countEvictions(&warnings)}
			l := newLocker(t, cfg, redistest.Clients(servers)...)
			lose := func(context.Context) error { evictAll(servers); return nil }
			await := func(ctx context.Context) error { evictAll(servers); <-ctx.Done(); return nil }
			often := distlock.WithRenewEvery(50 * time.Millisecond)
			for name, err := range map[string]error{
				"a release":            l.Do(background, "a", lose),
				"a renewal":            l.Do(background, "b", await, often),
				"a reader's release":   l.Do(background, "c", lose, distlock.WithShared()),
				"a reader's renewal":   l.Do(background, "d", await, often, distlock.WithShared()),
				"the record of a job":  second(l.Once(background, "e", time.Hour, lose)),
				"the renewal of a job": second(l.Once(background, "f", time.Hour, await, often)),
			} {
				require.ErrorIs(t, err, distlock.ErrLost, name)
				require.ErrorContains(t, err, "Redis evicts keys, and may have evicted this one", name)
			}
			require.Positive(t, warnings.Load())
			require.LessOrEqual(t, int(warnings.Load()), len(servers), "once for each server")
		}
	})
}

func TestAHealthyLockFindsEvictionsWithoutAFurtherRequest(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	evictAll([]*redistest.Server{s})
	var warnings, votes atomic.Int32
	trace := countEvictions(&warnings)
	trace.Vote = func(e distlock.Event) {
		if e.Vote.Outcome == distlock.Granted {
			votes.Add(1)
		}
	}
	l := newLocker(t, distlock.Config{NodeTimeout: testTimeout, Trace: trace}, s.Client())
	for range 10 {
		require.NoError(t, lockOnce(l, "k"))
	}
	require.EqualValues(t, 1, warnings.Load())
	require.EqualValues(t, 20, votes.Load())
}

func TestAnAttemptThatIsRefusedFindsEvictions(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	evictAll([]*redistest.Server{s})
	s.Do("SET", "k", "of another library", "EX", 3600)
	var warnings atomic.Int32
	l := newLocker(t, distlock.Config{NodeTimeout: testTimeout, Trace: countEvictions(&warnings)}, s.Client())
	require.ErrorIs(t, lockOnce(l, "k"), distlock.ErrHeld)
	require.EqualValues(t, 1, warnings.Load())
}

func TestNoEvictionIsNamedUnlessTheServerHasEvictedAndMayAgain(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*redistest.Server){
		"only a policy": func(s *redistest.Server) {
			s.Do("CONFIG", "SET", "maxmemory-policy", "volatile-lru")
			s.Do("CONFIG", "SET", "maxmemory", "1gb")
		},
		"a corrected policy": func(s *redistest.Server) {
			evictAll([]*redistest.Server{s})
			s.Do("CONFIG", "SET", "maxmemory-policy", "noeviction")
		},
		"no limit any more": func(s *redistest.Server) {
			evictAll([]*redistest.Server{s})
			s.Do("CONFIG", "SET", "maxmemory", 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := redistest.Start(t)
			prepare(s)
			trace := &distlock.Trace{Warning: func(e distlock.Event) { t.Error(e.Err) }}
			l := newLocker(t, distlock.Config{NodeTimeout: testTimeout, Trace: trace}, s.Client())
			err := l.Do(background, "k", func(context.Context) error { return s.Try("DEL", "k") })
			require.ErrorIs(t, err, distlock.ErrLost)
			require.NotContains(t, err.Error(), "evict")
		})
	}
}
