package conformance_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// never is a backoff longer than any test. A waiter that gets the lock was notified.
const never = time.Hour

var notifiedOnly = distlock.Config{
	MaxRetries: distlock.RetryForever, RetryDelay: never, MaxRetryDelay: never, TTL: 2 * never,
	NodeTimeout: time.Minute, // the machine may be slow
}

// startWaiting calls Acquire for "k" in a goroutine, which sends the handle.
func startWaiting(ctx context.Context, t *testing.T, l *distlock.Locker) <-chan *distlock.Handle {
	t.Helper()
	got := make(chan *distlock.Handle, 1)
	began := make(chan struct{})
	go func() {
		redistest.MarkCaller(l)
		close(began)
		h, err := l.Acquire(ctx, "k")
		if err != nil && ctx.Err() == nil {
			t.Error(err)
		}
		got <- h
	}()
	<-began
	return got
}

func fifoInAProcess(t *testing.T, f fixture) {
	l := f.locker(t, notifiedOnly)
	h, err := l.Acquire(background, "k")
	require.NoError(t, err)
	// Otherwise a late node could grant the lock to a waiter, and would not have h's key.
	f.requireEverywhere(t, "k", h.Token())
	var order []<-chan *distlock.Handle
	for range 5 {
		order = append(order, startWaiting(background, t, l))
		requireWaiters(t, l, len(order))
	}
	for _, got := range order {
		require.NoError(t, h.Release(background))
		next := <-got
		require.Greater(t, next.FencingToken(), h.FencingToken())
		require.True(t, next.IsHeld())
		require.NotEqual(t, h.Token(), next.Token())
		f.requireEverywhere(t, "k", next.Token())
		h = next
	}
	require.NoError(t, h.Release(background))
	f.requireFree(t, "k")
}

func notifiesAnotherProcess(t *testing.T, f fixture) {
	h, err := f.locker(t, notifiedOnly).Acquire(background, "k")
	require.NoError(t, err)
	f.requireEverywhere(t, "k", h.Token()) // as above
	other := f.locker(t, notifiedOnly)
	got := startWaiting(background, t, other)
	f.requireSubscribed(t, other)
	require.NoError(t, h.Release(background))
	next := <-got
	require.Greater(t, next.FencingToken(), h.FencingToken())
	require.NoError(t, next.Release(background))
	f.requireFree(t, "k")
}

// requireSubscribed waits until l, the only waiter for "k", has subscribed at every node.
func (f fixture) requireSubscribed(t *testing.T, l *distlock.Locker) {
	t.Helper()
	requireWaiters(t, l, 1)
	for _, c := range f.clients { // in package memory it has subscribed by now
		require.Eventually(t, func() bool {
			return c.ZCard(background, "{k}:queue").Val() == 1
		}, 10*time.Second, time.Millisecond, "a node's queue is empty")
	}
}

func everyProcessIsServed(t *testing.T, f fixture) {
	var workers sync.WaitGroup
	for range 4 {
		cfg := notifiedOnly
		cfg.RetryDelay, cfg.MaxRetryDelay = 100*time.Millisecond, time.Second // a subscription may be lost
		l := f.locker(t, cfg)
		for range 3 {
			workers.Go(func() {
				for range 5 {
					h, err := l.Acquire(background, "k")
					if err != nil {
						t.Error(err)
						return
					}
					if err := h.Release(background); err != nil {
						t.Error(err)
					}
				}
			})
		}
	}
	workers.Wait()
	f.requireFree(t, "k")
}

func cancelledWaiter(t *testing.T, f fixture) {
	l := f.locker(t, notifiedOnly)
	h, err := l.Acquire(background, "k")
	require.NoError(t, err)
	ctx, cancel := context.WithCancelCause(background)
	got := startWaiting(ctx, t, l)
	requireWaiters(t, l, 1)
	cancel(errors.New("enough"))
	require.Nil(t, <-got)
	require.NoError(t, h.Release(background))
	f.requireFree(t, "k")
}

func cancelledDuringRelease(t *testing.T, f fixture) {
	cfg := notifiedOnly
	cfg.RetryDelay, cfg.MaxRetryDelay = time.Second, time.Second // a late release notifies no waiter
	l := f.locker(t, cfg)
	for range 50 {
		h, err := l.Acquire(background, "k")
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(background)
		got := startWaiting(ctx, t, l)
		requireWaiters(t, l, 1)
		go cancel()
		require.NoError(t, h.Release(background))
		if next := <-got; next != nil {
			require.NoError(t, next.Release(background))
		}
	}
	f.requireFree(t, "k")
}

func attemptsAreCounted(t *testing.T, f fixture) {
	h, err := f.locker(t, distlock.Config{}).Acquire(background, "k")
	require.NoError(t, err)
	f.requireEverywhere(t, "k", h.Token())
	l := f.locker(t, distlock.Config{MaxRetries: 2, RetryDelay: 20 * time.Millisecond})
	_, err = l.Acquire(background, "k")
	var alone *distlock.AcquisitionError
	require.ErrorAs(t, err, &alone)
	require.Equal(t, 3, alone.Attempts)

	var waiters sync.WaitGroup
	for range 8 {
		waiters.Go(func() {
			start := time.Now()
			_, err := l.Acquire(background, "k")
			if !errors.Is(err, distlock.ErrHeld) {
				t.Errorf("not held: %v", err)
			}
			if waited := time.Since(start); waited < 30*time.Millisecond { // half of 20 and 40
				t.Errorf("gave up after %v", waited)
			}
		})
	}
	waiters.Wait()
	require.NoError(t, h.Release(background))
}
