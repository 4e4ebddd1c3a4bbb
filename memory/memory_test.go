package memory_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/tier"
	"github.com/lilith/distlock/memory"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var background = context.Background()

func open(t *testing.T, s *memory.Server, cfg distlock.Config) *distlock.Locker {
	t.Helper()
	l, err := s.Locker(cfg)
	require.NoError(t, err)
	return l
}

func acquire(t *testing.T, l *distlock.Locker) *distlock.Handle {
	t.Helper()
	h, err := l.Acquire(background, "k")
	require.NoError(t, err)
	return h
}

func TestADownServerAnswersNothing(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memory.Server
		l := open(t, &server, distlock.Config{NodeTimeout: time.Second, MaxRetries: distlock.NoRetries})
		h := acquire(t, l)
		server.SetDown(true)
		start := time.Now()
		require.ErrorIs(t, h.Extend(background, time.Hour), distlock.ErrUnavailable)
		_, err := l.Acquire(background, "other")
		require.ErrorIs(t, err, distlock.ErrUnavailable)
		require.ErrorContains(t, err, "memory: unreachable after 1s: the server is down")
		require.ErrorIs(t, h.Release(background), distlock.ErrUnavailable)
		_, err = l.Check(background)
		require.ErrorIs(t, err, distlock.ErrUnavailable)
		require.Equal(t, 4*time.Second, time.Since(start), "each waits for the NodeTimeout")

		server.SetDown(false)
		synctest.Wait()
		locked, err := l.IsLocked(background, "k")
		require.NoError(t, err)
		require.True(t, locked, "the release was not carried out")
		locked, err = l.IsLocked(background, "other")
		require.NoError(t, err)
		require.False(t, locked, "the acquisition was not carried out")
		time.Sleep(26 * time.Second)
		locked, err = l.IsLocked(background, "k")
		require.NoError(t, err)
		require.False(t, locked, "the extension was not carried out")
	})
}

func TestTheContextEndsTheWaitForADownServer(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memory.Server
		l := open(t, &server, distlock.Config{NodeTimeout: time.Second})
		server.SetDown(true)
		ctx, cancel := context.WithCancelCause(background)
		enough := errors.New("enough")
		time.AfterFunc(10*time.Millisecond, func() { cancel(enough) })
		start := time.Now()
		_, err := l.Inspect(ctx, "k")
		require.ErrorIs(t, err, enough)
		require.Equal(t, 10*time.Millisecond, time.Since(start))
	})
}

func TestALockerWaitsForTheEndOfAnOutage(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memory.Server
		l := open(t, &server, distlock.Config{MaxRetries: distlock.RetryForever})
		server.SetDown(true)
		time.AfterFunc(time.Hour, func() { server.SetDown(false) })
		start := time.Now()
		require.NoError(t, acquire(t, l).Release(background))
		require.InDelta(t, time.Hour, time.Since(start), float64(3*time.Second))
	})
}

func TestADeletedLeaseIsLost(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memory.Server
		l := open(t, &server, distlock.Config{KeyPrefix: "app:"})
		h := acquire(t, l)
		server.Delete("k")
		require.NoError(t, h.Extend(background, 0), "another key")
		server.Delete("app:k")
		require.ErrorIs(t, h.Extend(background, 0), distlock.ErrLost)
		require.ErrorIs(t, h.Release(background), distlock.ErrLost)
	})
}

// Each Locker has a backoff of hours, so only a notification ends its wait.
func TestLockersAreServedInTheOrderOfWaiting(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memory.Server
		cfg := distlock.Config{MaxRetries: distlock.RetryForever, RetryDelay: 9 * time.Hour, MaxRetryDelay: 9 * time.Hour, TTL: 99 * time.Hour}
		h := acquire(t, open(t, &server, cfg))
		var order []int
		var all sync.WaitGroup
		for i := range 20 {
			l := open(t, &server, cfg)
			all.Go(func() {
				next, err := l.Acquire(background, "k")
				if err != nil {
					t.Error(err)
					return
				}
				order = append(order, i) // the lock guards it
				if err := next.Release(background); err != nil {
					t.Error(err)
				}
			})
			synctest.Wait()
		}
		start := time.Now()
		require.NoError(t, h.Release(background))
		all.Wait()
		require.IsIncreasing(t, order)
		require.Len(t, order, 20)
		require.Zero(t, time.Since(start))
	})
}

func TestASoundServerHasNoFindings(t *testing.T) {
	l, err := memory.New(distlock.Config{})
	require.NoError(t, err)
	findings, err := l.Check(t.Context())
	require.NoError(t, err)
	require.Empty(t, findings)
}

func TestAPartitionCutsOffOneLocker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server, unrelated memory.Server
		leader, _ := server.Locker(distlock.Config{})
		standby, _ := server.Locker(distlock.Config{})
		h, err := leader.Acquire(t.Context(), "k", distlock.WithAutoExtend())
		require.NoError(t, err)

		unrelated.SetPartitioned(standby, true)
		server.SetPartitioned(leader, true)
		server.SetDown(true)
		server.SetDown(false) // The end of an outage ends no partition.
		_, err = leader.TryAcquire(t.Context(), "free")
		require.ErrorIs(t, err, distlock.ErrUnavailable)
		next, err := standby.WaitForLock(t.Context(), "k", time.Minute)
		require.NoError(t, err)
		require.ErrorIs(t, h.Err(), distlock.ErrLost)
		require.Greater(t, next.FencingToken(), h.FencingToken())

		server.SetPartitioned(leader, false)
		_, err = leader.TryAcquire(t.Context(), "free")
		require.NoError(t, err)
	})
}

func TestAPartitionedWaiterDelaysNoOtherAndGetsTheLockAfterwards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		holder, _ := server.Locker(distlock.Config{})
		h, err := holder.Acquire(t.Context(), "k")
		require.NoError(t, err)
		wait := func() (*distlock.Locker, chan error) {
			l, _ := server.Locker(distlock.Config{})
			done := make(chan error, 1)
			go func() {
				done <- l.Do(t.Context(), "k", func(context.Context) error { return nil }, distlock.WithWait(time.Minute))
			}()
			time.Sleep(100 * time.Millisecond)
			return l, done
		}
		first, firstDone := wait()
		_, secondDone := wait()

		server.SetPartitioned(first, true)
		released := time.Now()
		require.NoError(t, h.Release(t.Context()))
		require.NoError(t, <-secondDone)
		require.Zero(t, time.Since(released))

		time.Sleep(5 * time.Second)
		require.Empty(t, firstDone)
		server.SetPartitioned(first, false)
		require.NoError(t, <-firstDone)
	})
}
