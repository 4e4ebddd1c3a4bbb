package conformance_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// The conformance table also runs on real time, so it cannot say when a waiter asks. These tests do, on virtual time.
// A unit test on package memory should see the attempts and the delays that its program has on one Redis.
func onMemoryAndRedis(t *testing.T, test func(*testing.T, fixture)) {
	redistest.RunVirtual(t, "memory", func(t *testing.T) { test(t, inMemory()) })
	redistest.RunVirtual(t, "single", func(t *testing.T) { test(t, onRedis(t, 1)) })
}

// An attemptCounter counts the attempts of a Locker.
type attemptCounter struct{ atomic.Int64 }

func (c *attemptCounter) config() distlock.Config {
	return distlock.Config{Trace: &distlock.Trace{Attempt: func(distlock.Event) { c.Add(1) }}}
}

// beforeFirstPoll is less than the least time for which a waiter relies on a notification.
const beforeFirstPoll = 400 * time.Millisecond

func TestAWaiterReliesOnTheNotification(t *testing.T) {
	onMemoryAndRedis(t, func(t *testing.T, f fixture) {
		held, err := f.locker(t, distlock.Config{}).Acquire(background, "k")
		require.NoError(t, err)
		time.AfterFunc(beforeFirstPoll, func() { _ = held.Release(background) })
		var attempts attemptCounter
		waiter := f.locker(t, attempts.config())
		took := redistest.Took(t, func() { _, err = waiter.WaitForLock(background, "k", time.Minute) })
		require.NoError(t, err)
		require.InDelta(t, beforeFirstPoll, took, float64(time.Millisecond))
		require.EqualValues(t, 2, attempts.Load(), "a refusal and a grant")
	})
}

func TestAWaiterFindsADeletedKeyWithItsNextPoll(t *testing.T) {
	onMemoryAndRedis(t, func(t *testing.T, f fixture) {
		_, err := f.locker(t, distlock.Config{}).Acquire(background, "k")
		require.NoError(t, err)
		time.AfterFunc(10*time.Millisecond, func() { f.nodes[0].delete(t, "k") })
		waiter := f.locker(t, distlock.Config{})
		took := redistest.Took(t, func() { _, err = waiter.WaitForLock(background, "k", time.Minute) })
		require.NoError(t, err)
		require.Greater(t, took, beforeFirstPoll)
		require.LessOrEqual(t, took, time.Second)
	})
}

// The release notifies the first waiter. However quick the releasing process is, it lines up behind the second one.
func TestAProcessThatAsksAgainAtOnceGoesBehindTheWaiters(t *testing.T) {
	onMemoryAndRedis(t, func(t *testing.T, f fixture) {
		const work = 10 * time.Millisecond
		var mu sync.Mutex
		var order []string
		var errs []error
		var all sync.WaitGroup
		run := func(name string, l *distlock.Locker) {
			err := l.Do(background, "k", func(context.Context) error {
				mu.Lock()
				order = append(order, name)
				mu.Unlock()
				time.Sleep(work)
				return nil
			}, distlock.WithWait(time.Minute))
			mu.Lock()
			defer mu.Unlock()
			errs = append(errs, err)
		}
		// Only a process that is subscribed can line up, so the busy one has to wait for its first lease too.
		all.Go(func() { run("starter", f.locker(t, distlock.Config{})) })
		time.Sleep(time.Millisecond)
		busy := f.locker(t, distlock.Config{})
		all.Go(func() { run("busy", busy); run("busy", busy) })
		for _, name := range []string{"first", "second"} {
			time.Sleep(time.Millisecond)
			all.Go(func() { run(name, f.locker(t, distlock.Config{})) })
		}
		all.Wait()
		require.NoError(t, errors.Join(errs...))
		require.Equal(t, []string{"starter", "busy", "first", "second", "busy"}, order)
	})
}

func TestAWaiterThatLeavesPassesItsTurnOn(t *testing.T) {
	longBackoff := distlock.Config{RetryDelay: 10 * time.Second, MaxRetryDelay: 10 * time.Second}
	type leaver struct {
		*distlock.Locker
		cancel func()
	}
	for name, leave := range map[string]func(l leaver, release func()){
		"cancelled before the release": func(l leaver, release func()) { l.cancel(); release() },
		"closed before the release":    func(l leaver, release func()) { _ = l.Close(); release() },
	} {
		for permits := 1; permits <= 2; permits++ {
			t.Run(fmt.Sprint(name, " of permit ", permits-1), func(t *testing.T) {
				onMemoryAndRedis(t, func(t *testing.T, f fixture) {
					var last *distlock.Handle
					for range permits {
						var err error
						last, err = f.locker(t, longBackoff).Acquire(background, "k", distlock.WithPermits(permits))
						require.NoError(t, err)
					}
					ctx, cancel := context.WithCancel(background)
					defer cancel()
					first := leaver{f.locker(t, longBackoff), cancel}
					go func() { _, _ = first.Acquire(ctx, "k", distlock.WithPermits(permits)) }()
					time.Sleep(10 * time.Millisecond)
					time.AfterFunc(10*time.Millisecond, func() { leave(first, func() { _ = last.Release(background) }) })

					var err error
					second := f.locker(t, longBackoff)
					took := redistest.Took(t, func() { _, err = second.Acquire(background, "k", distlock.WithPermits(permits)) })
					require.NoError(t, err)
					require.Less(t, took, beforeFirstPoll)
				})
			})
		}
	}
}

func TestAWaiterPollsQuicklyOnlyBehindAHolderThatWillNotNotify(t *testing.T) {
	for name, kind := range map[string]distlock.Option{"a writer": distlock.WithPermits(1), "a reader": distlock.WithShared()} {
		for _, isSilent := range []bool{true, false} {
			t.Run(fmt.Sprint(name, " with NoWakeups ", isSilent), func(t *testing.T) {
				onMemoryAndRedis(t, func(t *testing.T, f fixture) {
					_, err := f.locker(t, distlock.Config{NoWakeups: isSilent}).Acquire(background, "k", kind)
					require.NoError(t, err)
					var attempts attemptCounter
					_, err = f.locker(t, attempts.config()).WaitForLock(background, "k", 10*time.Second)
					require.ErrorIs(t, err, distlock.ErrHeld)
					const quickPolls = 80 // one in 125 ms
					require.Equal(t, isSilent, attempts.Load() > quickPolls, "%d attempts", attempts.Load())
				})
			})
		}
	}
}
