package quorum_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// requireTurns requires that other gets a lock for which goroutines of busy compete without pauses.
func requireTurns(t *testing.T, other, busy *distlock.Locker, goroutines int) {
	ctx, cancel := context.WithCancel(t.Context())
	var work sync.WaitGroup
	for range goroutines {
		work.Go(func() {
			for ctx.Err() == nil {
				if h, err := busy.WaitForLock(ctx, "k", time.Minute); err == nil {
					time.Sleep(20 * time.Millisecond)
					_ = h.Release(t.Context())
				}
			}
		})
	}
	for range 3 {
		h, err := other.WaitForLock(ctx, "k", 30*time.Second)
		require.NoError(t, err)
		require.NoError(t, h.Release(ctx))
	}
	cancel()
	work.Wait()
	require.NoError(t, busy.Close())
	require.NoError(t, other.Close())
}

// All waiters on a Ring poll.
func TestABusyProcessOnARingLetsOthersLock(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		addrs := map[string]string{"one": redistest.Start(t).Addr()}
		open := func() *distlock.Locker {
			ring := redistest.NewRing(&redis.RingOptions{Addrs: addrs})
			t.Cleanup(func() { require.NoError(t, ring.Close()) })
			l := newLocker(t, []redis.UniversalClient{ring}, distlock.Config{MaxRetryDelay: 100 * time.Millisecond, NodeTimeout: 5 * time.Second})
			return l
		}
		requireTurns(t, open(), open(), 4)
	})
}

// When the notification reaches the distant process, the near one may have acquired the lock again.
func TestADistantProcessGetsTheLock(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		proxy := redistest.NewProxy(t, server.Addr())
		proxy.Delay(5 * time.Millisecond)
		near := newLocker(t, []redis.UniversalClient{server.Client()}, distlock.Config{NodeTimeout: 5 * time.Second})
		far := newLocker(t, []redis.UniversalClient{proxy.Client()}, distlock.Config{NodeTimeout: 5 * time.Second})
		requireTurns(t, far, near, 1)
	})
}

// While a node abstains, the lock is free, but no attempt can succeed.
func TestAttemptsAreNotUsedUpWhileANodeAbstains(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		l := newLocker(t, []redis.UniversalClient{redistest.Start(t).Client()}, distlock.Config{
			TTL: 2 * time.Second, RestartGuard: 3 * time.Second, NodeTimeout: 900 * time.Millisecond, MaxRetries: 9,
		})
		h, err := l.Acquire(t.Context(), "k")
		require.NoError(t, err)
		require.NoError(t, h.Release(t.Context()))
		require.NoError(t, l.Close())
	})
}
