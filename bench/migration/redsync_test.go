//go:build integration

package migration_test

import (
	"context"
	"testing"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/bench/internal/servertest"
	example "github.com/lilith/distlock/examples/mutex"
	"github.com/lilith/distlock/redlock"
)

func (w world) mutex(key string, options ...redsync.Option) *redsync.Mutex {
	return redsync.New(goredis.NewPool(w.client)).NewMutex(key, append(options, redsync.WithExpiry(time.Hour))...)
}

func TestRedsyncAndDistlockExcludeEachOther(t *testing.T) {
	w := newWorld(t, distlock.Config{})
	require.NoError(t, w.mutex("old").TryLock())
	w.requireHeld("old")
	w.acquire("new")
	var taken *redsync.ErrTaken
	require.ErrorAs(t, w.mutex("new").TryLock(), &taken)
}

func TestOnlyDistlockReportsTheDeadlineThatEndedAWait(t *testing.T) {
	w := newWorld(t, distlock.Config{})
	w.acquire("job")
	ctx, cancel := context.WithTimeout(w.ctx, time.Second)
	defer cancel()
	require.Equal(t, redsync.ErrFailed, w.mutex("job").LockContext(ctx))
	_, err := w.locker.Acquire(w.ctx, "job", distlock.WithWait(time.Second))
	require.ErrorIs(t, err, distlock.ErrHeld)
	require.ErrorIs(t, err, context.DeadlineExceeded)
}

func TestOnlyDistlockReleasesWithACancelledContext(t *testing.T) {
	w := newWorld(t, distlock.Config{})
	mutex, handle := w.mutex("old"), w.acquire("new")
	require.NoError(t, mutex.Lock())
	_, err := mutex.UnlockContext(w.cancelled())
	require.ErrorIs(t, err, context.Canceled)
	require.True(t, w.exists("old"))
	require.NoError(t, handle.Release(w.cancelled()))
	require.False(t, w.exists("new"))
}

func TestOnlyRedsyncFailsASecondUnlock(t *testing.T) {
	w := newWorld(t, distlock.Config{})
	mutex, handle := w.mutex("old"), w.acquire("new")
	require.NoError(t, mutex.Lock())
	_, err := mutex.Unlock()
	require.NoError(t, err)
	_, err = mutex.Unlock()
	require.ErrorIs(t, err, redsync.ErrLockAlreadyExpired)
	require.NoError(t, handle.Release(w.ctx))
	require.NoError(t, handle.Release(w.ctx))
	require.ErrorIs(t, handle.Extend(w.ctx, 0), distlock.ErrReleased)
}

func TestOnlyDistlockEndsALeaseWhoseReleaseFailsAndRepeatsIt(t *testing.T) {
	w := newWorld(t, distlock.Config{})
	mutex, handle := w.mutex("old"), w.acquire("new")
	require.NoError(t, mutex.Lock())
	require.NoError(t, w.client.ConfigSet(w.ctx, "min-replicas-to-write", "1").Err())
	_, err := mutex.Unlock()
	require.Error(t, err)
	require.ErrorIs(t, handle.Release(w.ctx), distlock.ErrUnavailable)
	require.NoError(t, w.client.ConfigSet(w.ctx, "min-replicas-to-write", "0").Err())
	require.ErrorIs(t, handle.Extend(w.ctx, 0), distlock.ErrReleased)
	require.Eventually(t, func() bool { return !w.exists("new") }, time.Minute, 10*time.Millisecond)
	_, err = mutex.Extend()
	require.NoError(t, err)
}

func TestOnlyRedsyncRestoresAKeyOnOneServer(t *testing.T) {
	w := newWorld(t, distlock.Config{})
	mutex, handle := w.mutex("old", redsync.WithSetNXOnExtend()), w.acquire("new")
	require.NoError(t, mutex.Lock())
	w.delete("old", "new")
	extended, err := mutex.Extend()
	require.NoError(t, err)
	require.True(t, extended)
	require.True(t, handle.IsHeld(), "it sends no request")
	require.ErrorIs(t, handle.Extend(w.ctx, 0), distlock.ErrLost)
}

func TestAnExtensionRestoresTheKeyOnAMinority(t *testing.T) {
	t.Parallel()
	var clients []redis.UniversalClient
	for _, s := range servertest.Start(t, 3) {
		clients = append(clients, newClient(t, s))
	}
	locker, err := redlock.New(clients, distlock.Config{TTL: time.Hour, NodeTimeout: time.Minute, NoRecovery: true})
	require.NoError(t, err)
	defer locker.Close()
	handle, err := locker.TryAcquire(t.Context(), "job")
	require.NoError(t, err)
	for _, client := range clients {
		require.Eventually(t, func() bool { return client.Exists(t.Context(), "job").Val() == 1 }, time.Minute, time.Millisecond)
	}
	require.NoError(t, clients[0].Del(t.Context(), "job").Err())
	require.Eventually(t, func() bool {
		return handle.Extend(t.Context(), 0) == nil && clients[0].Get(t.Context(), "job").Val() == handle.Token()
	}, time.Minute, time.Millisecond)
}

func TestResumeTakesRedsyncsValueAndExtendsTheKey(t *testing.T) {
	w := newWorld(t, distlock.Config{TTL: 2 * time.Hour})
	mutex := w.mutex("old")
	require.NoError(t, mutex.Lock())
	handle, err := w.locker.Resume(w.ctx, distlock.Info{Key: "old", Token: mutex.Value()})
	require.NoError(t, err)
	w.requireExpiry("old", 2*time.Hour)
	require.NoError(t, handle.Release(w.ctx))
	_, err = w.locker.Resume(w.ctx, distlock.Info{Key: "old", Token: mutex.Value()})
	require.ErrorIs(t, err, distlock.ErrLost)

	info, err := w.acquire("new").Detach()
	require.NoError(t, err)
	unlocked, err := w.mutex("new", redsync.WithValue(info.Token)).Unlock()
	require.NoError(t, err)
	require.True(t, unlocked)
}

// A lockUnlocker is the interface behind which programs keep redsync.
type lockUnlocker interface {
	TryLock() error
	Unlock() (bool, error)
	Extend() (bool, error)
	Value() string
}

func TestTheExampleMutexAndRedsyncsAreInterchangeable(t *testing.T) {
	w := newWorld(t, distlock.Config{})
	old, ported := w.mutex("job"), example.New(w.locker, "job", distlock.WithTTL(time.Hour))
	succeeds := func(ok bool, err error) bool { return ok && err == nil }
	for holder, other := range map[lockUnlocker]lockUnlocker{old: ported, ported: old} {
		require.NoError(t, holder.TryLock())
		require.Error(t, other.TryLock())
		require.False(t, succeeds(other.Unlock()))
		require.Equal(t, holder.Value(), w.client.Get(w.ctx, "job").Val())
		require.True(t, succeeds(holder.Extend()))
		require.True(t, succeeds(holder.Unlock()))
		require.False(t, succeeds(holder.Unlock()))
		require.False(t, succeeds(holder.Extend()))
	}
}
