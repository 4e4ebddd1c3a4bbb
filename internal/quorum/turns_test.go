package quorum_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/single"
)

func TestThousandsOfConcurrentCallsSucceed(t *testing.T) {
	l, err := single.New(redistest.Start(t).Client(), distlock.Config{TTL: time.Minute, NodeTimeout: 25 * time.Second})
	require.NoError(t, err)
	var all sync.WaitGroup
	var failed atomic.Int32
	start := make(chan struct{})
	for i := range 6000 {
		all.Go(func() {
			<-start
			h, err := l.TryAcquire(t.Context(), fmt.Sprint(i))
			if err == nil {
				err = h.Release(t.Context())
			}
			if err != nil {
				failed.Add(1)
			}
		})
	}
	close(start)
	all.Wait()
	require.Zero(t, failed.Load())
	require.NoError(t, l.Close())
}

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
	t.Parallel()
	addrs := map[string]string{"one": redistest.Start(t).Addr()}
	open := func() *distlock.Locker {
		ring := redis.NewRing(&redis.RingOptions{Addrs: addrs})
		t.Cleanup(func() { require.NoError(t, ring.Close()) })
		l, err := single.New(ring, distlock.Config{MaxRetryDelay: 100 * time.Millisecond, NodeTimeout: 5 * time.Second})
		require.NoError(t, err)
		return l
	}
	requireTurns(t, open(), open(), 4)
}

// When the notification reaches the distant process, the near one may have acquired the lock again.
func TestADistantProcessGetsTheLock(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	proxy := redistest.NewProxy(t, server.Addr())
	proxy.Delay(5 * time.Millisecond)
	near, err := single.New(server.Client(), distlock.Config{NodeTimeout: 5 * time.Second})
	require.NoError(t, err)
	far, err := single.New(proxy.Client(), distlock.Config{NodeTimeout: 5 * time.Second})
	require.NoError(t, err)
	requireTurns(t, far, near, 1)
}

// While a node abstains, the lock is free, but no attempt can succeed.
func TestAttemptsAreNotUsedUpWhileANodeAbstains(t *testing.T) {
	t.Parallel()
	l, err := single.New(redistest.Start(t).Client(), distlock.Config{
		TTL: 2 * time.Second, RestartGuard: 3 * time.Second, NodeTimeout: 900 * time.Millisecond, MaxRetries: 9,
	})
	require.NoError(t, err)
	h, err := l.Acquire(t.Context(), "k")
	require.NoError(t, err)
	require.NoError(t, h.Release(t.Context()))
	require.NoError(t, l.Close())
}
