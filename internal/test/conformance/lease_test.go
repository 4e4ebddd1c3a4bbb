package conformance_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

func acquireHoldRelease(t *testing.T, f fixture) {
	l := f.locker(t, distlock.Config{KeyPrefix: "p:"})
	h, err := l.Acquire(background, "k")
	require.NoError(t, err)
	require.True(t, h.IsHeld())
	require.Positive(t, h.FencingToken())
	held := 0
	for _, v := range f.values(t, "p:k") {
		if v == h.Token() {
			held++
		}
	}
	require.GreaterOrEqual(t, held, f.majority())
	require.NoError(t, h.Release(background))
	require.NoError(t, h.Release(background))
	f.requireFree(t, "p:k")
}

func secondOwner(t *testing.T, f fixture) {
	l := f.locker(t, distlock.Config{MaxRetries: 1, RetryDelay: time.Millisecond})
	h, err := l.Acquire(background, "k")
	require.NoError(t, err)
	_, err = f.locker(t, distlock.Config{}).TryAcquire(background, "k")
	require.ErrorIs(t, err, distlock.ErrHeld)
	_, err = l.Acquire(background, "k")
	require.ErrorIs(t, err, distlock.ErrHeld)
	require.NoError(t, h.Extend(background, 0), "the first owner still has it")
	require.NoError(t, h.Release(background))
}

func extendLengthens(t *testing.T, f fixture) {
	l := f.locker(t, distlock.Config{TTL: 5 * time.Second})
	h, err := l.Acquire(background, "k")
	require.NoError(t, err)
	require.NoError(t, h.Extend(background, time.Hour))
	require.NoError(t, h.Extend(background, time.Second), "it does not shorten the lease")
	long := 0
	for _, n := range f.nodes {
		if n.ttl(t, "k") > 59*time.Minute {
			long++
		}
	}
	require.GreaterOrEqual(t, long, f.majority())
	require.Greater(t, time.Until(h.ValidUntil()), 50*time.Minute)
	require.NoError(t, h.Release(background))
}

func expiredLease(t *testing.T, f fixture) {
	l := f.locker(t, distlock.Config{})
	h, err := l.WaitForLock(background, "k", time.Minute, distlock.WithTTL(150*time.Millisecond))
	require.NoError(t, err)
	<-h.Done()
	require.ErrorIs(t, h.Err(), distlock.ErrLost)
	other, err := l.WaitForLock(background, "k", time.Minute)
	require.NoError(t, err)
	require.Greater(t, other.FencingToken(), h.FencingToken())
	require.ErrorIs(t, h.Extend(background, 0), distlock.ErrLost)
	require.ErrorIs(t, h.Release(background), distlock.ErrLost)
	require.NoError(t, other.Extend(background, 0), "the key of the new owner is unchanged")
	require.NoError(t, other.Release(background))
}

func deletedKeys(t *testing.T, f fixture) {
	l := f.locker(t, distlock.Config{})
	h, err := l.Acquire(background, "k")
	require.NoError(t, err)
	f.requireEverywhere(t, "k", h.Token()) // a late grant would set the key again
	for _, n := range f.nodes {
		n.delete(t, "k")
	}
	require.ErrorIs(t, h.Extend(background, 0), distlock.ErrLost)
	require.False(t, h.IsHeld())
	f.requireFree(t, "k")
	require.ErrorIs(t, h.Release(background), distlock.ErrLost)
}

func waiterGetsIt(t *testing.T, f fixture) {
	l := f.locker(t, distlock.Config{RetryDelay: 5 * time.Millisecond, MaxRetryDelay: 20 * time.Millisecond})
	h, err := l.Acquire(background, "k")
	require.NoError(t, err)
	got := make(chan error, 1)
	go func() {
		redistest.MarkCaller(l)
		other, err := l.WaitForLock(background, "k", time.Minute)
		if err == nil {
			err = other.Release(background)
		}
		got <- err
	}()
	requireWaiters(t, l, 1)
	require.NoError(t, h.Release(background))
	require.NoError(t, <-got)
}

func wrongType(t *testing.T, f fixture) {
	if f.server != nil {
		t.Skip("package memory has locks only")
	}
	for _, c := range f.clients {
		require.NoError(t, c.HSet(background, "k", "f", "v").Err())
	}
	l := f.locker(t, distlock.Config{MaxRetries: distlock.RetryForever})
	_, err := l.Acquire(background, "k")
	require.ErrorIs(t, err, distlock.ErrRejected)
	require.ErrorContains(t, err, "WRONGTYPE")
	_, err = l.IsLocked(background, "k")
	require.ErrorIs(t, err, distlock.ErrRejected)
}

func inspectOwner(t *testing.T, f fixture) {
	l := f.locker(t, distlock.Config{TTL: time.Minute})
	status, err := l.Inspect(background, "k")
	require.NoError(t, err)
	require.False(t, status.Locked)
	require.Empty(t, status.Token)
	require.Len(t, status.Votes, len(f.nodes))
	h, err := l.Acquire(background, "k")
	require.NoError(t, err)
	require.Eventually(t, func() bool { // a late node may still get its request
		status, err = l.Inspect(background, "k")
		return err == nil && status.FencingToken == h.FencingToken()
	}, 10*time.Second, time.Millisecond)
	require.True(t, status.Locked)
	require.Equal(t, h.Token(), status.Token)
	require.InDelta(t, time.Minute, status.Remaining, float64(30*time.Second))
	require.NoError(t, h.Release(background))
	locked, err := l.IsLocked(background, "k")
	require.NoError(t, err)
	require.False(t, locked)
}

func emptyValue(t *testing.T, f fixture) {
	for _, n := range f.nodes {
		require.True(t, n.setNX(t, "k", "", time.Minute))
	}
	l := f.locker(t, distlock.Config{})
	_, err := l.TryAcquire(background, "k")
	require.ErrorIs(t, err, distlock.ErrHeld)
	locked, err := l.IsLocked(background, "k")
	require.NoError(t, err)
	require.True(t, locked)
}

func specialKeys(t *testing.T, f fixture) {
	l := f.locker(t, distlock.Config{})
	for _, key := range []string{"a b", "{user:1}:export", "a}b", "{}x", "x{y", "\x00\xff", "naïve ключ", "k:fence"} {
		h, err := l.Acquire(background, key)
		require.NoError(t, err, "%q", key)
		_, err = l.TryAcquire(background, key)
		require.ErrorIs(t, err, distlock.ErrHeld, "%q", key)
		require.NoError(t, h.Release(background), "%q", key)
	}
}

func everyKeyExpires(t *testing.T, f fixture) {
	if f.server != nil {
		t.Skip("package memory stores no other keys beside a lock")
	}
	l := f.locker(t, distlock.Config{TTL: 10 * time.Second})
	h, err := l.Acquire(background, "k")
	require.NoError(t, err)
	require.NoError(t, h.Extend(background, time.Minute))
	_, err = l.TryAcquire(background, "k")
	require.ErrorIs(t, err, distlock.ErrHeld)
	require.NoError(t, h.Release(background))
	for _, c := range f.clients {
		keys, err := c.Keys(background, "*").Result()
		require.NoError(t, err)
		for _, key := range keys {
			ttl, err := c.PTTL(background, key).Result()
			require.NoError(t, err)
			require.NotEqual(t, time.Duration(-1), ttl, "%q has no TTL", key)
			require.LessOrEqual(t, ttl, 7*24*time.Hour)
		}
	}
}

func tokensRise(t *testing.T, f fixture) {
	var inside atomic.Int32
	var mu sync.Mutex
	var last int64
	var wg sync.WaitGroup
	for range 4 {
		l := f.locker(t, distlock.Config{
			MaxRetries: distlock.RetryForever, RetryDelay: 2 * time.Millisecond, MaxRetryDelay: 20 * time.Millisecond,
		})
		wg.Go(func() {
			for range 10 {
				h, err := l.Acquire(background, "k")
				if err != nil {
					t.Error(err)
					return
				}
				if inside.Add(1) != 1 {
					t.Error("two holders")
				}
				mu.Lock()
				if h.FencingToken() <= last {
					t.Errorf("token %d after %d", h.FencingToken(), last)
				}
				last = h.FencingToken()
				mu.Unlock()
				inside.Add(-1)
				if err := h.Release(background); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
}

func doRenews(t *testing.T, f fixture) {
	l := f.locker(t, distlock.Config{TTL: 3 * time.Second}) // each renewal may be two seconds late
	err := l.Do(background, "k", func(ctx context.Context) error {
		select {
		case <-time.After(4200 * time.Millisecond):
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	})
	require.NoError(t, err)
	f.requireFree(t, "k")
}

func plainSetNX(t *testing.T, f fixture) {
	l := f.locker(t, distlock.Config{})
	for _, n := range f.nodes {
		require.True(t, n.setNX(t, "k", "a peer's token", time.Minute))
	}
	_, err := l.TryAcquire(background, "k")
	require.ErrorIs(t, err, distlock.ErrHeld)
	for _, n := range f.nodes {
		n.delete(t, "k")
	}
	h, err := l.Acquire(background, "k")
	require.NoError(t, err)
	refused := 0
	for _, n := range f.nodes {
		if !n.setNX(t, "k", "a peer's token", time.Minute) {
			refused++
		}
	}
	require.GreaterOrEqual(t, refused, f.majority())
	require.NoError(t, h.Release(background))
}
