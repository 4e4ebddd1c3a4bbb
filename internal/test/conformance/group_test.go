package conformance_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

func allKeysOrNone(t *testing.T, f fixture) {
	l, keys := f.locker(t, distlock.Config{}), []string{"c", "a", "b", "a"}
	other, err := f.locker(t, distlock.Config{}).Acquire(background, "b")
	require.NoError(t, err)
	f.requireEverywhere(t, "b", other.Token())

	_, err = l.AcquireAll(background, keys, distlock.WithWait(0))
	var failed *distlock.AcquisitionError
	require.ErrorAs(t, err, &failed)
	require.ErrorIs(t, err, distlock.ErrHeld)
	require.Equal(t, "b", failed.Key)
	f.requireFree(t, "a")
	f.requireFree(t, "c")

	require.NoError(t, other.Release(background))
	f.requireFree(t, "b")
	g, err := l.AcquireAll(background, keys, distlock.WithWait(time.Minute))
	require.NoError(t, err)
	for _, key := range keys {
		f.requireEverywhere(t, key, g.Handle(key).Token())
	}
	require.NoError(t, g.Extend(background, time.Minute))
	require.NoError(t, g.Release(background))
	for _, key := range keys {
		f.requireFree(t, key)
	}
}

func aKeyDeletedDuringTheWait(t *testing.T, f fixture) {
	l := f.locker(t, distlock.Config{})
	other, err := f.locker(t, distlock.Config{}).Acquire(background, "b")
	require.NoError(t, err)
	f.requireEverywhere(t, "b", other.Token())
	var g *distlock.Group
	acquired := make(chan error, 1)
	go func() {
		redistest.MarkCaller(l)
		var err error
		g, err = l.AcquireAll(background, []string{"a", "b"}, distlock.WithWait(time.Minute))
		acquired <- err
	}()
	requireWaiters(t, l, 1)
	for _, n := range f.nodes {
		require.Eventually(t, func() bool { return n.get(t, "a") != "" }, 10*time.Second, time.Millisecond)
		n.delete(t, "a")
	}
	require.NoError(t, other.Release(background))
	require.NoError(t, <-acquired)
	require.NoError(t, g.Extend(background, 0))
	require.NoError(t, g.Release(background))
}

func oppositeOrdersFinish(t *testing.T, f fixture) {
	lockers := []*distlock.Locker{f.locker(t, distlock.Config{}), f.locker(t, distlock.Config{})}
	var inside atomic.Int32 // any two of the sets have a key in common
	work := func(ctx context.Context, g *distlock.Group) error {
		assert.EqualValues(t, 1, inside.Add(1))
		defer inside.Add(-1)
		return g.Extend(ctx, 0)
	}
	var wg sync.WaitGroup
	for i, keys := range [][]string{{"a", "b"}, {"b", "a"}, {"b", "c"}, {"c", "a"}, {"a", "b", "c"}, {"c", "b", "a"}} {
		wg.Go(func() {
			for range 5 {
				assert.NoError(t, lockers[i%2].DoAll(background, keys, work, distlock.WithWait(time.Minute)))
			}
		})
	}
	wg.Wait()
}
