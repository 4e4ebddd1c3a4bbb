package memstore_test

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/memstore"
	"github.com/lilith/distlock/internal/test/tier"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	background = context.Background()
	inspection = backend.InspectRequest{Key: "k"}
)

func attemptOf(token string) backend.AcquireRequest {
	return backend.AcquireRequest{Key: "k", Token: token, TTL: time.Minute}
}

// completion returns the request that completes the lease of the token "a".
func completion(keep time.Duration) backend.CompleteRequest {
	return backend.CompleteRequest{
		ReleaseRequest: backend.ReleaseRequest{Key: "k", Token: "a", TTL: time.Minute, Wake: true}, Record: "a/completed", Keep: keep,
	}
}

func TestCompleteKeepsTheKey(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		store := server.Store()
		req := completion(time.Hour)
		require.Equal(t, backend.Denied, store.Complete(background, req).Verdict, "it is not held")
		require.Zero(t, store.Inspect(background, inspection).Succeeded)

		require.Equal(t, backend.Agreed, store.Acquire(background, attemptOf("a")).Verdict)
		woken := 0
		for range 3 {
			server.Store().Await(backend.AwaitRequest{Key: "k", Record: req.Record, OnWake: func(bool) { woken++ }})
		}
		for range 2 { // the second is a repeated request
			require.Equal(t, backend.Agreed, store.Complete(background, req).Verdict)
			require.Equal(t, 3, woken)
		}
		time.Sleep(59 * time.Minute)
		res := store.Inspect(background, inspection)
		require.True(t, res.Held)
		require.Equal(t, "a/completed", res.Owner)
		require.Equal(t, time.Minute, res.Remaining)
		require.InDelta(t, 59*time.Minute, res.Succeeded, float64(time.Second))
		refusal := store.Acquire(background, attemptOf("b"))
		require.Equal(t, backend.Denied, refusal.Verdict)
		require.Equal(t, "a/completed", refusal.Owner)
		time.Sleep(time.Minute)
		res = store.Inspect(background, inspection)
		require.False(t, res.Held)
		require.InDelta(t, time.Hour, res.Succeeded, float64(time.Second))
	})
}

func TestCompleteWithoutAPeriodFreesTheKey(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		store := server.Store()
		req := completion(0)
		store.Acquire(background, attemptOf("a"))
		require.Equal(t, backend.Agreed, store.Complete(background, req).Verdict)
		res := store.Inspect(background, inspection)
		require.False(t, res.Held)
		require.Positive(t, res.Succeeded, "also at the same instant")
		require.Equal(t, backend.Agreed, store.Acquire(background, attemptOf("b")).Verdict)
		require.Equal(t, backend.Agreed, store.Complete(background, req).Verdict, "repeated")
		require.Equal(t, "b", store.Inspect(background, inspection).Owner)
	})
}

func TestUnusedKeysAreDeleted(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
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
