package conformance_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
)

func earlyRenewalsFindALostKey(t *testing.T, f fixture) {
	eachCallFindsALostKey(t, f, distlock.Config{}, distlock.WithRenewEvery(20*time.Millisecond))
}

func theConfigProtectsEachCall(t *testing.T, f fixture) {
	cfg := distlock.Config{Grace: 20 * time.Minute, RenewEvery: 20 * time.Millisecond}
	eachCallFindsALostKey(t, f, cfg, distlock.WithAutoExtend())
}

// eachCallFindsALostKey has leases whose usual renewal comes only after the test has given up. Each call gets often.
func eachCallFindsALostKey(t *testing.T, f fixture, cfg distlock.Config, often distlock.Option) {
	cfg.TTL = time.Hour
	l := f.locker(t, cfg)
	ctx, cancel := context.WithTimeout(background, time.Minute)
	defer cancel()
	errStopped := errors.New("the work has stopped")
	losesItsKey := func(ctx context.Context) error {
		h := distlock.FromContext(ctx)
		require.WithinDuration(t, time.Now().Add(cfg.TTL-cfg.Grace), h.ValidUntil(), 5*time.Minute, h.Key())
		require.Eventually(t, func() bool { return h.Info().Extensions > 1 }, 30*time.Second, time.Millisecond)
		for ctx.Err() == nil { // A renewal may put the key back on a node before the others have lost it.
			for _, n := range f.nodes {
				n.delete(t, scripts.PermitKey(h.Key(), h.Permit()))
			}
			time.Sleep(time.Millisecond)
		}
		require.ErrorIs(t, context.Cause(ctx), distlock.ErrLost, h.Key())
		return errStopped
	}
	hold := func(h *distlock.Handle, err error) error {
		require.NoError(t, err)
		held, cancel := h.Context(ctx)
		defer cancel()
		return errors.Join(losesItsKey(held), h.Release(ctx))
	}
	result := func(_ bool, err error) error { return err }
	moved, err := l.Acquire(ctx, "Resume")
	require.NoError(t, err)
	f.requireEverywhere(t, "Resume", moved.Token())
	info, err := moved.Detach()
	require.NoError(t, err)
	for i, err := range []error{
		hold(l.Acquire(ctx, "Acquire", often)),
		hold(l.TryAcquire(ctx, "TryAcquire", often)),
		hold(l.WaitForLock(ctx, "WaitForLock", time.Minute, often)),
		hold(l.Resume(ctx, info, often)),
		l.Do(ctx, "Do", losesItsKey, often),
		l.Do(ctx, "reader", losesItsKey, often, distlock.WithShared()),
		l.Do(ctx, "permit", losesItsKey, often, distlock.WithPermits(2)),
		l.DoAll(ctx, []string{"DoAll", "other"}, func(ctx context.Context, _ *distlock.Group) error { return losesItsKey(ctx) }, often),
		result(l.TryDo(ctx, "TryDo", losesItsKey, often)),
		result(l.Once(ctx, "Once", time.Hour, losesItsKey, often)),
	} {
		require.ErrorIs(t, err, distlock.ErrLost, "call %d", i)
		require.ErrorIs(t, err, errStopped, "call %d", i)
	}

	leading, resign := context.WithCancel(ctx)
	defer resign()
	require.ErrorIs(t, l.Lead(leading, "Lead", func(ctx context.Context) error {
		defer resign()
		return losesItsKey(ctx)
	}, often), errStopped)
}
