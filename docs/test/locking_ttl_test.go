package docs_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/memory"
)

func importWithGrace(ctx context.Context, locker *distlock.Locker, work func(context.Context) error) error {
	return locker.Do(ctx, "import", work, distlock.WithTTL(time.Minute), distlock.WithGrace(20*time.Second))
}

func TestTheChosenTTLOutlastsItsOutageAndLeavesItsGrace(t *testing.T) {
	requireOutageAndGrace(t, distlock.Config{}, 25*time.Second, 20*time.Second, importWithGrace)
}

// requireOutageAndGrace requires that the lease of "import" outlasts the outage, and that a longer one leaves its work the grace.
func requireOutageAndGrace(
	t *testing.T, cfg distlock.Config, outage, grace time.Duration,
	do func(context.Context, *distlock.Locker, func(context.Context) error) error,
) {
	for start := time.Duration(0); start < 14*time.Second; start += 700 * time.Millisecond { // all over one renewal interval
		synctest.Test(t, func(t *testing.T) {
			var server memory.Server
			locker, err := server.Locker(cfg)
			require.NoError(t, err)
			err = do(t.Context(), locker, func(ctx context.Context) error {
				time.Sleep(start)
				server.SetDown(true)
				time.Sleep(outage)
				server.SetDown(false)
				time.Sleep(time.Minute)
				require.NoError(t, ctx.Err())

				server.SetDown(true)
				<-ctx.Done()
				server.SetDown(false)
				status, err := locker.Inspect(t.Context(), "import")
				require.GreaterOrEqual(t, status.Remaining, grace)
				return err
			})
			require.ErrorIs(t, err, distlock.ErrLost)
		})
	}
}

func TestALeaderThatRenewsOftenOutlastsAnOutageButNotItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		locker, err := server.Locker(distlock.Config{RenewEvery: 250 * time.Millisecond})
		require.NoError(t, err)
		ctx, resign := context.WithCancel(t.Context())
		require.ErrorIs(t, locker.Lead(ctx, "dispatcher", func(ctx context.Context) error {
			defer resign()
			server.SetDown(true)
			time.Sleep(20 * time.Second) // The grace takes 5 s of the lease.
			server.SetDown(false)
			time.Sleep(time.Minute)
			require.NoError(t, ctx.Err())
			server.Delete("dispatcher")
			time.Sleep(251 * time.Millisecond)
			return context.Cause(ctx)
		}), distlock.ErrLost)
	})
}

func mergeForMinutes(ctx context.Context, locker *distlock.Locker, work func(context.Context) error) error {
	return locker.Do(ctx, "merge", work, distlock.WithTTL(30*time.Second), distlock.WithMaxHold(10*time.Minute))
}

func TestALongLockFitsUnderAShortGuard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locker := newLocker(t, distlock.Config{MinReplicas: 1, FailoverGuard: 30 * time.Second})
		_, err := locker.Acquire(t.Context(), "merge", distlock.WithTTL(10*time.Minute))
		require.ErrorIs(t, err, distlock.ErrInvalidArgument)

		began := time.Now()
		err = mergeForMinutes(t.Context(), locker, func(ctx context.Context) error { <-ctx.Done(); return nil })
		require.ErrorIs(t, err, distlock.ErrLost)
		require.WithinRange(t, time.Now(), began.Add(10*time.Minute), began.Add(10*time.Minute+30*time.Second))
	})
}
