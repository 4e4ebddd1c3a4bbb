package locker_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/tier"
)

// pausesOf returns the times between the attempts that store has seen.
func pausesOf(store *fakeStore) (pauses []time.Duration) {
	calls := store.requests("acquire")
	for i := 1; i < len(calls); i++ {
		pauses = append(pauses, calls[i].at.Sub(calls[i-1].at))
	}
	return pauses
}

func TestAWaiterAsksAsOftenAsCanHelp(t *testing.T) {
	const ms, endless = time.Millisecond, distlock.RetryForever
	validated, err := forever.Validate()
	require.NoError(t, err)
	for name, c := range map[string]struct {
		cfg         distlock.Config
		holder      string
		first, last time.Duration // backoffs before jitter
	}{
		"notified":                {forever, another, 900 * ms, 900 * ms},
		"a validated Config":      {validated, another, 900 * ms, 900 * ms},
		"behind another library":  {forever, "another library", 100 * ms, 120 * ms},
		"NoPipelining":            {distlock.Config{MaxRetries: endless, NoPipelining: true}, another, 100 * ms, 900 * ms},
		"NoWakeups":               {distlock.Config{MaxRetries: endless, NoWakeups: true}, another, 100 * ms, 120 * ms},
		"RetryDelay is set":       {distlock.Config{MaxRetries: endless, RetryDelay: 100 * ms}, another, 100 * ms, 2000 * ms},
		"MaxRetryDelay is set":    {distlock.Config{MaxRetries: endless, MaxRetryDelay: 2000 * ms}, another, 100 * ms, 2000 * ms},
		"the retries are counted": {distlock.Config{MaxRetries: 100}, another, 100 * ms, 2000 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			tier.Seeded(t, func(t *testing.T) {
				l, store := newLocker(t, c.cfg)
				store.lockAs(c.holder, "k", time.Hour)
				ctx, cancel := context.WithTimeout(background, time.Minute)
				defer cancel()
				_, err := l.Acquire(ctx, "k")
				require.ErrorIs(t, err, distlock.ErrHeld)
				pauses := pausesOf(store)
				require.GreaterOrEqual(t, pauses[0], c.first/2)
				require.LessOrEqual(t, pauses[0], c.first)
				require.GreaterOrEqual(t, slices.Min(pauses[6:]), c.last/2)
				require.LessOrEqual(t, slices.Max(pauses), c.last)
			})
		})
	}
}

func TestEachKindOfLockIsTakenWithinASecondIfAllNotificationsAreLost(t *testing.T) {
	for _, kind := range []distlock.Option{distlock.WithPermits(1), distlock.WithPermits(2), distlock.WithShared()} {
		for held := 7 * time.Millisecond; held < 20*time.Second; held += held / 2 {
			tier.Seeded(t, func(t *testing.T) {
				l, store := newLocker(t, distlock.Config{})
				store.lockAsOther("k", time.Hour)
				store.lockAsOther(scripts.PermitKey("k", 1), time.Hour)
				time.AfterFunc(held, func() { store.deleteKey("k") })
				began := time.Now()
				_, err := l.WaitForLock(background, "k", time.Minute, kind)
				require.NoError(t, err)
				require.Less(t, time.Since(began), held+time.Second)
			})
		}
	}
}

func TestNotifiedCallersInOneQueueDoNotShortenItsBackoff(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		store.lockAsOther("k", time.Hour)
		for range 5 {
			go func() {
				_, err := l.WaitForLock(background, "k", time.Minute)
				assert.ErrorIs(t, err, distlock.ErrClosed)
			}()
			synctest.Wait()
		}
		time.Sleep(5 * time.Second)
		require.NoError(t, l.Close())
		require.GreaterOrEqual(t, slices.Min(pausesOf(store)[1:]), 450*time.Millisecond, "the new callers share one early attempt")
	})
}

func TestACallWithLittleTimeKeepsItsEarlyAttempts(t *testing.T) {
	calls := map[string]func(*distlock.Locker) error{
		"a short deadline": func(l *distlock.Locker) error {
			ctx, cancel := context.WithTimeout(background, 440*time.Millisecond)
			defer cancel()
			return l.Do(ctx, "k", succeed, distlock.WithWait(time.Hour))
		},
		"counted retries": func(l *distlock.Locker) error { return l.Do(background, "k", succeed) },
	}
	for name, call := range calls {
		for _, others := range slices.Repeat([]int{0, 1}, 20) { // before the call in its queue, and behind it
			tier.Seeded(t, func(t *testing.T) {
				l, store := newLocker(t, distlock.Config{})
				defer l.Close()
				store.lockAsOther("k", time.Hour)
				for range others {
					wait := func() { _ = l.Do(background, "k", succeed, distlock.WithWait(time.Hour)) }
					go wait()
					time.Sleep(3 * time.Second)
					time.AfterFunc(time.Millisecond, wait)
				}
				time.AfterFunc(110*time.Millisecond, func() { store.deleteKey("k") })
				require.NoError(t, call(l), "%s, beside %d", name, others)
			})
		}
	}
}

// passOn returns a Locker that has just left "k" to other processes, which do not take it.
func passOn(t *testing.T, cfg distlock.Config) (*distlock.Locker, *fakeStore) {
	l, store := newLocker(t, cfg)
	store.woken, store.yields = true, true
	require.NoError(t, acquire(t, l).Release(background))
	return l, store
}

// timeOfALock returns how long it takes to get "k" and to release it.
func timeOfALock(ctx context.Context, t *testing.T, l *distlock.Locker, opts ...distlock.Option) time.Duration {
	began := time.Now()
	h, err := l.Acquire(ctx, "k", opts...)
	require.NoError(t, err)
	require.NoError(t, h.Release(background))
	return time.Since(began)
}

func TestAProcessYieldsOnlyOnceToWaitersThatDoNotTakeTheLock(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, _ := passOn(t, forever)
		require.InDelta(t, turnOfOthers, timeOfALock(background, t, l), float64(2*time.Millisecond))
		for range 5 {
			require.Zero(t, timeOfALock(background, t, l))
		}
	})
}

func TestAProcessYieldsAgainOnceAnotherHasHadTheLock(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := passOn(t, forever)
		for range 5 {
			time.AfterFunc(time.Millisecond, func() { store.notifyRelease() })
			require.Equal(t, time.Millisecond, timeOfALock(background, t, l))
		}
	})
}

func TestACallDoesNotYieldIfItCannotAffordToOrHasNoReason(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		for _, cfg := range []distlock.Config{{}, longBackoff, {MaxRetries: distlock.RetryForever, NoPipelining: true}} {
			l, _ := passOn(t, cfg)
			require.Zero(t, timeOfALock(background, t, l), "%+v", cfg)
		}
		for _, opt := range []distlock.Option{distlock.WithWait(900 * time.Millisecond), distlock.WithPermits(2)} {
			l, _ := passOn(t, forever)
			require.Zero(t, timeOfALock(background, t, l, opt))
		}
		l, _ := passOn(t, forever)
		ctx, cancel := context.WithTimeout(background, 900*time.Millisecond)
		defer cancel()
		require.Zero(t, timeOfALock(ctx, t, l))

		l, _ = passOn(t, forever)
		time.Sleep(time.Second)
		require.Zero(t, timeOfALock(background, t, l))
	})
}

func TestACallThatIsCancelledWhileItYieldsIsNotToldThatTheLockIsHeld(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, _ := passOn(t, forever)
		ctx, cancel := context.WithCancel(background)
		time.AfterFunc(time.Millisecond, cancel)
		_, err := l.Acquire(ctx, "k")
		require.ErrorIs(t, err, context.Canceled)
		require.NotErrorIs(t, err, distlock.ErrHeld)
		require.NotErrorIs(t, err, distlock.ErrUnavailable)
	})
}

func TestACallThatRunsOutOfRetriesBehindOneThatYieldsHasATryOfItsOwn(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := passOn(t, distlock.Config{})
		defer l.Close()
		store.setDelay("acquire", 3050*time.Millisecond)
		go func() { _ = l.Do(background, "k", succeed, distlock.WithWait(time.Minute)) }()
		synctest.Wait()
		require.NoError(t, l.Do(background, "k", succeed))
	})
}

func TestOnlyTheCallThatHasSubscribedAheadYields(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := passOn(t, forever)
		for range 20 {
			go func() { assert.NoError(t, l.Do(background, "k", succeed)) }()
		}
		time.Sleep(time.Minute)
		yields := slices.DeleteFunc(sent[backend.AcquireRequest](store), func(r backend.AcquireRequest) bool { return !r.Yields })
		require.Len(t, yields, 1)
	})
}
