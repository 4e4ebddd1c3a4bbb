package distlock_test

import (
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

var forever = distlock.Config{MaxRetries: distlock.RetryForever}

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
	synctest.Test(t, func(t *testing.T) {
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

func TestOnlyTheLeaderOfAQueueSendsRequests(t *testing.T) {
	attempts := func(waiters int) int {
		n := 0
		synctest.Test(t, func(t *testing.T) {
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
				require.Greater(t, failed.Attempts, 10, "the attempts of the leader count for all")
				require.Len(t, failed.Votes, 1)
			}
		})
		return n
	}
	require.InDelta(t, attempts(1), attempts(1000), 10)
}

func TestManyCallersWithFewRetriesShareTheAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{MaxRetries: 3})
		store.lockAsOther("k", time.Minute)
		c := newWaiters(t, l)
		for i := range 200 {
			c.join(background, i, 0)
		}
		c.done.Wait()
		require.Len(t, c.errs, 200)
		for _, err := range c.errs {
			var failed *distlock.AcquisitionError
			require.ErrorAs(t, err, &failed)
			require.ErrorIs(t, err, distlock.ErrHeld)
			require.GreaterOrEqual(t, failed.Attempts, 1)
		}
		require.Less(t, len(store.requests("acquire")), 40)
	})
}

func TestACallerBehindOthersWaitsAsLongAsItsAttemptsWouldTake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{MaxRetries: 3, RetryDelay: 100 * time.Millisecond, MaxRetryDelay: time.Second})
		store.lockAsOther("k", time.Hour)
		var all sync.WaitGroup
		for range 10 {
			time.Sleep(30 * time.Millisecond)
			all.Go(func() {
				called := time.Now()
				_, err := l.Acquire(background, "k")
				var failed *distlock.AcquisitionError
				if !errors.As(err, &failed) || failed.Attempts < 1 {
					t.Errorf("%v", err)
				}
				if waited := time.Since(called); waited < 350*time.Millisecond { // half of 100, 200 and 400
					t.Errorf("gave up after %v", waited)
				}
			})
		}
		all.Wait()
	})
}

func TestALongMaxRetryDelayDoesNotOverflow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{MaxRetries: 100, MaxRetryDelay: math.MaxInt64})
		store.lockAsOther("k", time.Hour)
		c := newWaiters(t, l)
		c.join(background, 0, 0)
		c.join(background, 1, 0)
		c.done.Wait()
		require.Equal(t, []int{0, 1}, c.served)
	})
}

func TestACallerBehindOthersAllowsForTheTimeOfTheAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{MaxRetries: 3, RetryDelay: 10 * time.Millisecond})
		store.setDelay("acquire", 100*time.Millisecond)
		store.lockAsOther("k", 350*time.Millisecond) // until the fourth attempt
		c := newWaiters(t, l)
		c.join(background, 0, 0)
		c.join(background, 1, 0)
		c.done.Wait()
		require.Equal(t, []int{0, 1}, c.served)
	})
}

func TestACallerDoesNotGiveUpDuringTheFirstAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{MaxRetries: 1, RetryDelay: 10 * time.Millisecond})
		store.setDelay("acquire", 2*time.Second) // as if it had to connect first
		c := newWaiters(t, l)
		c.join(background, 0, 0)
		c.join(background, 1, 0)
		c.done.Wait()
		require.Equal(t, []int{0, 1}, c.served)
	})
}

func TestANewCallerEndsALongBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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
	synctest.Test(t, func(t *testing.T) {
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
			synctest.Test(t, func(t *testing.T) {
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

func TestALockIsHandedOverAtMostEightTimesInARow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, forever)
		h := acquire(t, l)
		c := newWaiters(t, l)
		for i := range 20 {
			c.join(background, i, time.Millisecond)
		}
		start := time.Now()
		require.NoError(t, h.Release(background))
		c.done.Wait()
		require.Len(t, c.served, 20)
		require.Len(t, store.requests("release"), 3, "after each eight hand-overs, and at the end")
		require.Equal(t, 20*time.Millisecond, time.Since(start), "without a pause")
	})
}

func TestALateReleaseOfALostLeaseCausesNoPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := newLocker(t, distlock.Config{MaxRetries: distlock.RetryForever, NoWakeups: true, TTL: time.Second})
		require.NoError(t, acquire(t, l).Release(background)) // begins a streak, so the next release may pause
		late := acquire(t, l)
		time.Sleep(1100 * time.Millisecond)
		require.ErrorIs(t, late.Release(background), distlock.ErrLost)
		released := time.Now()
		require.NoError(t, acquire(t, l).Release(background))
		require.Zero(t, time.Since(released))
	})
}

func TestTryAcquireJoinsNoQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, forever)
		store.lockAsOther("k", 10*time.Second)
		ctx, cancel := context.WithCancel(background)
		c := newWaiters(t, l)
		c.join(ctx, 0, 0)
		start := time.Now()
		_, err := l.TryAcquire(background, "k")
		require.ErrorIs(t, err, distlock.ErrHeld)
		require.Zero(t, time.Since(start))
		cancel()
		c.done.Wait()
	})
}

func TestTheNextWaiterLeadsWhenTheLeaderLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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
		require.Zero(t, distlock.Waiting(l))
	})
}

func TestAWaiterStaysFirstAfterAFailedHandOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, forever)
		h := acquire(t, l)
		c := newWaiters(t, l)
		c.join(background, 0, 0)
		c.join(background, 1, 0)
		store.setVerdict("handover", distlock.Unanswered)
		require.ErrorIs(t, h.Release(background), distlock.ErrUnavailable)
		store.setVerdict("handover", distlock.Agreed)
		store.deleteKey("k") // as the clean-up does
		c.done.Wait()
		require.Equal(t, []int{0, 1}, c.served)
	})
}

func TestAPermanentErrorEndsAllWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, forever)
		store.lockAsOther("k", time.Minute)
		c := newWaiters(t, l)
		for i := range 5 {
			c.join(background, i, 0)
		}
		before := len(store.requests("acquire"))
		store.setVerdict("acquire", distlock.Rejected)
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

func TestALockHandedToACancelledWaiterGoesToTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, forever)
		h := acquire(t, l)
		ctx, cancel := context.WithCancel(background)
		c := newWaiters(t, l)
		c.join(ctx, 0, 0)
		c.join(background, 1, 0)
		store.setDelay("handover", 50*time.Millisecond)
		go func() {
			time.Sleep(20 * time.Millisecond)
			cancel()
		}()
		start := time.Now()
		require.NoError(t, h.Release(background))
		c.done.Wait()
		require.ErrorIs(t, c.errs[0], context.Canceled)
		require.Equal(t, []int{1}, c.served)
		require.Equal(t, 50*time.Millisecond, time.Since(start), "the next one does not wait for its backoff")
		require.Empty(t, store.owner("k"))
	})
}

func TestAHandOverUsesTheOptionsOfTheWaiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, forever)
		h := acquire(t, l)
		got := make(chan *distlock.Handle)
		go func() {
			next, err := l.Acquire(background, "k", distlock.WithTTL(3*time.Second), distlock.WithAutoExtend())
			if err != nil {
				t.Error(err)
			}
			got <- next
		}()
		synctest.Wait()
		before := time.Now()
		require.NoError(t, h.Release(background))
		next := <-got
		require.Greater(t, next.FencingToken(), h.FencingToken())
		require.Equal(t, 3*time.Second, store.requests("handover")[0].req.Successor.TTL)
		require.WithinDuration(t, before.Add(3*time.Second-32*time.Millisecond), next.ValidUntil(), time.Millisecond)
		time.Sleep(10 * time.Second)
		require.True(t, next.IsHeld(), "it is extended")
		require.NoError(t, next.Release(background))
	})
}

func TestALateHandOverIsReleasedAndRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{TTL: time.Second, NodeTimeout: 900 * time.Millisecond, MaxRetries: distlock.RetryForever})
		h := acquire(t, l, distlock.WithTTL(time.Minute))
		c := newWaiters(t, l)
		c.join(background, 0, 0)
		store.setDelay("handover", 995*time.Millisecond)
		require.NoError(t, h.Release(background))
		c.done.Wait()
		require.Equal(t, []int{0}, c.served)
		require.Len(t, store.requests("acquire"), 3, "one more after the late hand-over")
	})
}

func TestANotificationEndsTheBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{MaxRetries: 2, NoWakeups: true})
		h := acquire(t, l)
		_, err := l.Acquire(background, "k")
		require.ErrorIs(t, err, distlock.ErrHeld)
		require.NoError(t, h.Release(background))
		require.Empty(t, store.requests("await"))
		require.False(t, store.requests("release")[0].req.Wake)
	})
}

func TestCloseEndsAllWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, forever)
		store.lockAsOther("k", time.Minute)
		c := newWaiters(t, l)
		for i := range 10 {
			c.join(background, i, 0)
		}
		require.NoError(t, l.Close())
		c.done.Wait()
		for _, err := range c.errs {
			require.ErrorIs(t, err, distlock.ErrClosed)
			require.ErrorIs(t, err, distlock.ErrHeld)
		}
		require.Len(t, c.errs, 10)
		require.Zero(t, distlock.Waiting(l))
	})
}

// TestCallersThatKeepComingDoNotProlongEachOthersWait has an outage in which each attempt takes 250 ms.
func TestCallersThatKeepComingDoNotProlongEachOthersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		store.setVerdict("acquire", distlock.Unanswered)
		store.setDelay("acquire", 250*time.Millisecond)
		var callers sync.WaitGroup
		for range 200 {
			callers.Go(func() {
				called := time.Now()
				_, err := l.Acquire(background, "k")
				assert.ErrorIs(t, err, distlock.ErrUnavailable)
				assert.Less(t, time.Since(called), 5*time.Second) // 1.7 s behind others, and as much in front
			})
			time.Sleep(50 * time.Millisecond)
		}
		callers.Wait()
	})
}

// TestALongListOfRetriesEnds has two callers, because the one in front makes attempts for the other, too.
func TestALongListOfRetriesEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{MaxRetries: 1500, RetryDelay: 10 * time.Millisecond, MaxRetryDelay: 10 * time.Millisecond})
		store.lockAsOther("k", time.Hour)
		c := newWaiters(t, l)
		began := time.Now()
		c.join(background, 0, 0)
		c.join(background, 1, 0)
		c.done.Wait()
		require.ErrorIs(t, c.errs[0], distlock.ErrHeld)
		require.ErrorIs(t, c.errs[1], distlock.ErrHeld)
		require.Less(t, time.Since(began), 30*time.Second)
	})
}

// TestCallersGiveUpWhileTheLockChangesHands has more callers than the lock can serve.
func TestCallersGiveUpWhileTheLockChangesHands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		store.lockAsOther("k", 50*time.Millisecond)
		var callers sync.WaitGroup
		served := 0
		for range 2000 {
			callers.Go(func() {
				called := time.Now()
				err := l.Do(background, "k", func(context.Context) error {
					served++
					time.Sleep(10 * time.Millisecond)
					return nil
				})
				if err != nil {
					assert.ErrorIs(t, err, distlock.ErrHeld)
				}
				assert.Less(t, time.Since(called), 2*time.Second)
			})
			time.Sleep(5 * time.Millisecond)
		}
		callers.Wait()
		require.Greater(t, served, 500)
	})
}

// TestLostRacesDoNotEndAWaitEarly notifies a caller of releases after which another process gets the lock.
func TestLostRacesDoNotEndAWaitEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		store.lockAsOther("k", time.Hour)
		began, c := time.Now(), newWaiters(t, l)
		c.join(background, 0, 0)
		for range 5 {
			time.Sleep(5 * time.Millisecond)
			store.notifyRelease()
			synctest.Wait()
		}
		c.done.Wait()
		require.ErrorIs(t, c.errs[0], distlock.ErrHeld)
		require.GreaterOrEqual(t, time.Since(began), 350*time.Millisecond, "half of 100, 200 and 400 ms")
		require.LessOrEqual(t, time.Since(began), 700*time.Millisecond)
	})
}

// TestASuccessWhosePeriodIsOverEndsNoWait has a caller that joins while another one has the lock after the period.
func TestASuccessWhosePeriodIsOverEndsNoWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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

// TestACallerBehindAPatientOneGetsItsOwnAttempts has a long outage that ends soon after the call.
func TestACallerBehindAPatientOneGetsItsOwnAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		store.setVerdict("acquire", distlock.Unanswered)
		store.setDelay("acquire", time.Millisecond)
		patient := make(chan error, 1)
		go func() {
			h, err := l.WaitForLock(background, "k", time.Hour)
			if err == nil {
				err = h.Release(background)
			}
			patient <- err
		}()
		time.Sleep(20 * time.Second)
		time.AfterFunc(150*time.Millisecond, func() { store.setVerdict("acquire", distlock.Agreed) })
		h, err := l.Acquire(background, "k")
		require.NoError(t, err)
		require.NoError(t, h.Release(background))
		require.NoError(t, <-patient)
	})
}

func TestACallerBehindOthersAllowsForTheTimeOfHandOvers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{MaxRetries: 1, RetryDelay: 10 * time.Millisecond})
		store.setDelay("acquire", 100*time.Millisecond)
		store.setDelay("handover", 100*time.Millisecond)
		c := newWaiters(t, l)
		for i := range 3 {
			c.join(background, i, 0)
		}
		c.done.Wait()
		require.Equal(t, []int{0, 1, 2}, c.served)
	})
}

// TestQuickHandOversDoNotShortenTheWaitInAnOutage has callers that get the lock one after the other. When it is the turn
// of the last one, an outage begins.
func TestQuickHandOversDoNotShortenTheWaitInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		outage := func(verdict distlock.Verdict, delay time.Duration) {
			for _, op := range []string{"acquire", "handover", "release"} {
				store.setVerdict(op, verdict)
				store.setDelay(op, delay)
			}
		}
		var callers sync.WaitGroup
		for i := range 12 {
			callers.Go(func() {
				h, err := l.Acquire(background, "k")
				if !assert.NoError(t, err, "caller %d", i) {
					return
				}
				time.Sleep(time.Millisecond)
				if i == 6 {
					outage(distlock.Unanswered, 200*time.Millisecond)
					time.AfterFunc(time.Second, func() {
						outage(distlock.Agreed, 0)
						store.deleteKey("k")
					})
				}
				_ = h.Release(background) // unanswered in the outage
			})
			synctest.Wait()
		}
		callers.Wait()
	})
}

// TestAFailedHandOverAfterLostRacesIsRetried has a caller that has used up its retries early.
func TestAFailedHandOverAfterLostRacesIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := failsHandOver{newFakeStore()}
		l, err := distlock.New(store, distlock.Config{})
		require.NoError(t, err)
		h := acquire(t, l)
		c := newWaiters(t, l)
		c.join(background, 0, 0)
		for range 5 {
			time.Sleep(5 * time.Millisecond)
			store.notifyRelease()
			synctest.Wait()
		}
		time.Sleep(400 * time.Millisecond)
		require.NoError(t, h.Release(background))
		c.done.Wait()
		require.Equal(t, []int{0}, c.served)
	})
}

func TestWithoutPipeliningEachWaiterAsksForItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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
