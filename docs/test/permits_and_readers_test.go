package docs_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/memory"
)

func renderOnAFreeGPU(
	ctx context.Context, locker *distlock.Locker, gpus []string, render func(context.Context, string) error,
) error {
	return locker.Do(ctx, "gpu", func(ctx context.Context) error {
		handle := distlock.FromContext(ctx)
		return render(ctx, gpus[handle.Permit()])
	}, distlock.WithPermits(len(gpus)), distlock.WithWait(time.Minute))
}

func TestAPermitSelectsAFreeGPU(t *testing.T) {
	locker := newLocker(t, distlock.Config{})
	gpus := []string{"first", "second"}
	var used []string
	require.NoError(t, renderOnAFreeGPU(t.Context(), locker, gpus, func(_ context.Context, gpu string) error {
		used = append(used, gpu)
		return renderOnAFreeGPU(t.Context(), locker, gpus, func(_ context.Context, gpu string) error {
			used = append(used, gpu)
			return nil
		})
	}))
	require.ElementsMatch(t, gpus, used)
}

// withGPUs runs work while it holds n of the 8 permits. All callers must use it, even for one permit.
func withGPUs(ctx context.Context, locker *distlock.Locker, n int, work func(context.Context, []int) error) (err error) {
	wait, renew := distlock.WithWait(time.Minute), distlock.WithAutoExtend()
	gate, err := locker.Acquire(ctx, "gpu-gate", wait, renew) // only orders the callers, so its loss does no harm
	if err != nil {
		return err
	}
	defer gate.Release(ctx)
	held, permits := ctx, []int{}
	for range n {
		handle, failed := locker.Acquire(ctx, "gpu", distlock.WithPermits(8), wait, renew)
		if failed != nil {
			return failed
		}
		defer func() { err = errors.Join(err, handle.Release(ctx)) }() // ErrLost if the permit did not last
		next, cancel := handle.Context(held)                           // ends if any permit so far is lost
		defer cancel()
		held, permits = next, append(permits, handle.Permit())
	}
	_ = gate.Release(ctx) // the next caller may acquire its permits during this work
	return work(held, permits)
}

func TestCallersThatNeedSeveralPermitsNeitherDeadlockNorShareOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		var inUse [8]atomic.Bool
		var callers sync.WaitGroup
		for _, need := range []int{5, 5, 8, 1, 3, 5, 2, 7} {
			locker, err := server.Locker(distlock.Config{TTL: time.Second})
			require.NoError(t, err)
			callers.Go(func() {
				assert.NoError(t, withGPUs(t.Context(), locker, need, func(_ context.Context, permits []int) error {
					assert.Len(t, permits, need)
					for _, permit := range permits {
						assert.False(t, inUse[permit].Swap(true))
					}
					time.Sleep(3 * time.Second)
					for _, permit := range permits {
						inUse[permit].Store(false)
					}
					return nil
				}))
			})
		}
		callers.Wait()
	})
}

func TestWorkWithSeveralPermitsStopsWhenOneIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		locker, err := server.Locker(distlock.Config{})
		require.NoError(t, err)
		require.ErrorIs(t, withGPUs(t.Context(), locker, 8, func(ctx context.Context, _ []int) error {
			server.Delete("gpu") // permit 0
			<-ctx.Done()
			return nil
		}), distlock.ErrLost)
	})
}

func rebuildAndSearch(ctx context.Context, locker *distlock.Locker, rebuild, search func(context.Context) error) error {
	if err := locker.Do(ctx, "catalog", rebuild); err != nil { // a writer is alone
		return err
	}
	return locker.Do(ctx, "catalog", search, distlock.WithShared()) // readers run together
}

func countReaders(ctx context.Context, locker *distlock.Locker) (int, error) {
	status, err := locker.Inspect(ctx, "catalog")
	return status.Readers, err
}

func TestReadersOfTheCatalogAdmitOnlyEachOther(t *testing.T) {
	locker := newLocker(t, distlock.Config{})
	rebuild := func(context.Context) error {
		_, err := locker.TryAcquire(t.Context(), "catalog", distlock.WithShared())
		require.ErrorIs(t, err, distlock.ErrHeld)
		return nil
	}
	var readers int
	search := func(context.Context) error {
		_, err := locker.TryAcquire(t.Context(), "catalog")
		require.ErrorIs(t, err, distlock.ErrHeld)
		return locker.Do(t.Context(), "catalog", func(ctx context.Context) (err error) {
			readers, err = countReaders(ctx, locker)
			return err
		}, distlock.WithShared())
	}
	require.NoError(t, rebuildAndSearch(t.Context(), locker, rebuild, search))
	require.Equal(t, 2, readers)
}

// rebuildThenSearch reads what it has written before another writer can change it. Every writer must take the gate.
func rebuildThenSearch(ctx context.Context, locker *distlock.Locker, rebuild, search func(context.Context) error) error {
	wait := distlock.WithWait(time.Minute)
	var reader *distlock.Handle
	err := locker.Do(ctx, "catalog-gate", func(ctx context.Context) (err error) {
		if err := locker.Do(ctx, "catalog", rebuild, wait); err != nil {
			return err
		}
		reader, err = locker.Acquire(ctx, "catalog", distlock.WithShared(), distlock.WithAutoExtend(), wait)
		return err
	}, wait)
	defer reader.Release(ctx)
	if err != nil { // also if the gate was lost, so that another writer may have come between
		return err
	}
	held, cancel := reader.Context(ctx)
	defer cancel()
	return errors.Join(search(held), reader.Release(ctx))
}

func TestAWriterThatBecomesAReaderReadsItsOwnWrite(t *testing.T) {
	servers, _ := redistest.Minis(t, 1)
	var catalog atomic.Int64
	var writers sync.WaitGroup
	for writer := range int64(4) {
		locker, client, err := newSingle(servers[0].Addr(), "")
		require.NoError(t, err)
		defer client.Close()
		defer locker.Close()
		rebuild := func(ctx context.Context) error { catalog.Store(writer); return ctx.Err() }
		search := func(ctx context.Context) error {
			status, err := locker.Inspect(ctx, "catalog")
			assert.Positive(t, status.Readers)
			assert.Equal(t, writer, catalog.Load())
			return err
		}
		writers.Go(func() {
			for range 3 {
				assert.NoError(t, rebuildThenSearch(t.Context(), locker, rebuild, search))
			}
		})
	}
	writers.Wait()
}
