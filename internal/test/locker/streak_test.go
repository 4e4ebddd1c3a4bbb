package locker_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/test/tier"
)

// holdRepeatedly acquires the lock n times and holds it for 20 ms each time. It returns the waits in
// milliseconds, without those of 0.
func holdRepeatedly(t *testing.T, l *distlock.Locker, n int, between time.Duration) (waits []int) {
	for range n {
		start := time.Now()
		h := acquire(t, l)
		if d := time.Since(start); d > 0 {
			waits = append(waits, int(d.Milliseconds()))
		}
		time.Sleep(20 * time.Millisecond)
		require.NoError(t, h.Release(background))
		time.Sleep(between)
	}
	return waits
}

func TestABusyProcessPausesLongerUntilAnotherProcessGetsTheLock(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, forever)
		store.woken = true
		require.Equal(t, []int{5, 10, 20, 40, 80, 100, 100}, holdRepeatedly(t, l, 75, 0))

		other, err := assemble.Locker(store, forever)
		require.NoError(t, err)
		h := acquire(t, other)
		time.AfterFunc(time.Second, func() { _ = h.Release(background) })
		waits := holdRepeatedly(t, l, 4, 0)
		require.Greater(t, waits[0], 900, "the other process has it")
		require.Equal(t, []int{5}, waits[1:], "the pauses start again at the minimum")
	})
}

func TestManyCallersDoNotShortenThePause(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{RetryDelay: time.Millisecond, MaxRetries: 1})
		store.woken = true
		require.Equal(t, []int{5, 10, 20}, holdRepeatedly(t, l, 16, 0))
		start := time.Now()
		c := newWaiters(t, l)
		for i := range 5 {
			c.join(background, i, 0)
		}
		c.done.Wait()
		require.Equal(t, []int{0, 1, 2, 3, 4}, c.served)
		require.Equal(t, 40*time.Millisecond, time.Since(start))
	})
}

func TestAProcessDoesNotPauseIfNoOtherWaits(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, _ := newLocker(t, forever)
		require.Empty(t, holdRepeatedly(t, l, 100, 0))
	})
}

func TestAPollingProcessLeavesTheLockFreeForAFifthOfTheTime(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		cfg := forever
		cfg.NoWakeups = true
		l, _ := newLocker(t, cfg)
		require.Equal(t, []int{5, 10, 20, 40}, holdRepeatedly(t, l, 19, 0))
		require.Empty(t, holdRepeatedly(t, l, 100, 20*time.Millisecond), "it is free often enough")
		time.Sleep(time.Hour)
		require.Equal(t, []int{80}, holdRepeatedly(t, l, 19, 0), "the idle hour does not shorten later pauses")
	})
}

func TestACallerWithADeadlineDoesNotPausePastIt(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, forever)
		store.woken = true
		holdRepeatedly(t, l, 52, 0)
		ctx, cancel := context.WithTimeout(background, 30*time.Millisecond)
		defer cancel()
		h, err := l.Acquire(ctx, "k")
		require.NoError(t, err)
		require.NoError(t, h.Release(background))
	})
}

func TestAShortWaitPausesUntilItsEnd(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, forever)
		store.woken = true
		holdRepeatedly(t, l, 52, 0)
		began := time.Now()
		h, err := l.WaitForLock(background, "k", 30*time.Millisecond)
		require.NoError(t, err)
		require.Equal(t, 30*time.Millisecond, time.Since(began))
		require.NoError(t, h.Release(background))
	})
}

func TestALateReleaseOfALostLeaseCausesNoPause(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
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

func TestAPauseForOtherProcessesIsShort(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		store := newFakeStore()
		store.woken = true
		l, err := assemble.Locker(store, longBackoff)
		require.NoError(t, err)
		h := acquire(t, l)
		c := newWaiters(t, l)
		const callers, hold = 20, 10 * time.Millisecond // the second release without a hand-over pauses
		for i := range callers {
			c.join(background, i, hold)
		}
		began := time.Now()
		require.NoError(t, h.Release(background))
		c.done.Wait()
		require.Greater(t, time.Since(began), callers*hold, "the process did not pause")
		require.Less(t, time.Since(began), soon)
	})
}
