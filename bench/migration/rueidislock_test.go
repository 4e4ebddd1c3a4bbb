//go:build integration

package migration_test

import (
	"context"
	"testing"
	"time"

	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

const rueidisPrefix = "rueidislock:0:"

func (w world) rueidis() rueidislock.Locker {
	w.Helper()
	locker, err := rueidislock.NewLocker(rueidislock.LockerOption{
		ClientOption: rueidis.ClientOption{InitAddress: []string{w.server.Addr()}},
		KeyMajority:  1, KeyValidity: time.Hour, TryNextAfter: time.Minute,
	})
	require.NoError(w, err)
	w.Cleanup(locker.Close)
	return locker
}

func TestRueidislockWithOneKeyAndDistlockExcludeEachOther(t *testing.T) {
	w := newWorld(t, distlock.Config{KeyPrefix: rueidisPrefix})
	old := w.rueidis()
	_, release, err := old.TryWithContext(w.ctx, "old")
	require.NoError(t, err)
	defer release()
	w.requireHeld("old")

	handle := w.acquire("new")
	_, _, err = old.TryWithContext(w.ctx, "new")
	require.ErrorIs(t, err, rueidislock.ErrNotLocked)
	time.AfterFunc(100*time.Millisecond, func() { _ = handle.Release(w.ctx) })
	_, release, err = old.WithContext(w.ctx, "new")
	require.NoError(t, err)
	release()
}

func TestOnlyRueidislockReleasesWhenItsContextEnds(t *testing.T) {
	w := newWorld(t, distlock.Config{KeyPrefix: rueidisPrefix})
	ctx, cancel := context.WithCancel(w.ctx)
	defer cancel()
	_, _, err := w.rueidis().WithContext(ctx, "old")
	require.NoError(t, err)
	handle, err := w.locker.Acquire(ctx, "new", distlock.WithTTL(time.Hour), distlock.WithAutoExtend())
	require.NoError(t, err)
	cancel()
	require.Eventually(t, func() bool { return !w.exists(rueidisPrefix + "old") }, time.Minute, time.Millisecond)
	require.True(t, w.exists(rueidisPrefix+"new"))
	require.NoError(t, handle.Release(ctx))
}

func TestOnlyRueidislockNoticesADeletedKeyAtOnce(t *testing.T) {
	w := newWorld(t, distlock.Config{KeyPrefix: rueidisPrefix})
	held, release, err := w.rueidis().WithContext(w.ctx, "old")
	require.NoError(t, err)
	defer release()
	handle := w.acquire("new")
	w.delete(rueidisPrefix+"old", rueidisPrefix+"new")
	<-held.Done()
	require.NoError(t, w.ctx.Err())
	require.True(t, handle.IsHeld())
}
