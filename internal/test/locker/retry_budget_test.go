package locker_test

import (
	"context"
	"errors"
	"math"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/test/tier"
)

func TestManyCallersWithFewRetriesShareTheAttempts(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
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
	tier.Seeded(t, func(t *testing.T) {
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
	tier.Seeded(t, func(t *testing.T) {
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
	tier.Seeded(t, func(t *testing.T) {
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
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{MaxRetries: 1, RetryDelay: 10 * time.Millisecond})
		store.setDelay("acquire", 2*time.Second) // as if it had to connect first
		c := newWaiters(t, l)
		c.join(background, 0, 0)
		c.join(background, 1, 0)
		c.done.Wait()
		require.Equal(t, []int{0, 1}, c.served)
	})
}

// TestCallersThatKeepComingDoNotProlongEachOthersWait has an outage in which each attempt takes 250 ms.
func TestCallersThatKeepComingDoNotProlongEachOthersWait(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		store.setVerdict("acquire", backend.Unanswered)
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
	tier.Seeded(t, func(t *testing.T) {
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
	tier.Seeded(t, func(t *testing.T) {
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
	tier.Seeded(t, func(t *testing.T) {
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

// TestACallerBehindOneInALongBackoffGetsItsOwnAttempts has a long outage that ends soon after the call.
func TestACallerBehindOneInALongBackoffGetsItsOwnAttempts(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		store.setVerdict("acquire", backend.Unanswered)
		store.setDelay("acquire", time.Millisecond)
		first := make(chan error, 1)
		go func() {
			h, err := l.WaitForLock(background, "k", time.Hour)
			if err == nil {
				err = h.Release(background)
			}
			first <- err
		}()
		time.Sleep(20 * time.Second)
		time.AfterFunc(150*time.Millisecond, func() { store.setVerdict("acquire", backend.Agreed) })
		h, err := l.Acquire(background, "k")
		require.NoError(t, err)
		require.NoError(t, h.Release(background))
		require.NoError(t, <-first)
	})
}

func TestACallerBehindOthersAllowsForTheTimeOfHandOvers(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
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
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		outage := func(verdict backend.Verdict, delay time.Duration) {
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
					outage(backend.Unanswered, 200*time.Millisecond)
					time.AfterFunc(time.Second, func() {
						outage(backend.Agreed, 0)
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

func TestACallerDoesNotGiveUpDuringAHandOverThatIsTheFirstAttempt(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{RetryDelay: time.Millisecond, MaxRetries: 1})
		store.woken = true
		holdRepeatedly(t, l, 16, 0)
		c := newWaiters(t, l)
		c.join(background, 0, 0) // pauses
		c.join(background, 1, 0)
		h, err := l.TryAcquire(background, "k")
		require.NoError(t, err)
		store.setDelay("handover", 100*time.Millisecond)
		require.NoError(t, h.Release(background))
		c.done.Wait()
		require.Equal(t, []int{0, 1}, c.served, "%v", c.errs)
	})
}
