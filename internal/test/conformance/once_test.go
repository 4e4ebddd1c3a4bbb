package conformance_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

func succeed(context.Context) error { return nil }

func onceRunsOnce(t *testing.T, f fixture) {
	a, b := f.locker(t, distlock.Config{Owner: "web-7"}), f.locker(t, distlock.Config{})
	var token string
	ran, err := a.Once(background, "k", time.Hour, func(ctx context.Context) error {
		h := distlock.FromContext(ctx)
		token = h.Token()
		require.True(t, h.IsHeld())
		return nil
	})
	require.NoError(t, err)
	require.True(t, ran)
	for _, l := range []*distlock.Locker{a, b} {
		ran, err = l.Once(background, "k", time.Hour, func(context.Context) error { t.Error("it ran twice"); return nil })
		require.NoError(t, err)
		require.False(t, ran)
	}
	f.requireEverywhere(t, "k", token+"/completed")

	_, err = b.TryAcquire(background, "k")
	require.ErrorIs(t, err, distlock.ErrHeld)
	require.ErrorIs(t, err, distlock.ErrCompleted)
	require.ErrorContains(t, err, "done by web-7, period ends in ")
	status, err := b.Inspect(background, "k")
	require.NoError(t, err)
	require.True(t, status.Locked)
	require.True(t, status.Completed)
	require.Equal(t, "web-7", status.Owner)
	require.InDelta(t, time.Hour, status.Remaining, float64(time.Minute))
	require.Positive(t, status.SinceSuccess)
	require.Less(t, status.SinceSuccess, time.Minute)
}

func onceAgainAfterThePeriod(t *testing.T, f fixture) {
	l := f.locker(t, distlock.Config{})
	var last time.Time // when the last run requested the lock
	for range 3 {
		for ran := false; !ran; {
			var err error
			ran, err = l.Once(background, "k", 200*time.Millisecond, func(ctx context.Context) error {
				require.Greater(t, time.Since(last), 190*time.Millisecond) // the period ends by the node's clock
				last = distlock.FromContext(ctx).Info().AcquiredAt
				return nil
			})
			require.NoError(t, err)
			time.Sleep(5 * time.Millisecond)
		}
	}
}

func waitingCallersReturnAfterASuccess(t *testing.T, f fixture) {
	ctx, cancel := context.WithTimeout(background, 30*time.Second) // ends a wait that is not notified
	defer cancel()
	for _, cfg := range []distlock.Config{notifiedOnly, {NoWakeups: true}} {
		runner, same, other := f.locker(t, cfg), f.locker(t, cfg), f.locker(t, cfg)
		key := "k" + map[bool]string{true: " polled"}[cfg.NoWakeups]
		running, finish := make(chan string), make(chan struct{})
		var calls sync.WaitGroup
		calls.Go(func() {
			ran, err := runner.Once(background, key, time.Hour, func(ctx context.Context) error {
				running <- distlock.FromContext(ctx).Token()
				<-finish
				return nil
			})
			require.NoError(t, err)
			require.True(t, ran)
		})
		f.requireEverywhere(t, key, <-running)
		for _, l := range []*distlock.Locker{runner, same, same, other} {
			calls.Go(func() {
				redistest.MarkCaller(l)
				ran, err := l.Once(ctx, key, time.Hour, func(context.Context) error { t.Error("it ran twice"); return nil })
				require.NoError(t, err)
				require.False(t, ran)
			})
		}
		requireWaiters(t, runner, 1)
		requireWaiters(t, same, 2)
		requireWaiters(t, other, 1)
		if !cfg.NoWakeups {
			for _, c := range f.clients {
				require.Eventually(t, func() bool {
					return c.ZCard(background, "{k}:queue").Val() == 3
				}, 10*time.Second, time.Millisecond, "a Locker has not subscribed")
			}
		}
		close(finish)
		calls.Wait()
	}
}

func aFailedRunIsReplaced(t *testing.T, f fixture) {
	a, b := f.locker(t, distlock.Config{}), f.locker(t, distlock.Config{})
	failures := map[string]func() error{
		"error":  func() error { return errors.New("boom") },
		"panic":  func() error { panic("boom") },
		"goexit": func() error { runtime.Goexit(); return nil },
	}
	for name, fail := range failures {
		running, finish := make(chan struct{}), make(chan struct{})
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			defer func() { _ = recover() }()
			ran, err := a.Once(background, name, time.Hour, func(context.Context) error {
				close(running)
				<-finish
				return fail()
			})
			require.True(t, ran)
			require.ErrorContains(t, err, "boom")
		}()
		<-running
		time.AfterFunc(20*time.Millisecond, func() { close(finish) })
		ran, err := b.Once(background, name, time.Hour, succeed)
		require.NoError(t, err, name)
		require.True(t, ran, name)
		<-ended
	}
}

func aRunThatLostItsLeaseIsReplaced(t *testing.T, f fixture) {
	a, b := f.locker(t, distlock.Config{}), f.locker(t, distlock.Config{})
	for _, period := range []time.Duration{time.Hour, time.Millisecond} {
		key := "k" + period.String()
		running, lost, ended := make(chan string), make(chan struct{}), make(chan struct{})
		go func() {
			defer close(ended)
			ran, err := a.Once(background, key, period, func(ctx context.Context) error {
				running <- distlock.FromContext(ctx).Token()
				<-lost
				return nil
			})
			require.True(t, ran)
			require.ErrorIs(t, err, distlock.ErrLost)
		}()
		f.requireEverywhere(t, key, <-running) // a grant may be late on a minority
		for _, n := range f.nodes[:f.majority()] {
			n.delete(t, key)
		}
		close(lost)
		<-ended
		for ran := false; !ran; { // a node may still record the success, and one just before the call may count
			var err error
			ran, err = b.Once(background, key, period, succeed)
			require.NoError(t, err)
		}
	}
}

func aRunLongerThanItsPeriod(t *testing.T, f fixture) {
	a, b := f.locker(t, distlock.Config{}), f.locker(t, distlock.Config{})
	running, finish := make(chan struct{}), make(chan struct{})
	var calls sync.WaitGroup
	calls.Go(func() {
		ran, err := a.Once(background, "k", time.Millisecond, func(context.Context) error {
			close(running)
			<-finish
			return nil
		})
		require.NoError(t, err)
		require.True(t, ran)
	})
	<-running
	for _, l := range []*distlock.Locker{a, b, b} {
		calls.Go(func() {
			redistest.MarkCaller(l)
			ran, err := l.Once(background, "k", time.Millisecond, func(context.Context) error { t.Error("it ran again"); return nil })
			require.NoError(t, err)
			require.False(t, ran)
		})
	}
	requireWaiters(t, a, 1)
	requireWaiters(t, b, 2)
	time.Sleep(10 * time.Millisecond) // a success within a millisecond of the call may be taken for an earlier one
	close(finish)
	calls.Wait()
	f.requireFree(t, "k")
	for ran := false; !ran; { // a later call runs, but a success just before the call may count
		var err error
		ran, err = b.Once(background, "k", time.Millisecond, succeed)
		require.NoError(t, err)
	}
}

func completeKeepsTheKey(t *testing.T, f fixture) {
	l := f.locker(t, distlock.Config{})
	h, err := l.Acquire(background, "k")
	require.NoError(t, err)
	require.ErrorIs(t, h.Complete(background, 0), distlock.ErrInvalidArgument)
	require.ErrorContains(t, h.Complete(background, 30), "multiply 30 by its unit, such as time.Millisecond")
	require.NoError(t, h.Complete(background, 300*time.Millisecond))
	require.ErrorIs(t, h.Err(), distlock.ErrReleased)
	require.NoError(t, h.Release(background))
	require.NoError(t, h.Complete(background, time.Hour))

	long, err := l.Acquire(background, "long")
	require.NoError(t, err)
	f.requireEverywhere(t, "long", long.Token())
	require.NoError(t, long.Complete(background, time.Hour))
	f.requireEverywhere(t, "long", long.Token()+"/completed")

	next, err := l.WaitForLock(background, "k", time.Minute)
	require.NoError(t, err)
	require.GreaterOrEqual(t, time.Since(h.Info().AcquiredAt), 290*time.Millisecond)
	require.NoError(t, next.Release(background))
	require.ErrorIs(t, next.Complete(background, time.Hour), distlock.ErrReleased)
	f.requireFree(t, "k")

	lost, err := l.Acquire(background, "k")
	require.NoError(t, err)
	f.requireEverywhere(t, "k", lost.Token())
	for _, n := range f.nodes {
		n.delete(t, "k")
	}
	require.ErrorIs(t, lost.Complete(background, time.Hour), distlock.ErrLost)
	f.requireFree(t, "k")
}

// The next call restores the key on a node that has lost it, so each node may lose it in turn.
func aSuccessOutlivesItsNodes(t *testing.T, f fixture) {
	if len(f.nodes) < 3 {
		t.Skip("needs several nodes")
	}
	l := f.locker(t, distlock.Config{})
	ran, err := l.Once(background, "k", time.Hour, func(ctx context.Context) error {
		f.requireEverywhere(t, "k", distlock.FromContext(ctx).Token())
		return nil
	})
	require.NoError(t, err)
	require.True(t, ran)
	value := slices.Max(f.values(t, "k"))
	for _, c := range f.clients {
		f.requireEverywhere(t, "k", value)
		require.NoError(t, c.FlushAll(background).Err())
		ran, err = l.Once(background, "k", time.Hour, func(context.Context) error { t.Error("it ran twice"); return nil })
		require.NoError(t, err)
		require.False(t, ran)
	}
	f.requireEverywhere(t, "k", value)
	for _, c := range f.clients {
		require.InDelta(t, time.Hour, c.PTTL(background, "k").Val(), float64(time.Minute))
	}
}

func oneLeaderAtATime(t *testing.T, f fixture) {
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	var terms, leaders atomic.Int32
	var calls sync.WaitGroup
	for range 3 {
		l := f.locker(t, distlock.Config{TTL: 3 * time.Second})
		calls.Go(func() {
			for ctx.Err() == nil {
				err := l.Lead(ctx, "k", func(ctx context.Context) error {
					require.Equal(t, int32(1), leaders.Add(1))
					defer leaders.Add(-1)
					h := distlock.FromContext(ctx)
					require.NotZero(t, h.FencingToken())
					held := slices.DeleteFunc(f.values(t, "k"), func(v string) bool { return v != h.Token() })
					if !errors.Is(h.Err(), distlock.ErrLost) { // the lease may expire on a busy machine
						require.GreaterOrEqual(t, len(held), f.majority(), "the leader does not hold the lock")
					}
					if terms.Add(1) == 20 {
						cancel()
						<-ctx.Done()
					}
					return nil
				})
				if err != nil {
					require.Equal(t, context.Canceled, err)
				}
			}
		})
	}
	calls.Wait()
	require.GreaterOrEqual(t, terms.Load(), int32(20))
	f.requireFree(t, "k")
}

// The waiter's backoff is longer than the test, so it must learn of the success in another way.
func aSuccessJustAfterTheCall(t *testing.T, f fixture) {
	runner := f.locker(t, distlock.Config{})
	for round, period := range slices.Repeat([]time.Duration{time.Hour, time.Millisecond}, 5) {
		key := fmt.Sprint("job:", round)
		h, err := runner.Acquire(background, key)
		require.NoError(t, err)
		f.requireEverywhere(t, key, h.Token())
		succeed := sync.OnceFunc(func() { assert.NoError(t, h.Complete(background, period)) })
		waiter := f.locker(t, distlock.Config{
			RetryDelay: time.Hour, MaxRetryDelay: time.Hour, Trace: &distlock.Trace{Waiting: func(distlock.Event) { succeed() }},
		})
		ctx, cancel := context.WithTimeout(background, 20*time.Second)
		ran, err := waiter.Once(ctx, key, time.Hour, func(context.Context) error { return nil })
		cancel()
		require.NoError(t, err, "period %v", period)
		require.False(t, ran, "period %v", period)
	}
}
