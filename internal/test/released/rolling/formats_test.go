//go:build integration

package rolling_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// additions has what each format adds to the one before it. A function has a process of that format or a later one
// store the keys. It returns the locks that are held then, and a check of what this version reads after the process has died.
var additions = []func(s *servers, old *worker) (held []string, check func(*testing.T, *distlock.Locker)){
	storeLocks, storeSuccesses, storePermitsAndReaders,
}

func TestWhatEachFormatLeavesInRedisIsRead(t *testing.T) {
	t.Parallel()
	require.NoError(t, buildWorkers())
	for i, commit := range formats {
		for name, start := range deployments {
			t.Run(commit+" on "+name, func(t *testing.T) {
				t.Parallel()
				s := start(t)
				old := s.start(t, commit, often)
				var held []string
				var checks []func(*testing.T, *distlock.Locker)
				for _, store := range additions[:min(i+1, len(additions))] {
					keys, check := store(s, old)
					held, checks = append(held, keys...), append(checks, check)
				}
				old.send("acquire", "lock", time.Minute, time.Hour) // It leaves an entry in the queue.
				s.awaitWaiter("lock")
				old.kill()

				l := s.locker(t)
				entries, err := l.List(t.Context(), "lock")
				require.NoError(t, err)
				var listed []string
				for _, e := range entries {
					listed = append(listed, e.Key)
				}
				require.ElementsMatch(t, held, listed)
				for _, check := range checks {
					check(t, l)
				}
			})
		}
	}
	t.Run(format4+" with a failover guard", testStoredMarker)
	t.Run(format5+" on a promoted master", testStoredPromotion)
}

// storeLocks leaves a lock, a fencing counter and a tombstone.
func storeLocks(s *servers, old *worker) ([]string, func(*testing.T, *distlock.Locker)) {
	held := old.acquire("lock", time.Hour, 0)
	s.awaitKey("lock")

	// The counter is far ahead of the clocks, so only a version that reads it can continue it.
	s.do("SET", "{lock-freed}:fence", time.Now().Add(time.Hour).UnixMicro(), "PX", time.Hour.Milliseconds())
	freed := old.acquire("lock-freed", time.Hour, 0)
	s.awaitKey("lock-freed")
	s.do("DEL", "lock-freed")
	old.requireAnswer("lost", "release", "lock-freed")
	s.awaitKey("{lock-freed}:dead:" + freed.token)

	return []string{"lock"}, func(t *testing.T, l *distlock.Locker) {
		status := inspect(t, l, "lock")
		require.Equal(t, held, lease{status.FencingToken, status.Token})
		_, err := l.TryAcquire(t.Context(), "lock")
		require.ErrorIs(t, err, distlock.ErrHeld)
		resumed, err := l.Resume(t.Context(), distlock.Info{Key: "lock", Token: held.token, FencingToken: held.fence})
		require.NoError(t, err)
		require.NoError(t, resumed.Release(t.Context()))

		for key, last := range map[string]lease{"lock": held, "lock-freed": freed} {
			next, err := l.WaitForLock(t.Context(), key, testTimeout)
			require.NoError(t, err)
			require.Greater(t, next.FencingToken(), last.fence)
		}
	}
}

// storeSuccesses leaves a success whose period goes on, and one of which only the record tells.
func storeSuccesses(s *servers, old *worker) ([]string, func(*testing.T, *distlock.Locker)) {
	began := time.Now()
	for key, period := range map[string]time.Duration{"lock-hourly": time.Hour, "lock-brief": time.Millisecond} {
		old.requireAnswer("running", "once", key, period)
		s.awaitKey(key)
		old.requireAnswer("ok", "succeed")
		s.awaitKey("{" + key + "}:success")
	}
	s.await(func(n *redistest.Server) bool { return n.Do("EXISTS", "lock-brief") == int64(0) })

	return []string{"lock-hourly"}, func(t *testing.T, l *distlock.Locker) {
		status := inspect(t, l, "lock-hourly")
		require.True(t, status.Completed)
		require.Equal(t, "worker", status.Owner)
		ran, err := l.Once(t.Context(), "lock-hourly", time.Hour, func(context.Context) error { return nil })
		require.NoError(t, err)
		require.False(t, ran)

		age := inspect(t, l, "lock-brief").SinceSuccess
		require.Positive(t, age)
		require.LessOrEqual(t, age, time.Since(began))
	}
}

// storePermitsAndReaders leaves both permits of a semaphore, and a reader.
func storePermitsAndReaders(s *servers, old *worker) ([]string, func(*testing.T, *distlock.Locker)) {
	for _, key := range []string{"lock-pool", "{lock-pool}:distlock:permit:1"} {
		old.acquire("lock-pool", time.Hour, 0, "permits=2")
		s.awaitKey(key)
	}
	old.acquire("lock-read", time.Hour, 0, "shared")
	s.awaitKey("lock-read")

	return []string{"lock-pool", "lock-read"}, func(t *testing.T, l *distlock.Locker) {
		_, err := l.TryAcquire(t.Context(), "lock-pool", distlock.WithPermits(2))
		require.ErrorIs(t, err, distlock.ErrHeld)
		third, err := l.TryAcquire(t.Context(), "lock-pool", distlock.WithPermits(3))
		require.NoError(t, err)
		require.Equal(t, 2, third.Permit())

		_, err = l.TryAcquire(t.Context(), "lock-read")
		require.ErrorIs(t, err, distlock.ErrHeld)
		mustRead(t, l, "lock-read")
		s.await(func(n *redistest.Server) bool { return n.Do("ZCARD", "lock-read") == int64(2) })
		require.Equal(t, 2, inspect(t, l, "lock-read").Readers)
	}
}

// testStoredMarker tests what format 4 adds, which needs a master with a replica.
func testStoredMarker(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t)
	redistest.Start(t).Follow(master)
	s := &servers{nodes: []*redistest.Server{master}}
	old := s.start(t, format4, often, "-failover-guard=1h")
	require.Contains(t, old.ask("acquire", "job", time.Minute, 0), "locks resume in")
	old.kill()
	written := master.Do("GET", marker)

	// This process has a much shorter guard, so it can only know of the hour from the marker.
	answer := s.start(t, current, often, "-failover-guard=1m").ask("acquire", "job", time.Minute, 0)
	require.Regexp(t, `locks resume in (1h|5\dm)`, answer)
	require.Equal(t, written, master.Do("GET", marker))
}

func inspect(t *testing.T, l *distlock.Locker, key string) distlock.Status {
	t.Helper()
	status, err := l.Inspect(t.Context(), key)
	require.NoError(t, err)
	return status
}
