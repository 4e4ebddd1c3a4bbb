package locker_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/memstore"
	"github.com/lilith/distlock/internal/test/tier"
)

// busyServer returns a Locker whose server has the key "busy" for 30 s, for another process.
func busyServer(t *testing.T) (*memstore.Server, *distlock.Locker) {
	t.Helper()
	var server memstore.Server
	other, err := server.Locker(distlock.Config{})
	require.NoError(t, err)
	_, err = other.Acquire(t.Context(), "busy")
	require.NoError(t, err)
	l, err := server.Locker(distlock.Config{MaxRetries: distlock.RetryForever})
	require.NoError(t, err)
	return &server, l
}

func failingWork(context.Context) error { return errWork }

func TestTryDoSkipsAHeldKeyAndWaitsOnlyIfAsked(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		_, l := busyServer(t)
		for wait, opts := range map[time.Duration][]distlock.Option{0: nil, time.Second: {distlock.WithWait(time.Second)}} {
			began := time.Now()
			ran, err := l.TryDo(t.Context(), "busy", failingWork, opts...)
			require.NoError(t, err)
			require.False(t, ran)
			require.Equal(t, wait, time.Since(began))
		}
		ran, err := l.TryDo(t.Context(), "busy", failingWork, distlock.WithWait(time.Minute))
		require.True(t, ran)
		require.Equal(t, errWork, err)
	})
}

func TestTryDoRenewsItsLeaseAndReturnsTheErrorsOfDo(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		server, l := busyServer(t)
		ran, err := l.TryDo(t.Context(), "free", func(ctx context.Context) error {
			_, err := l.TryAcquire(ctx, "busy")
			time.Sleep(time.Hour)
			require.NoError(t, ctx.Err())
			server.Delete("free")
			<-ctx.Done()
			return err
		})
		require.True(t, ran)
		require.ErrorIs(t, err, distlock.ErrHeld)
		require.ErrorIs(t, err, distlock.ErrLost)
	})
}

func TestTryDoFailsIfItsWaitIsInterrupted(t *testing.T) {
	for _, want := range []error{distlock.ErrUnavailable, distlock.ErrClosed, context.Canceled} {
		tier.Seeded(t, func(t *testing.T) {
			server, l := busyServer(t)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			time.AfterFunc(time.Second, map[error]func(){
				distlock.ErrUnavailable: func() { server.SetDown(true) },
				distlock.ErrClosed:      func() { _ = l.Close() },
				context.Canceled:        cancel,
			}[want])
			ran, err := l.TryDo(ctx, "busy", failingWork, distlock.WithWait(10*time.Second))
			require.False(t, ran)
			require.ErrorIs(t, err, want)
			time.Sleep(time.Minute) // for Close to return
		})
	}
}

func TestTryDoDoesNotTakeItsCallerForAnotherOwner(t *testing.T) {
	for _, outer := range [][]distlock.Option{nil, {distlock.WithShared()}, {distlock.WithPermits(1)}} {
		tier.Seeded(t, func(t *testing.T) {
			_, l := busyServer(t)
			require.NoError(t, l.Do(t.Context(), "own", func(held context.Context) error {
				limited, cancel := context.WithTimeout(held, time.Minute)
				defer cancel()
				for _, ctx := range []context.Context{held, limited} {
					ran, err := l.TryDo(ctx, "own", failingWork)
					require.False(t, ran)
					require.ErrorIs(t, err, distlock.ErrHeld)
				}
				ran, err := l.TryDo(held, "own", failingWork, append(outer, distlock.WithReentry())...)
				require.True(t, ran)
				require.Equal(t, errWork, err)
				return nil
			}, outer...))
		})
	}
}

func TestTryDoSkipsACompletedJob(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		_, l := busyServer(t)
		_, err := l.Once(t.Context(), "job", time.Hour, func(context.Context) error { return nil })
		require.NoError(t, err)
		ran, err := l.TryDo(t.Context(), "job", failingWork)
		require.NoError(t, err)
		require.False(t, ran)
	})
}

func TestTryDoRejectsInvalidArguments(t *testing.T) {
	l, _ := newLocker(t, distlock.Config{})
	_, err := l.TryDo(t.Context(), "k", nil)
	require.ErrorIs(t, err, distlock.ErrInvalidArgument)
	var none context.Context
	_, err = l.TryDo(none, "k", failingWork)
	require.ErrorIs(t, err, distlock.ErrInvalidArgument)
}
