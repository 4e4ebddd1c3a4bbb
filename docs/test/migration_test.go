package docs_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/examples/mutex"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/memory"
	"github.com/lilith/distlock/single"
)

// averageWait returns how long Acquire waits for a held lock on average, in virtual time.
func averageWait(t *testing.T, cfg distlock.Config) (average time.Duration) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		owner, err := server.Locker(distlock.Config{TTL: 24 * time.Hour})
		require.NoError(t, err)
		_, err = owner.Acquire(t.Context(), "job")
		require.NoError(t, err)
		waiter, err := server.Locker(cfg)
		require.NoError(t, err)

		const calls = 100 // enough to average out the jitter
		start := time.Now()
		for range calls {
			_, err := waiter.Acquire(t.Context(), "job")
			require.ErrorIs(t, err, distlock.ErrHeld)
		}
		average = time.Since(start) / calls
	})
	return average
}

func TestMaxRetryDelayCapsRetryDelay(t *testing.T) {
	cfg := distlock.Config{MaxRetries: 1, RetryDelay: 10 * time.Second}
	require.LessOrEqual(t, averageWait(t, cfg), 2*time.Second)
	cfg.MaxRetryDelay = cfg.RetryDelay
	require.GreaterOrEqual(t, averageWait(t, cfg), 5*time.Second)
}

func TestTheMinimumTTLIsTenMilliseconds(t *testing.T) {
	_, err := distlock.Config{TTL: 10 * time.Millisecond}.Validate()
	require.NoError(t, err)
	_, err = distlock.Config{TTL: 9 * time.Millisecond}.Validate()
	require.ErrorIs(t, err, distlock.ErrInvalidArgument)
}

func TestInspectReplacesTheTTLAndMetadataOfRedislock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		locker, err := server.Locker(distlock.Config{Owner: "web-7"})
		require.NoError(t, err)
		handle, err := locker.Acquire(t.Context(), "job")
		require.NoError(t, err)
		time.Sleep(10 * time.Second)
		status, err := locker.Inspect(t.Context(), "job")
		require.NoError(t, err)
		require.Equal(t, 20*time.Second, status.Remaining)
		require.Equal(t, "web-7", status.Owner)
		require.Equal(t, handle.Token(), status.Token)

		server.Delete("job")
		status, err = locker.Inspect(t.Context(), "job")
		require.NoError(t, err)
		require.Zero(t, status.Remaining)
		require.Positive(t, time.Until(handle.ValidUntil()), "the handle does not notice the deletion")
	})
}

func portedMutex(ctx context.Context, locker *distlock.Locker, work func(context.Context) error) error {
	return locker.Do(ctx, "job", work, // work's context is cancelled if the lock is lost
		distlock.WithTTL(8*time.Second),   // redsync's default expiry
		distlock.WithWait(5*time.Second),  // about as long as redsync's 32 tries
		distlock.WithMaxHold(time.Minute)) // more than the work ever takes
}

func TestAPortedMutexFreesTheKeyOfAJobThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locker := newLocker(t, distlock.Config{})
		err := portedMutex(t.Context(), locker, func(ctx context.Context) error {
			time.Sleep(time.Minute)
			require.NoError(t, ctx.Err())
			time.Sleep(8*time.Second + time.Millisecond)
			locked, err := locker.IsLocked(t.Context(), "job")
			require.False(t, locked)
			return err
		})
		require.ErrorIs(t, err, distlock.ErrLost)
	})
}

func TestALockThatIsLeftToExpireIsNoLossAfterDetach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lost := make(chan string, 2)
		locker := newLocker(t, distlock.Config{Trace: &distlock.Trace{Lost: func(e distlock.Event) { lost <- e.Key }}})
		_, err := locker.Acquire(t.Context(), "forgotten")
		require.NoError(t, err)
		handle, err := locker.Acquire(t.Context(), "detached")
		require.NoError(t, err)
		_, err = handle.Detach()
		require.NoError(t, err)
		_, err = locker.TryAcquire(t.Context(), "detached")
		require.ErrorIs(t, err, distlock.ErrHeld)
		time.Sleep(time.Minute)
		require.Len(t, lost, 1)
		require.Equal(t, "forgotten", <-lost)
	})
}

func TestAPortedMutexWaitsForFiveSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locker, start := newLocker(t, distlock.Config{}), time.Now()
		err := portedMutex(t.Context(), locker, func(context.Context) error { return portedMutex(t.Context(), locker, work) })
		require.ErrorIs(t, err, distlock.ErrHeld)
		require.InDelta(t, 5, time.Since(start).Seconds(), 0.1)
	})
}

func TestTheDifferencesAreAsThePageSays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const tries = 1
		var server memory.Server
		owner, err := server.Locker(distlock.Config{})
		require.NoError(t, err)
		lease, err := owner.Acquire(t.Context(), "job", distlock.WithAutoExtend())
		require.NoError(t, err)
		defer lease.Release(t.Context())
		require.NoError(t, owner.Close())
		time.Sleep(time.Hour)
		require.True(t, lease.IsHeld(), "Close has ended the lease")

		locker, err := server.Locker(distlock.Config{MaxRetries: tries - 1})
		require.NoError(t, err)
		_, err = locker.Acquire(t.Context(), "job")
		var refusal *distlock.AcquisitionError
		require.ErrorAs(t, err, &refusal)
		require.Equal(t, 4, refusal.Attempts)
		require.ErrorIs(t, err, distlock.ErrHeld)
		require.NotEqual(t, distlock.ErrHeld, err)

		server.SetDown(true)
		defer server.SetDown(false)
		start := time.Now()
		_, err = locker.WaitForLock(t.Context(), "free", 10*time.Second)
		require.ErrorIs(t, err, distlock.ErrUnavailable)
		require.GreaterOrEqual(t, time.Since(start), 10*time.Second)
	})
}

func TestBesideAnOldProcessTryDoSkipsAJobAndOnceFails(t *testing.T) {
	servers, _ := redistest.Minis(t, 1)
	locker, old, err := newSingle(servers[0].Addr(), "")
	require.NoError(t, err)
	defer old.Close()
	defer locker.Close()
	ctx := t.Context()
	setNX := func() error { return old.Do(ctx, "SET", "myapp:job", "value", "NX", "PX", 30_000).Err() }

	require.NoError(t, setNX())
	ran, err := locker.TryDo(ctx, "job", work)
	require.NoError(t, err)
	require.False(t, ran)

	_, err = locker.Once(ctx, "job", time.Hour, work)
	require.ErrorIs(t, err, distlock.ErrHeld)

	servers[0].Del("myapp:job") // the old process has done the job
	ran, err = locker.Once(ctx, "job", time.Hour, func(context.Context) error {
		require.ErrorIs(t, setNX(), redis.Nil)
		return nil
	})
	require.NoError(t, err)
	require.True(t, ran)
}

func lockAndUnlock(ctx context.Context, locker *distlock.Locker, work func(context.Context) error) error {
	m := mutex.New(locker, "job", distlock.WithTTL(20*time.Second)) // was rs.NewMutex("job", redsync.WithExpiry(...))
	if err := m.LockContext(ctx); err != nil {
		return err
	}
	held, cancel := m.Handle().Context(ctx) // optional: tells the work to stop when the lock expires
	defer cancel()
	workErr := work(held)
	_, err := m.UnlockContext(ctx) // ErrLost if the lock has expired
	return errors.Join(workErr, err)
}

func TestTheMutexToCopyStopsWorkThatOutlastsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locker, start := newLocker(t, distlock.Config{}), time.Now()
		require.NoError(t, lockAndUnlock(t.Context(), locker, work))
		err := lockAndUnlock(t.Context(), locker, func(ctx context.Context) error { <-ctx.Done(); return nil })
		require.ErrorIs(t, err, distlock.ErrLost)
		require.InDelta(t, 20, time.Since(start).Seconds(), 0.3)
	})
}

func portedProgram(ctx context.Context, client redis.UniversalClient, work func(context.Context) error) error {
	locker, err := single.New(client, distlock.Config{NoWakeups: true}) // NoWakeups until no old process is left
	if err != nil {
		return err
	}
	defer locker.Close()
	return portedMutex(ctx, locker, work)
}

func TestAPortedProgramKeepsTheNamesOfItsKeys(t *testing.T) {
	servers, clients := redistest.Minis(t, 1)
	require.NoError(t, portedProgram(t.Context(), clients[0], func(context.Context) error {
		require.True(t, servers[0].Exists("job"))
		return nil
	}))
}

func TestTheTTLOfRedsyncOutlastsAnOutageOfFourSeconds(t *testing.T) {
	requireOutageAndGrace(t, distlock.Config{}, 4*time.Second, time.Second,
		func(ctx context.Context, locker *distlock.Locker, work func(context.Context) error) error {
			return locker.Do(ctx, "import", work, distlock.WithTTL(8*time.Second))
		})
}
