package conformance_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

func waitIsLimited(t *testing.T, f fixture) {
	l := f.locker(t, distlock.Config{MaxRetries: distlock.RetryForever})
	err := l.Do(background, "k", func(ctx context.Context) error {
		f.requireEverywhere(t, "k", distlock.FromContext(ctx).Token())
		_, err := l.Acquire(background, "k", distlock.WithWait(20*time.Millisecond))
		require.ErrorIs(t, err, distlock.ErrHeld)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		return ctx.Err()
	}, distlock.WithWait(time.Nanosecond))
	require.NoError(t, err)
	f.requireFree(t, "k")
}

func nestedCalls(t *testing.T, f fixture) {
	l := f.locker(t, distlock.Config{MaxRetries: distlock.RetryForever})
	err := l.Do(background, "k", func(ctx context.Context) error {
		outer := distlock.FromContext(ctx)
		_, err := l.Acquire(ctx, "k")
		require.ErrorIs(t, err, distlock.ErrHeld)
		require.NoError(t, l.Do(ctx, "k", func(ctx context.Context) error {
			require.Same(t, outer, distlock.FromContext(ctx))
			return nil
		}, distlock.WithReentry()))
		f.requireEverywhere(t, "k", outer.Token())
		return ctx.Err()
	})
	require.NoError(t, err)
	f.requireFree(t, "k")
}
