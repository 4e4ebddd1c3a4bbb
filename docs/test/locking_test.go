package docs_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/memory"
)

func workIfFree(ctx context.Context, locker *distlock.Locker, work func(context.Context) error) error {
	ran, err := locker.TryDo(ctx, "job", work)
	if !ran && err == nil {
		log.Print("skipped, because another process is doing the job")
	}
	return err
}

func workUntilLost(ctx context.Context, locker *distlock.Locker, work func(context.Context) error) error {
	handle, err := locker.Acquire(ctx, "import", distlock.WithAutoExtend())
	if err != nil {
		return err
	}
	defer handle.Release(ctx)           // in case of a panic
	held, cancel := handle.Context(ctx) // cancelled with ctx, and if the lease is lost
	defer cancel()
	return errors.Join(work(held), handle.Release(ctx)) // ErrLost if the lease did not last
}

func TestAJobIsSkippedOnlyIfItsOwnLockIsHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locker := newLocker(t, distlock.Config{})
		_, err := locker.Acquire(t.Context(), "inner")
		require.NoError(t, err)
		require.ErrorIs(t, workIfFree(t.Context(), locker, func(ctx context.Context) error {
			require.NoError(t, workIfFree(t.Context(), locker, func(context.Context) error { panic("it ran") }), "another process")
			return locker.Do(ctx, "inner", work)
		}), distlock.ErrHeld)
	})
}

func TestEachExampleRenewsItsLeaseAndStopsItsWorkWhenTheLeaseIsLost(t *testing.T) {
	type work = func(context.Context) error
	for key, example := range map[string]func(context.Context, *distlock.Locker, work) error{
		"job": waitThenWork, "import": workUntilLost,
		"video": func(ctx context.Context, locker *distlock.Locker, w work) error {
			handle, _ := locker.Acquire(ctx, "video")
			message, err := detach(handle)
			return errors.Join(err, resume(ctx, locker, message, w))
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			var server memory.Server
			locker, err := server.Locker(distlock.Config{})
			require.NoError(t, err)
			err = example(t.Context(), locker, func(ctx context.Context) error {
				time.Sleep(time.Hour)
				require.NoError(t, ctx.Err(), key)
				server.Delete(key)
				<-ctx.Done()
				return nil
			})
			require.ErrorIs(t, err, distlock.ErrLost, key)
		})
	}
}

func work(ctx context.Context) error { return ctx.Err() }

func waitThenWork(ctx context.Context, locker *distlock.Locker, work func(context.Context) error) error {
	return locker.Do(ctx, "job", func(ctx context.Context) error {
		return work(ctx) // must stop when this ctx ends
	}, distlock.WithWait(time.Minute))
}

func charge(ctx context.Context, locker *distlock.Locker, account string) error {
	return locker.Do(ctx, account, work, distlock.WithReentry())
}

func TestAChargeWorksWithAndWithoutTheLock(t *testing.T) {
	locker, err := memory.New(distlock.Config{})
	require.NoError(t, err)
	require.NoError(t, charge(t.Context(), locker, "alice"))
	require.NoError(t, locker.Do(t.Context(), "alice", func(ctx context.Context) error { return charge(ctx, locker, "alice") }))
}

func detach(handle *distlock.Handle) ([]byte, error) {
	info, err := handle.Detach()
	if err != nil {
		return nil, err
	}
	return json.Marshal(info)
}

func resume(ctx context.Context, locker *distlock.Locker, message []byte, work func(context.Context) error) error {
	var info distlock.Info
	if err := json.Unmarshal(message, &info); err != nil {
		return err
	}
	handle, err := locker.Resume(ctx, info, distlock.WithAutoExtend()) // ErrLost if the key has expired
	if err != nil {
		return err
	}
	defer handle.Release(ctx)
	held, cancel := handle.Context(ctx) // cancelled with ctx, and if the lease is lost
	defer cancel()
	return errors.Join(work(held), handle.Release(ctx))
}

func TestALeaseMovesInAMessage(t *testing.T) {
	locker, err := memory.New(distlock.Config{})
	require.NoError(t, err)
	handle, err := locker.Acquire(t.Context(), "video:7")
	require.NoError(t, err)
	message, err := detach(handle)
	require.NoError(t, err)
	require.NoError(t, resume(t.Context(), locker, message, work))
	require.ErrorIs(t, resume(t.Context(), locker, message, work), distlock.ErrLost)
}

func transfer(
	ctx context.Context, locker *distlock.Locker, from, to string, move func(context.Context, int64, int64) error,
) error {
	return locker.DoAll(ctx, []string{from, to}, func(ctx context.Context, g *distlock.Group) error {
		return move(ctx, g.Handle(from).FencingToken(), g.Handle(to).FencingToken())
	}, distlock.WithWait(10*time.Second))
}

func TestATransferHoldsBothAccounts(t *testing.T) {
	locker, err := memory.New(distlock.Config{})
	require.NoError(t, err)
	require.NoError(t, transfer(t.Context(), locker, "bob", "alice", func(ctx context.Context, from, to int64) error {
		require.Positive(t, min(from, to))
		return errors.Join(charge(ctx, locker, "alice"), charge(ctx, locker, "bob"))
	}))
}

func describeExport(ctx context.Context, locker *distlock.Locker) (string, error) {
	status, err := locker.Inspect(ctx, "export")
	if err != nil || !status.Locked {
		return "", err
	}
	return fmt.Sprintf("held by %q, free in %v unless it is renewed", status.Owner, status.Remaining), nil
}

// age returns for how long the key has had its present owner, or 0 if it has none or that is unknown.
func age(ctx context.Context, locker *distlock.Locker, key string) (time.Duration, error) {
	status, err := locker.Inspect(ctx, key)
	if err != nil || status.Completed || status.FencingToken == 0 {
		return 0, err
	}
	return max(0, time.Since(time.UnixMicro(status.FencingToken))), nil
}

func TestTheHolderOfALockAndItsAgeAreKnownAfterRenewals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locker := newLocker(t, distlock.Config{Owner: "web-7"})
		require.NoError(t, locker.Do(t.Context(), "export", func(ctx context.Context) error {
			time.Sleep(time.Hour + time.Second)
			text, err := describeExport(ctx, locker)
			require.Contains(t, text, `held by "web-7", free in 2`)
			held, ageErr := age(ctx, locker, "export")
			require.Equal(t, time.Hour+time.Second, held)
			return errors.Join(err, ageErr)
		}))
		held, err := age(t.Context(), locker, "export")
		require.NoError(t, err)
		require.Zero(t, held)
	})
}
