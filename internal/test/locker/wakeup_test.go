package locker_test

import (
	"context"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/test/tier"
)

// hookedStore is a fakeStore that calls during at the end of each Acquire.
type hookedStore struct {
	*fakeStore
	during func()
}

func (s *hookedStore) Acquire(ctx context.Context, req backend.AcquireRequest) backend.AcquireResult {
	res := s.fakeStore.Acquire(ctx, req)
	if s.during != nil {
		s.during()
	}
	return res
}

func TestAHeadThatLeavesDuringItsAttemptWakesTheNext(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		store := &hookedStore{fakeStore: newFakeStore()}
		l, err := assemble.Locker(store, longBackoff)
		require.NoError(t, err)
		store.lockAsOther("k", time.Hour)
		ctx, cancel := context.WithCancel(background)
		c := newWaiters(t, l)
		c.join(ctx, 1, 0)
		c.join(background, 2, 0)
		time.Sleep(15 * time.Second)
		synctest.Wait()
		store.deleteKey("k")
		store.during = cancel
		freed := time.Now()
		require.True(t, store.notifyRelease())
		synctest.Wait()
		store.during = nil
		c.done.Wait()
		require.ErrorIs(t, c.errs[1], context.Canceled)
		require.Less(t, time.Since(freed), soon)
	})
}

func TestACancelledFirstAttemptWakesTheCallersBehindIt(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		store := &hookedStore{fakeStore: newFakeStore()}
		l, err := assemble.Locker(store, longBackoff)
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(background)
		c := newWaiters(t, l)
		store.during = func() {
			store.during = nil
			c.join(background, 2, 0)
			time.Sleep(time.Millisecond) // 2 is behind it
			cancel()
		}
		_, err = l.Acquire(ctx, "k")
		require.ErrorIs(t, err, context.Canceled)
		released := time.Now()
		c.done.Wait()
		require.Less(t, time.Since(released), soon)
	})
}

func TestAReleaseDuringAnAttemptIsNotMissed(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		store := &hookedStore{fakeStore: newFakeStore()}
		l, err := assemble.Locker(store, longBackoff)
		require.NoError(t, err)
		h := acquire(t, l)
		store.during = func() { // the next attempt was refused, and has not returned
			store.during = nil
			require.NoError(t, h.Release(background))
		}
		freed := time.Now()
		next, err := l.Acquire(background, "k")
		require.NoError(t, err)
		require.Less(t, time.Since(freed), soon)
		require.NoError(t, next.Release(background))
	})
}

func TestATryThatReleasesItsGrantWakesTheHead(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		store := &hookedStore{fakeStore: newFakeStore()}
		l, err := assemble.Locker(store, longBackoff)
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(background)
		c := newWaiters(t, l)
		store.during = func() {
			store.during = nil
			c.join(background, 1, 0) // it is refused
			time.Sleep(time.Millisecond)
			cancel()
		}
		_, err = l.TryAcquire(ctx, "k", distlock.WithTTL(time.Hour))
		require.ErrorIs(t, err, context.Canceled)
		released := time.Now()
		c.done.Wait()
		require.Equal(t, []int{1}, c.served)
		require.Less(t, time.Since(released), soon)
	})
}

// The next head must subscribe again, because the nodes notify each subscription once.
func TestTheNextHeadSubscribesWhenTheAttemptsAreUsedUp(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		cfg := longBackoff
		cfg.MaxRetries = 1
		l, store := newLocker(t, cfg)
		store.lockAsOther("k", time.Hour)
		first, second := make(chan error, 1), make(chan error, 1)
		go func() { _, err := l.Acquire(background, "k"); first <- err }()
		synctest.Wait()
		go func() { _, err := l.WaitForLock(background, "k", time.Hour); second <- err }()
		require.ErrorIs(t, <-first, distlock.ErrHeld)
		synctest.Wait()
		store.deleteKey("k")
		freed := time.Now()
		require.True(t, store.notifyRelease())
		require.NoError(t, <-second)
		require.Less(t, time.Since(freed), soon)
	})
}

func TestTheNextHeadTakesOverTheSubscription(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		store := newFakeStore()
		l, err := assemble.Locker(store, longBackoff)
		require.NoError(t, err)
		store.lockAsOther("k", time.Hour)
		ctx, cancel := context.WithCancel(background)
		c := newWaiters(t, l)
		c.join(ctx, 1, 0)
		c.join(background, 2, 0)
		time.Sleep(time.Second) // 1 has been refused, and has subscribed
		cancel()
		synctest.Wait()
		require.ErrorIs(t, c.errs[1], context.Canceled)
		store.deleteKey("k")
		freed := time.Now()
		require.True(t, store.notifyRelease())
		c.done.Wait()
		require.Less(t, time.Since(freed), soon)
		require.False(t, store.notifyRelease(), "the subscription has ended")
	})
}

// releasesInAwait is a Store whose first Await releases the lock before it subscribes.
type releasesInAwait struct {
	*fakeStore
	release func()
}

func (s *releasesInAwait) Await(req backend.AwaitRequest) (stop func()) {
	if release := s.release; release != nil {
		s.release = nil
		release()
	}
	return s.fakeStore.Await(req)
}

func TestAReleaseDuringASubscriptionIsNotMissed(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		store := &releasesInAwait{fakeStore: newFakeStore()}
		l, err := assemble.Locker(store, longBackoff)
		require.NoError(t, err)
		h := acquire(t, l)
		store.release = func() { require.NoError(t, h.Release(background)) }
		start := time.Now()
		next := acquire(t, l)
		require.Less(t, time.Since(start), soon)
		require.NoError(t, next.Release(background))
	})
}

// wakeSpuriously starts 20 waiters. For a minute the nodes notify them that the lock is free, but
// do not answer their attempts.
func wakeSpuriously(t *testing.T, f func(store *fakeStore, c *waiters)) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, longBackoff)
		store.setVerdict("acquire", backend.Unanswered)
		c := newWaiters(t, l)
		for i := range 20 {
			c.join(background, i, time.Millisecond)
		}
		for range 60_000 {
			time.Sleep(time.Millisecond)
			synctest.Wait()
			store.notify(false)
		}
		require.Less(t, len(store.requests("acquire")), 60)
		store.setVerdict("acquire", backend.Agreed)
		f(store, c)
	})
}

func TestAReleaseEndsTheBackoffAfterSpuriousWakeUps(t *testing.T) {
	wakeSpuriously(t, func(store *fakeStore, c *waiters) {
		released := time.Now()
		require.True(t, store.notifyRelease())
		c.done.Wait()
		require.Less(t, time.Since(released), soon)
	})
}

func TestSpuriousWakeUpsDoNotDelayTheWaitersBehind(t *testing.T) {
	wakeSpuriously(t, func(store *fakeStore, c *waiters) {
		for len(store.requests("release")) == 0 {
			time.Sleep(time.Millisecond)
		}
		first := time.Now()
		c.done.Wait()
		require.Less(t, time.Since(first), soon)
	})
}

func TestANodeThatReportsAFreeLockEndsTheBackoff(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, longBackoff)
		store.lockAsOther("k", time.Hour)
		c := newWaiters(t, l)
		c.join(background, 1, 0)
		store.deleteKey("k") // without a release
		freed := time.Now()
		require.True(t, store.notify(false))
		c.done.Wait()
		require.Less(t, time.Since(freed), soon)
	})
}

func TestANewCallerEndsTheLongBackoffOfTheHead(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{MaxRetries: distlock.RetryForever, MaxRetryDelay: time.Hour, NoWakeups: true})
		store.lockAsOther("k", 24*time.Hour)
		c := newWaiters(t, l)
		c.join(background, 1, 0)
		time.Sleep(2 * time.Hour)
		store.deleteKey("k")
		joined := time.Now()
		c.join(background, 2, 0)
		c.done.Wait()
		require.Equal(t, []int{1, 2}, c.served)
		require.Less(t, time.Since(joined), soon)
	})
}

// TestAWaiterThatJoinsDuringAReleaseGetsTheLock makes many releases and failed first attempts
// at the same time. Virtual time advances only if all callers sleep, so any wait is a missed release.
func TestAWaiterThatJoinsDuringAReleaseGetsTheLock(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		began := time.Now()
		l, _ := newLocker(t, distlock.Config{MaxRetries: distlock.RetryForever})
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				for range 2000 {
					h, err := l.Acquire(background, "k")
					if err == nil {
						runtime.Gosched() // lets others join, also on one processor
						err = h.Release(background)
					}
					if err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
		all.Wait()
		require.Zero(t, time.Since(began), "a waiter slept while the lock was free")
		requireNoQueue(t, l)
	})
}

func TestANotificationEndsTheBackoff(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{MaxRetries: distlock.RetryForever, RetryDelay: time.Hour, MaxRetryDelay: time.Hour})
		store.lockAsOther("k", 24*time.Hour)
		c := newWaiters(t, l)
		c.join(background, 0, 0)
		c.join(background, 1, 0)
		store.deleteKey("k")
		start := time.Now()
		time.Sleep(time.Minute)
		require.True(t, store.notifyRelease())
		c.done.Wait()
		require.Equal(t, []int{0, 1}, c.served)
		require.Equal(t, time.Minute, time.Since(start))
		require.False(t, store.notifyRelease(), "the subscription has ended")
	})
}

func TestNoWakeupsDisablesNotifications(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{MaxRetries: 2, NoWakeups: true})
		h := acquire(t, l)
		_, err := l.Acquire(background, "k")
		require.ErrorIs(t, err, distlock.ErrHeld)
		require.NoError(t, h.Release(background))
		require.Empty(t, store.requests("await"))
		require.False(t, sent[backend.ReleaseRequest](store)[0].Wake)
	})
}
