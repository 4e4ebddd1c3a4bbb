package memstore_test

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/memstore"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var background = context.Background()

func TestCompleteKeepsTheKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memstore.Server
		store := server.Store()
		req := backend.Request{Key: "k", Token: "a", TTL: time.Minute, Completed: "a/completed", Keep: time.Hour}
		require.Equal(t, backend.Denied, store.Complete(background, req).Verdict, "it is not held")
		require.Zero(t, store.Inspect(background, req).Succeeded)

		require.Equal(t, backend.Agreed, store.Acquire(background, req).Verdict)
		woken := 0
		for range 3 {
			server.Store().Await(req, func(bool) { woken++ })
		}
		for range 2 { // the second is a repeated request
			require.Equal(t, backend.Agreed, store.Complete(background, req).Verdict)
			require.Equal(t, 3, woken)
		}
		time.Sleep(59 * time.Minute)
		res := store.Inspect(background, req)
		require.True(t, res.Held)
		require.Equal(t, "a/completed", res.Owner)
		require.Equal(t, time.Minute, res.Remaining)
		require.InDelta(t, 59*time.Minute, res.Succeeded, float64(time.Second))
		res = store.Acquire(background, backend.Request{Key: "k", Token: "b", TTL: time.Minute})
		require.Equal(t, backend.Denied, res.Verdict)
		require.Equal(t, "a/completed", res.Owner)
		time.Sleep(time.Minute)
		res = store.Inspect(background, req)
		require.False(t, res.Held)
		require.InDelta(t, time.Hour, res.Succeeded, float64(time.Second))
	})
}

func TestCompleteWithoutAPeriodFreesTheKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memstore.Server
		store := server.Store()
		req := backend.Request{Key: "k", Token: "a", TTL: time.Minute, Completed: "a/completed"}
		store.Acquire(background, req)
		require.Equal(t, backend.Agreed, store.Complete(background, req).Verdict)
		res := store.Inspect(background, req)
		require.False(t, res.Held)
		require.Positive(t, res.Succeeded, "also at the same instant")
		other := backend.Request{Key: "k", Token: "b", TTL: time.Minute}
		require.Equal(t, backend.Agreed, store.Acquire(background, other).Verdict)
		require.Equal(t, backend.Agreed, store.Complete(background, req).Verdict, "repeated")
		require.Equal(t, "b", store.Inspect(background, req).Owner)
	})
}

func TestUnusedKeysAreDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memstore.Server
		l, err := server.Locker(distlock.Config{})
		require.NoError(t, err)
		for i := range 10_000 {
			_, err := l.Acquire(background, strconv.Itoa(i)) // each lease expires
			require.NoError(t, err)
			time.Sleep(time.Second)
		}
		require.Less(t, memstore.Keys(&server), 200)
	})
}
