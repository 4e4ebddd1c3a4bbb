//go:build integration

package migration_test

import (
	"net"
	"testing"
	"time"

	"github.com/bsm/redislock"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

func (w world) obtain(key string, options *redislock.Options) *redislock.Lock {
	w.Helper()
	lock, err := redislock.Obtain(w.ctx, w.client, key, time.Hour, options)
	require.NoError(w, err)
	return lock
}

func TestRedislockAndDistlockExcludeEachOther(t *testing.T) {
	w := newWorld(t, distlock.Config{})
	w.obtain("old", nil)
	w.requireHeld("old")
	w.acquire("new")
	_, err := redislock.Obtain(w.ctx, w.client, "new", time.Hour, nil)
	require.Equal(t, redislock.ErrNotObtained, err)
}

func TestRedislockOverwritesALockWhoseOwnerStartsWithItsToken(t *testing.T) {
	w := newWorld(t, distlock.Config{Owner: "billing-2"})
	handle := w.acquire("job")
	_, err := redislock.Obtain(w.ctx, w.client, "job", time.Hour, &redislock.Options{Token: "old-billing"})
	require.Equal(t, redislock.ErrNotObtained, err)
	w.obtain("job", &redislock.Options{Token: "billing"})
	require.ErrorIs(t, handle.Extend(w.ctx, 0), distlock.ErrLost)
}

func TestOnlyRefreshShortensALock(t *testing.T) {
	w := newWorld(t, distlock.Config{})
	require.NoError(t, w.obtain("old", nil).Refresh(w.ctx, 10*time.Minute, nil))
	w.requireExpiry("old", 10*time.Minute)
	require.NoError(t, w.acquire("new").Extend(w.ctx, 10*time.Minute))
	w.requireExpiry("new", time.Hour)
}

func TestCompleteLeavesACoolDownThatBothLibrariesRespect(t *testing.T) {
	w := newWorld(t, distlock.Config{})
	for key, coolDown := range map[string]time.Duration{"shorter": 10 * time.Minute, "longer": 2 * time.Hour} {
		handle := w.acquire(key)
		require.NoError(t, handle.Complete(w.ctx, time.Since(handle.Info().AcquiredAt)+coolDown))
		require.NoError(t, handle.Release(w.ctx))
		w.requireExpiry(key, coolDown)
		w.requireHeld(key)
		_, err := redislock.Obtain(w.ctx, w.client, key, time.Hour, nil)
		require.Equal(t, redislock.ErrNotObtained, err)
	}
}

func TestResumeNeedsTheTokenWithItsMetadata(t *testing.T) {
	w := newWorld(t, distlock.Config{})
	options := &redislock.Options{Token: "order-7", Metadata: " on web-1"}
	w.obtain("job", options)
	lock := w.obtain("job", options) // the same token gets the lock again
	status, err := w.locker.Inspect(w.ctx, "job")
	require.NoError(t, err)
	require.Equal(t, "order-7 on web-1", status.Token)
	_, err = w.locker.Resume(w.ctx, distlock.Info{Key: "job", Token: lock.Token()})
	require.ErrorIs(t, err, distlock.ErrLost)
	handle, err := w.locker.Resume(w.ctx, distlock.Info{Key: "job", Token: lock.Token() + lock.Metadata()})
	require.NoError(t, err)
	require.NoError(t, handle.Release(w.ctx))
	require.False(t, w.exists("job"))
}

func TestOnlyAGroupReleasesTheKeysThatItStillHas(t *testing.T) {
	w := newWorld(t, distlock.Config{})
	lock, err := redislock.ObtainMulti(w.ctx, w.client, []string{"old-1", "old-2"}, time.Hour, nil)
	require.NoError(t, err)
	group, err := w.locker.AcquireAll(w.ctx, []string{"new-1", "new-2"}, distlock.WithTTL(time.Hour), distlock.WithWait(0))
	require.NoError(t, err)
	w.delete("old-1", "new-1")
	require.Equal(t, redislock.ErrLockNotHeld, lock.Release(w.ctx))
	require.True(t, w.exists("old-2"))
	require.ErrorIs(t, group.Release(w.ctx), distlock.ErrLost)
	require.False(t, w.exists("new-2"))
}

func TestOnlyRedislockReturnsTheErrorOfTheNetwork(t *testing.T) {
	w := newWorld(t, distlock.Config{})
	w.server.Kill()
	var refused *net.OpError
	_, err := redislock.Obtain(w.ctx, w.client, "job", time.Hour, nil)
	require.ErrorAs(t, err, &refused)
	_, err = w.locker.TryAcquire(w.ctx, "job")
	require.ErrorIs(t, err, distlock.ErrUnavailable)
	require.NotErrorAs(t, err, &refused)
}

func TestOnlyDistlockLeavesACounterAndRejectsAnEmptyKey(t *testing.T) {
	w := newWorld(t, distlock.Config{})
	require.NoError(t, w.obtain("", nil).Release(w.ctx))
	_, err := w.locker.TryAcquire(w.ctx, "")
	require.ErrorIs(t, err, distlock.ErrInvalidArgument)
	require.NoError(t, w.acquire("new").Release(w.ctx))
	require.Equal(t, []string{"{new}:fence"}, w.client.Keys(w.ctx, "*").Val())
}
