package locker_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/test/tier"
)

// waiters are callers that wait for "k", and their results.
type waiters struct {
	t    *testing.T
	l    *distlock.Locker
	done sync.WaitGroup

	mu     sync.Mutex
	served []int // those that got the lock, in order
	errs   map[int]error
}

func newWaiters(t *testing.T, l *distlock.Locker) *waiters {
	return &waiters{t: t, l: l, errs: make(map[int]error)}
}

// join starts waiter i. It holds the lock for the given time.
func (c *waiters) join(ctx context.Context, i int, hold time.Duration) {
	c.done.Go(func() {
		h, err := c.l.Acquire(ctx, "k")
		c.mu.Lock()
		if err != nil {
			c.errs[i] = err
		} else {
			c.served = append(c.served, i)
		}
		c.mu.Unlock()
		if err != nil {
			return
		}
		time.Sleep(hold)
		if err := h.Release(background); err != nil {
			c.t.Errorf("waiter %d: %v", i, err)
		}
	})
	synctest.Wait()
}

func TestWaitersOfAProcessAreServedInFIFOOrder(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, forever)
		h := acquire(t, l)
		c := newWaiters(t, l)
		for i := range 6 {
			c.join(background, i, time.Millisecond)
		}
		require.NoError(t, h.Release(background))
		c.done.Wait()
		require.Equal(t, []int{0, 1, 2, 3, 4, 5}, c.served)
		require.Len(t, store.requests("handover"), 6, "one request for each")
		require.Len(t, store.requests("release"), 1)
		require.Empty(t, store.owner("k"))
	})
}

func TestOnlyTheHeadOfAQueueSendsRequests(t *testing.T) {
	attempts := func(waiters int) int {
		n := 0
		tier.Seeded(t, func(t *testing.T) {
			l, store := newLocker(t, forever)
			store.lockAsOther("k", time.Minute)
			ctx, cancel := context.WithTimeout(background, 30*time.Second)
			defer cancel()
			c := newWaiters(t, l)
			for i := range waiters {
				c.join(ctx, i, 0)
			}
			c.done.Wait()
			n = len(store.requests("acquire"))
			require.Len(t, c.errs, waiters)
			for _, err := range c.errs {
				require.ErrorIs(t, err, distlock.ErrHeld)
				require.ErrorIs(t, err, context.DeadlineExceeded)
				var failed *distlock.AcquisitionError
				require.ErrorAs(t, err, &failed)
				require.Greater(t, failed.Attempts, 10, "the attempts of the head count for all")
				require.Len(t, failed.Votes, 1)
			}
		})
		return n
	}
	require.InDelta(t, attempts(1), attempts(1000), 10)
}

func TestANewCallerEndsALongBackoff(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{MaxRetries: distlock.RetryForever, MaxRetryDelay: time.Hour})
		store.lockAsOther("k", 24*time.Hour)
		c := newWaiters(t, l)
		c.join(background, 0, 0)
		time.Sleep(10*time.Hour + time.Minute) // the next attempt is half an hour away, or more
		store.deleteKey("k")
		called := time.Now()
		c.join(background, 1, 0)
		c.done.Wait()
		require.Equal(t, []int{0, 1}, c.served)
		require.LessOrEqual(t, time.Since(called), 100*time.Millisecond)
	})
}

func TestACallerThatTimesOutSoonLearnsThatTheLockIsHeld(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{RetryDelay: time.Second})
		store.setDelay("acquire", time.Millisecond)
		var all sync.WaitGroup
		var won atomic.Int32
		for range 3 {
			all.Go(func() {
				_, err := l.WaitForLock(background, "k", 30*time.Millisecond)
				if err == nil {
					won.Add(1)
					return
				}
				var failed *distlock.AcquisitionError
				if !errors.Is(err, distlock.ErrHeld) || !errors.As(err, &failed) || failed.Attempts == 0 {
					t.Errorf("%v", err)
				}
			})
		}
		all.Wait()
		require.EqualValues(t, 1, won.Load())
	})
}

func TestAWaiterGetsTheLockWhenALeaseOfItsProcessExpires(t *testing.T) {
	for name, retries := range map[string]int{"counted": 9, "forever": distlock.RetryForever} {
		t.Run(name, func(t *testing.T) {
			tier.Seeded(t, func(t *testing.T) {
				l, store := newLocker(t, distlock.Config{
					TTL: 200 * time.Millisecond, MaxRetries: retries, RetryDelay: 10 * time.Second, MaxRetryDelay: 10 * time.Second,
				})
				store.lockAsOther("k", 50*time.Millisecond)
				start := time.Now()
				var all sync.WaitGroup
				for range 4 {
					all.Go(func() {
						h, err := l.Acquire(background, "k") // not released
						if err != nil {
							t.Errorf("%v", err)
							return
						}
						<-h.Done()
					})
				}
				all.Wait()
				require.Less(t, time.Since(start), 900*time.Millisecond)
			})
		})
	}
}

func TestTheNextWaiterTakesOverWhenTheHeadLeaves(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, forever)
		store.lockAsOther("k", 5*time.Second)
		ctx, cancel := context.WithCancelCause(background)
		c := newWaiters(t, l)
		c.join(ctx, 0, 0)
		c.join(background, 1, 0)
		c.join(ctx, 2, 0)
		time.Sleep(time.Second)
		cancel(errors.New("enough"))
		synctest.Wait()
		require.Len(t, c.errs, 2)
		for _, err := range c.errs {
			require.ErrorIs(t, err, distlock.ErrHeld)
			require.ErrorContains(t, err, "enough")
		}
		c.done.Wait()
		require.Equal(t, []int{1}, c.served)
		requireNoQueue(t, l)
	})
}

func TestAPermanentErrorEndsAllWaits(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, forever)
		store.lockAsOther("k", time.Minute)
		c := newWaiters(t, l)
		for i := range 5 {
			c.join(background, i, 0)
		}
		before := len(store.requests("acquire"))
		store.setVerdict("acquire", backend.Rejected)
		start := time.Now()
		c.done.Wait()
		require.Len(t, store.requests("acquire"), before+1, "one answer is enough")
		require.Less(t, time.Since(start), 3*time.Second)
		for _, err := range c.errs {
			require.ErrorIs(t, err, distlock.ErrRejected)
		}
		require.Len(t, c.errs, 5)
		require.Len(t, store.requests("acquire"), before+1)
	})
}

// TestASuccessWhosePeriodIsOverEndsNoWait has a caller that joins while another one has the lock after the period.
func TestASuccessWhosePeriodIsOverEndsNoWait(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{MaxRetries: distlock.RetryForever, RetryDelay: time.Hour, MaxRetryDelay: time.Hour})
		other, err := store.server.Locker(distlock.Config{})
		require.NoError(t, err)
		require.NoError(t, acquire(t, other).Complete(background, 2*time.Second))
		c := newWaiters(t, l)
		c.join(background, 0, 1500*time.Millisecond) // gets the lock after 2 s
		c.join(background, 1, 20*time.Second)        // gets it while Once waits
		time.Sleep(3 * time.Second)
		ctx, cancel := context.WithTimeout(background, time.Second)
		defer cancel()
		_, err = l.Once(ctx, "k", time.Hour, func(context.Context) error { return nil })
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NotErrorIs(t, err, distlock.ErrCompleted)
		c.done.Wait()
	})
}

func TestWithoutPipeliningEachWaiterAsksForItself(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		cfg := longBackoff
		cfg.NoPipelining = true
		l, store := newLocker(t, cfg)
		store.lockAsOther("k", time.Hour)
		var all sync.WaitGroup
		for range 50 {
			all.Go(func() {
				require.NoError(t, l.Do(background, "k", func(context.Context) error { time.Sleep(time.Second); return nil }))
			})
		}
		synctest.Wait()
		require.Len(t, store.requests("acquire"), 50)
		store.deleteKey("k")
		began := time.Now()
		require.True(t, store.notifyRelease())
		all.Wait()
		require.Equal(t, 50*time.Second, time.Since(began), "each release wakes another")
		require.LessOrEqual(t, len(store.requests("acquire")), 50*10, "to wake all would take 1,275")
		require.Empty(t, store.requests("handover"))
	})
}

// The nodes take 110 ms to answer. That is too long for a lease of 100 ms, but not for the other waiters.
func TestAShortTTLDoesNotBlockTheWaitersBehind(t *testing.T) {
	for name, retries := range map[string]int{"counted": 3, "uncounted": distlock.RetryForever} {
		t.Run(name, func(t *testing.T) {
			tier.Seeded(t, func(t *testing.T) {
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
