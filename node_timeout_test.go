package distlock_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

func TestALongerTimeoutLeadsWithoutChangingTheOrderOfTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, longBackoff)
		store.setVerdict("acquire", distlock.Unanswered)
		var mu sync.Mutex
		var served []int
		var all sync.WaitGroup
		for i := range 5 {
			ttl := 100 * time.Millisecond
			if i == 4 {
				ttl = time.Minute
			}
			all.Go(func() {
				h, err := l.Acquire(background, "k", distlock.WithTTL(ttl))
				require.NoError(t, err)
				mu.Lock()
				served = append(served, i)
				mu.Unlock()
				require.NoError(t, h.Release(background))
			})
			synctest.Wait()
		}
		time.Sleep(60 * time.Millisecond) // the first attempt has failed, and the last caller leads
		require.Len(t, store.requests("acquire"), 2)
		store.setVerdict("acquire", distlock.Agreed)
		all.Wait()
		require.Equal(t, []int{4, 0, 1, 2, 3}, served)
	})
}

func TestACallerBehindAShortTTLInBackoffLeadsAtOnce(t *testing.T) {
	for name, retries := range map[string]int{"counted": 3, "uncounted": distlock.RetryForever} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				inLongBackoff := make(chan struct{})
				signal := sync.OnceFunc(func() { close(inLongBackoff) })
				trace := &distlock.Trace{Waiting: func(e distlock.Event) {
					if e.Delay > time.Minute {
						signal()
					}
				}}
				l, store := newLocker(t, distlock.Config{MaxRetries: retries, MaxRetryDelay: time.Hour, Trace: trace})
				store.setDelay("acquire", 110*time.Millisecond)
				store.setDelay("handover", 110*time.Millisecond)
				ctx, cancel := context.WithCancel(background)
				var shortTTL sync.WaitGroup
				shortTTL.Go(func() {
					_, err := l.WaitForLock(ctx, "k", time.Hour, distlock.WithTTL(100*time.Millisecond))
					require.ErrorIs(t, err, context.Canceled)
				})
				<-inLongBackoff
				synctest.Wait()
				called := time.Now()
				h, err := l.Acquire(background, "k")
				require.NoError(t, err)
				require.Equal(t, 110*time.Millisecond, time.Since(called))
				cancel()
				shortTTL.Wait()
				require.NoError(t, h.Release(background))
			})
		})
	}
}

// The nodes take 110 ms to answer. That is too long for a lease of 100 ms, but not for the other waiters.
func TestAShortTTLDoesNotBlockTheWaitersBehind(t *testing.T) {
	for name, retries := range map[string]int{"counted": 3, "uncounted": distlock.RetryForever} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, store := newLocker(t, distlock.Config{MaxRetries: retries})
				store.setDelay("acquire", 110*time.Millisecond)
				store.setDelay("handover", 110*time.Millisecond)
				var shortTTL sync.WaitGroup
				shortTTL.Go(func() {
					_, err := l.WaitForLock(background, "k", 10*time.Second, distlock.WithTTL(100*time.Millisecond))
					require.ErrorIs(t, err, distlock.ErrUnavailable)
				})
				time.Sleep(time.Millisecond)
				for range 5 {
					called := time.Now()
					h, err := l.Acquire(background, "k")
					require.NoError(t, err)
					require.Less(t, time.Since(called), time.Second)
					require.NoError(t, h.Release(background))
				}
				shortTTL.Wait()
			})
		})
	}
}
