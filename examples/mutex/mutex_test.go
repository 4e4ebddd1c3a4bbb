package mutex_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/examples/mutex"
	"github.com/lilith/distlock/memory"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// twoProcesses returns a server, and the Mutex of the key "job" in each of two processes.
func twoProcesses(t *testing.T, opts ...distlock.Option) (server *memory.Server, a, b *mutex.Mutex) {
	t.Helper()
	server = new(memory.Server)
	open := func() *mutex.Mutex {
		locker, err := server.Locker(distlock.Config{})
		require.NoError(t, err)
		return mutex.New(locker, "job", opts...)
	}
	return server, open(), open()
}

// requireResult calls Unlock or Extend, and compares both of its results with want.
func requireResult(t *testing.T, call func() (bool, error), want error) {
	t.Helper()
	ok, err := call()
	require.ErrorIs(t, err, want)
	require.Equal(t, want == nil, ok)
}

func TestLockWaitsForFiveSecondsAndTryLockDoesNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, b := twoProcesses(t)
		began := time.Now()
		require.NoError(t, a.Lock())
		require.ErrorIs(t, b.TryLock(), distlock.ErrHeld)
		require.ErrorIs(t, a.TryLock(), distlock.ErrHeld, "it is not reentrant")
		require.Zero(t, time.Since(began))
		require.ErrorIs(t, b.Lock(), distlock.ErrHeld)
		require.Equal(t, 5*time.Second, time.Since(began))
		requireResult(t, a.Unlock, nil)
		require.NoError(t, b.TryLock())
	})
}

func TestTheLockExpiresEightSecondsAfterItsLastExtension(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, b := twoProcesses(t)
		require.NoError(t, a.Lock())
		time.Sleep(7 * time.Second)
		requireResult(t, a.Extend, nil)
		require.InDelta(t, 8, time.Until(a.Until()).Seconds(), 0.1)
		time.Sleep(7 * time.Second)
		require.ErrorIs(t, b.TryLock(), distlock.ErrHeld)
		require.NoError(t, b.Lock())
		requireResult(t, a.Extend, distlock.ErrLost)
		requireResult(t, a.Unlock, distlock.ErrLost)
		requireResult(t, b.Unlock, nil)
	})
}

func TestTheGraceOfTheLockerDoesNotShortenTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locker, err := memory.New(distlock.Config{Grace: 5 * time.Second})
		require.NoError(t, err)
		m := mutex.New(locker, "job")
		require.NoError(t, m.Lock())
		time.Sleep(7 * time.Second)
		requireResult(t, m.Extend, nil)
		requireResult(t, m.Unlock, nil)
	})
}

func TestAnUnlockedMutexFailsUntilItIsLockedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, _ := twoProcesses(t)
		for range 2 {
			requireResult(t, a.Unlock, distlock.ErrLost)
			requireResult(t, a.Extend, distlock.ErrLost)
			require.Empty(t, a.Value())
			require.NoError(t, a.Lock())
			require.NotEmpty(t, a.Value())
			requireResult(t, a.Unlock, nil)
		}
	})
}

func TestUnlockCanBeRepeatedAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, a, b := twoProcesses(t)
		require.NoError(t, a.Lock())
		server.SetDown(true)
		requireResult(t, a.Unlock, distlock.ErrUnavailable)
		server.SetDown(false)
		requireResult(t, a.Extend, distlock.ErrLost)
		requireResult(t, a.Unlock, nil)
		require.NoError(t, b.TryLock())
	})
}

func TestARepeatedUnlockSucceedsAndLeavesTheNextOwnerAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, a, b := twoProcesses(t)
		require.NoError(t, a.Lock())
		server.Delete(a.Name())
		require.NoError(t, b.TryLock())
		server.SetDown(true)
		requireResult(t, a.Unlock, distlock.ErrUnavailable)
		server.SetDown(false)
		requireResult(t, a.Unlock, nil)
		requireResult(t, b.Extend, nil)
	})
}

func TestARenewedLockOutlastsItsContextButNotItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, b := twoProcesses(t, distlock.WithMaxHold(150*time.Second))
		ctx, cancel := context.WithCancel(t.Context())
		require.NoError(t, a.LockContext(ctx))
		cancel()
		time.Sleep(150 * time.Second)
		require.ErrorIs(t, b.TryLock(), distlock.ErrHeld)
		time.Sleep(9 * time.Second)
		require.NoError(t, b.TryLock())
		requireResult(t, func() (bool, error) { return b.UnlockContext(ctx) }, nil)
	})
}

func TestGoroutinesThatShareAMutexTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, shared, _ := twoProcesses(t)
		var holders atomic.Int32
		var all sync.WaitGroup
		for range 50 {
			all.Go(func() {
				assert.NoError(t, shared.Lock())
				assert.EqualValues(t, 1, holders.Add(1))
				time.Sleep(time.Millisecond)
				holders.Add(-1)
				_, err := shared.Unlock()
				assert.NoError(t, err)
			})
		}
		all.Wait()
	})
}
