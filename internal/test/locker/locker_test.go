package locker_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/test/tier"
)

func TestCloseEndsAWait(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{MaxRetries: distlock.RetryForever})
		store.lockAsOther("k", time.Hour)
		time.AfterFunc(time.Minute, func() { _ = l.Close() })
		start := time.Now()
		_, err := l.Acquire(context.Background(), "k")
		require.Equal(t, time.Minute, time.Since(start))
		require.ErrorIs(t, err, distlock.ErrClosed)
		require.ErrorIs(t, err, distlock.ErrHeld)
		require.ErrorContains(t, err, "; locker closed (attempts ")
	})
}

func TestHandlesStayUsableAfterClose(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		h, err := l.Acquire(context.Background(), "k", distlock.WithAutoExtend())
		require.NoError(t, err)
		require.NoError(t, l.Close())
		require.NoError(t, l.Close())
		_, err = l.Acquire(context.Background(), "other")
		require.ErrorIs(t, err, distlock.ErrClosed)
		time.Sleep(time.Hour)
		require.True(t, h.IsHeld())
		require.NoError(t, h.Release(context.Background()))
		require.Empty(t, store.owner("k"))
	})
}

func TestAKeyHasAtMostOneMiBAndErrorsShortenIt(t *testing.T) {
	l, store := newLocker(t, distlock.Config{KeyPrefix: "shop:"})
	longest := strings.Repeat("k", 1<<20-len("shop:"))
	requireShort := func(err, want error) {
		t.Helper()
		require.ErrorIs(t, err, want)
		require.Less(t, len(err.Error()), 2000)
	}
	_, err := l.TryAcquire(background, longest+"k")
	requireShort(err, distlock.ErrInvalidArgument)
	_, err = l.Inspect(background, longest+"k")
	requireShort(err, distlock.ErrInvalidArgument)
	require.Empty(t, store.calls)

	h, err := l.TryAcquire(background, longest)
	require.NoError(t, err)
	_, err = l.TryAcquire(background, longest)
	requireShort(err, distlock.ErrHeld)
	store.err = errors.New("WRONGTYPE " + longest)
	store.setVerdict("extend", backend.Rejected)
	requireShort(h.Extend(background, 0), distlock.ErrRejected)
	require.NoError(t, h.Release(background))
	requireShort(h.Extend(background, 0), distlock.ErrReleased)
}

func TestWaitForLockIgnoresMaxRetries(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{MaxRetries: distlock.NoRetries})
		store.lockAsOther("k", time.Minute)
		h, err := l.WaitForLock(context.Background(), "k", 2*time.Minute)
		require.NoError(t, err)
		require.NoError(t, h.Release(context.Background()))
	})
}

func TestWaitForLockFailsWithTheLastResult(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		store.lockAsOther("k", time.Hour)
		start := time.Now()
		_, err := l.WaitForLock(context.Background(), "k", 5*time.Second)
		require.ErrorIs(t, err, distlock.ErrHeld)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, 5*time.Second, time.Since(start))
	})
}

func TestAnInvalidCallSendsNoRequest(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{TTL: time.Minute, RestartGuard: time.Minute})
		ctx := context.Background()
		var nilContext context.Context
		acquire := func(key string, opts ...distlock.Option) error {
			_, err := l.Acquire(ctx, key, opts...)
			return err
		}
		_, noContext := l.Acquire(nilContext, "k")
		_, noContextWait := l.WaitForLock(nilContext, "k", time.Second)
		_, noWait := l.WaitForLock(ctx, "k", 0)
		_, negativeWait := l.WaitForLock(ctx, "k", -time.Second)
		_, noKeyTry := l.TryAcquire(ctx, "")
		_, noKeyLook := l.IsLocked(ctx, "")
		_, noKeyInspect := l.Inspect(ctx, "")
		for name, err := range map[string]error{
			"empty key":          acquire(""),
			"empty key, try":     noKeyTry,
			"empty key, look":    noKeyLook,
			"empty key, inspect": noKeyInspect,
			"empty key, Do":      l.Do(ctx, "", func(context.Context) error { return errors.New("ran") }),
			"nil function":       l.Do(ctx, "k", nil),
			"nil function, Lead": l.Lead(ctx, "k", nil),
			"nil option":         acquire("k", nil),
			"nil context":        noContext,
			"nil context, wait":  noContextWait,
			"TTL of 0":           acquire("k", distlock.WithTTL(0)),
			"TTL of 500µs":       acquire("k", distlock.WithTTL(500*time.Microsecond)),
			"negative TTL":       acquire("k", distlock.WithTTL(-time.Second)),
			"TTL over the guard": acquire("k", distlock.WithTTL(time.Minute+time.Millisecond)),
			"MaxHold of 0":       acquire("k", distlock.WithMaxHold(0)),
			"negative MaxHold":   acquire("k", distlock.WithMaxHold(-1)),
			"interval of 250ns":  acquire("k", distlock.WithRenewEvery(250)),
			"interval of 9ms":    acquire("k", distlock.WithRenewEvery(9*time.Millisecond)),
			"negative interval":  acquire("k", distlock.WithRenewEvery(-time.Second)),
			"no time to wait":    noWait,
			"negative wait":      negativeWait,
		} {
			require.ErrorIs(t, err, distlock.ErrInvalidArgument, name)
		}
		require.Empty(t, store.calls)

		h, err := l.Acquire(ctx, "k")
		require.NoError(t, err)
		require.ErrorIs(t, h.Extend(ctx, 9*time.Millisecond), distlock.ErrInvalidArgument)
		require.ErrorIs(t, h.Extend(ctx, -1), distlock.ErrInvalidArgument)
		require.ErrorIs(t, h.Extend(ctx, time.Hour), distlock.ErrInvalidArgument)
		require.ErrorIs(t, h.Extend(nilContext, 0), distlock.ErrInvalidArgument)
		require.ErrorIs(t, h.Release(nilContext), distlock.ErrInvalidArgument)
		require.Empty(t, store.requests("extend"))
		require.Empty(t, store.requests("release"))
		require.True(t, h.IsHeld())
		require.NoError(t, h.Release(ctx))
	})
}

func TestCloseEndsAllWaits(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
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
	})
}
