package locker_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/test/tier"
)

// processes returns n Lockers that share their locks, each of whose requests takes a millisecond.
func processes(t *testing.T, n int, cfg distlock.Config) (lockers []*distlock.Locker) {
	t.Helper()
	server := newFakeStore().server
	for range n {
		store := newFakeStore()
		store.server, store.store = server, server.Store()
		for _, op := range []string{"acquire", "release", "handover", "survey", "announce"} {
			store.setDelay(op, time.Millisecond)
		}
		l, err := assemble.Locker(notifyingStore{store}, cfg)
		require.NoError(t, err)
		lockers = append(lockers, l)
	}
	return lockers
}

// A notifyingStore is a fakeStore that gets the notifications of its server.
type notifyingStore struct{ *fakeStore }

func (s notifyingStore) Await(req backend.AwaitRequest) (stop func()) {
	return s.store.Await(req)
}

func TestTheRequestsForAPermitDoNotGrowWithTheirNumber(t *testing.T) {
	for _, n := range []int{10, 1000} {
		l, store := newLocker(t, distlock.Config{})
		for permit := range n - 1 {
			require.Equal(t, permit, acquire(t, l, distlock.WithPermits(n)).Permit())
		}
		require.Len(t, store.calls, n-1)

		other, err := assemble.Locker(store, distlock.Config{})
		require.NoError(t, err)
		require.Equal(t, n-1, acquire(t, other, distlock.WithPermits(n)).Permit())
		require.LessOrEqual(t, len(store.calls), n-1+4, "two guesses, a survey, and the free permit")

		_, err = l.TryAcquire(background, "k", distlock.WithPermits(n))
		require.ErrorIs(t, err, distlock.ErrHeld)
		require.ErrorContains(t, err, "permits is free")
	}
}

func TestFewCallsReadAllPermitsOfAnEmptySemaphore(t *testing.T) {
	const permits, holders, calls = 1000, 8, 1000
	for _, workers := range []int{1, 20} {
		l, store := newLocker(t, forever)
		other, err := store.server.Locker(forever)
		require.NoError(t, err)
		for range holders {
			acquire(t, other, distlock.WithPermits(permits), distlock.WithTTL(time.Hour))
		}
		var all sync.WaitGroup
		for range workers {
			all.Go(func() {
				for range calls / workers {
					assert.NoError(t, l.Do(background, "k", succeed, distlock.WithPermits(permits)))
				}
			})
		}
		all.Wait()
		// A random guess meets a holder in 8 of 1,000 calls, or in 28 at most with 20 workers.
		require.Less(t, len(store.requests("survey")), calls/10)
	}
}

func TestBusyWorkersKeepThePermitsInUse(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		const permits, work, rounds = 50, 200 * time.Millisecond, 20
		lockers, end := processes(t, 5, forever), time.Now().Add(rounds*work)
		var done atomic.Int64
		var workers sync.WaitGroup
		for i := range 150 {
			workers.Go(func() {
				for time.Now().Before(end) {
					assert.NoError(t, lockers[i%5].Do(background, "k", func(context.Context) error {
						if time.Sleep(work); !time.Now().After(end) {
							done.Add(1)
						}
						return nil
					}, distlock.WithPermits(permits)))
				}
			})
		}
		workers.Wait()
		require.GreaterOrEqual(t, done.Load(), int64(permits*rounds*85/100))
		require.LessOrEqual(t, done.Load(), int64(permits*rounds))
	})
}

func TestAWaiterGetsThePermitOfADeadHolder(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, _ := newLocker(t, longBackoff)
		acquire(t, l, distlock.WithPermits(2))
		acquire(t, l, distlock.WithPermits(2), distlock.WithTTL(time.Second))
		start := time.Now()
		require.Equal(t, 1, acquire(t, l, distlock.WithPermits(2)).Permit())
		require.Less(t, time.Since(start), time.Second+soon)
	})
}

func TestAPlainWaiterIsNotHandedAnotherPermit(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, _ := newLocker(t, longBackoff)
		zero, one := acquire(t, l, distlock.WithPermits(2)), acquire(t, l, distlock.WithPermits(2))
		got := make(chan *distlock.Handle, 1)
		go func() { got <- acquire(t, l) }()
		synctest.Wait()
		require.NoError(t, one.Release(background))
		synctest.Wait()
		require.Empty(t, got)
		require.NoError(t, zero.Release(background))
		require.Zero(t, (<-got).Permit())
	})
}

func TestUnansweredNodesAreNoHeldPermits(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		store.lockAsOther("k", time.Hour)
		store.setVerdict("survey", backend.Unanswered)
		_, err := l.Acquire(background, "k", distlock.WithPermits(2))
		require.ErrorIs(t, err, distlock.ErrUnavailable)
		require.NotErrorIs(t, err, distlock.ErrHeld)
	})
}

func TestNestedCallsWithPermits(t *testing.T) {
	l, store := newLocker(t, forever)
	two := distlock.WithPermits(2)
	both := under(under(background, t, l, "k", two), t, l, "k", two)
	require.ErrorContains(t, l.Do(both, "k", succeed, two), byCaller)
	requests := len(store.calls)
	require.NoError(t, l.Do(both, "k", func(ctx context.Context) error {
		require.Zero(t, distlock.FromContext(ctx).Permit(), "only permit 0 admits a plain call")
		return nil
	}, distlock.WithReentry()))
	require.Len(t, store.calls, requests)

	require.ErrorIs(t, second(distlock.FromContext(both).Detach()), errors.ErrUnsupported)
	require.NoError(t, both.Err())
}

func TestACallerBeyondThePermitsIsNotToldThatSilentNodesHoldThem(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		store.setDelay("acquire", time.Hour)
		var callers sync.WaitGroup
		for _, wait := range []time.Duration{time.Minute, time.Minute, time.Second} {
			callers.Go(func() {
				_, err := l.WaitForLock(background, "k", wait, distlock.WithPermits(2))
				assert.ErrorIs(t, err, context.DeadlineExceeded)
				assert.NotErrorIs(t, err, distlock.ErrHeld)
			})
			synctest.Wait()
		}
		callers.Wait()
	})
}

func TestAHookThatPanicsLeavesNoPermitClaimed(t *testing.T) {
	var once sync.Once
	l, store := newLocker(t, distlock.Config{Trace: &distlock.Trace{
		Vote: func(distlock.Event) { once.Do(func() { panic(errWork) }) },
	}})
	store.setVerdict("acquire", backend.Denied)
	require.Panics(t, func() { _, _ = l.TryAcquire(background, "k", distlock.WithPermits(2)) })
	store.setVerdict("acquire", backend.Agreed)
	require.Zero(t, acquire(t, l, distlock.WithPermits(2)).Permit())
}
