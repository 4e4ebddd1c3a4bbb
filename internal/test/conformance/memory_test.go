package conformance_test

import (
	"context"
	"errors"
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
