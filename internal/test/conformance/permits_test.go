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
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

// takePermit gets one of n permits of "k", and waits until every node has it.
func (f fixture) takePermit(t *testing.T, l *distlock.Locker, n int) *distlock.Handle {
	t.Helper()
	h, err := l.TryAcquire(background, "k", distlock.WithPermits(n))
	require.NoError(t, err)
	f.requireEverywhere(t, scripts.PermitKey("k", h.Permit()), h.Token())
	return h
}

func permitsAreLocks(t *testing.T, f fixture) {
	held := make(map[int]*distlock.Handle)
	for range 3 {
		h := f.takePermit(t, f.locker(t, distlock.Config{}), 3)
		held[h.Permit()] = h
	}
	require.Len(t, held, 3)
	l := f.locker(t, distlock.Config{})
	for n := 1; n <= 3; n++ {
		_, err := l.TryAcquire(background, "k", distlock.WithPermits(n))
		require.ErrorIs(t, err, distlock.ErrHeld)
	}
	require.Equal(t, 3, f.takePermit(t, l, 4).Permit())

	for permit, h := range held {
		require.NoError(t, h.Extend(background, time.Hour))
		require.NoError(t, h.Release(background))
		f.requireFree(t, scripts.PermitKey("k", permit))
		next := f.takePermit(t, l, 3)
		require.Equal(t, permit, next.Permit())
		require.Greater(t, next.FencingToken(), h.FencingToken())
	}
}

func everyFreePermitIsFound(t *testing.T, f fixture) {
	const n = 12
	lockers := []*distlock.Locker{f.locker(t, distlock.Config{}), f.locker(t, distlock.Config{}), f.locker(t, distlock.Config{})}
	var holders [n]atomic.Int32
	var callers sync.WaitGroup
	for i := range n {
		callers.Go(func() {
			if h, err := lockers[i%3].TryAcquire(background, "k", distlock.WithPermits(n)); assert.NoError(t, err) {
				assert.EqualValues(t, 1, holders[h.Permit()].Add(1))
			}
		})
	}
	callers.Wait()
}

func aPermitNotifiesAnotherProcess(t *testing.T, f fixture) {
	here, there := f.locker(t, notifiedOnly), f.locker(t, notifiedOnly)
	held := []*distlock.Handle{f.takePermit(t, here, 3), f.takePermit(t, here, 3), f.takePermit(t, here, 3)}
	got := make(chan *distlock.Handle)
	for range 3 {
		go func() {
			redistest.MarkCaller(there)
			h, err := there.Acquire(background, "k", distlock.WithPermits(3))
			assert.NoError(t, err)
			got <- h
		}()
	}
	requireWaiters(t, there, 3)
	require.NoError(t, held[2].Release(background))
	require.Equal(t, 2, (<-got).Permit())
	require.NoError(t, held[1].Release(background))
	require.NoError(t, held[0].Release(background))
	require.ElementsMatch(t, []int{0, 1}, []int{(<-got).Permit(), (<-got).Permit()})
}

// aPermitReachesAWaiterThatCanUseIt has callers with the given limits wait, in that order. Each inner list is one process.
// Only the limit 8 admits the permit that is released.
func aPermitReachesAWaiterThatCanUseIt(processes ...[]int) func(*testing.T, fixture) {
	const permits = 8
	return func(t *testing.T, f fixture) {
		var last *distlock.Handle
		holder := f.locker(t, notifiedOnly)
		for range permits {
			last = f.takePermit(t, holder, permits)
		}
		ctx, cancel := context.WithCancel(background)
		var callers sync.WaitGroup
		defer callers.Wait()
		defer cancel()
		var served atomic.Bool
		for _, limits := range processes {
			l := f.locker(t, notifiedOnly)
			for i, limit := range limits {
				callers.Go(func() {
					redistest.MarkCaller(l)
					if _, err := l.Acquire(ctx, "k", distlock.WithPermits(limit)); err == nil {
						served.Store(true)
					}
				})
				requireWaiters(t, l, i+1)
				time.Sleep(20 * time.Millisecond) // If it is not in the nodes' queues by then, it finds the permit by itself.
			}
		}
		require.NoError(t, last.Release(background))
		require.Eventually(t, served.Load, 10*time.Second, 3*time.Millisecond)
	}
}

func permitsNeverOverlap(t *testing.T, f fixture) {
	const n = 3
	var holders [n]atomic.Int32
	var fencing [n]atomic.Int64
	var workers sync.WaitGroup
	for range 3 {
		l := f.locker(t, distlock.Config{MaxRetries: distlock.RetryForever})
		for range 3 {
			workers.Go(func() {
				for range 5 {
					assert.NoError(t, l.Do(background, "k", func(ctx context.Context) error {
						h := distlock.FromContext(ctx)
						assert.EqualValues(t, 1, holders[h.Permit()].Add(1))
						defer holders[h.Permit()].Add(-1)
						assert.Greater(t, h.FencingToken(), fencing[h.Permit()].Swap(h.FencingToken()))
						return h.Extend(ctx, 0)
					}, distlock.WithPermits(n)))
				}
			})
		}
	}
	workers.Wait()
	for permit := range n {
		f.requireFree(t, scripts.PermitKey("k", permit))
	}
}
