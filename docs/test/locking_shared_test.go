package docs_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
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
