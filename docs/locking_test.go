package docs_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/memory"
	"github.com/lilith/distlock/redlock"
)

func workIfFree(ctx context.Context, locker *distlock.Locker, work func(context.Context) error) error {
	err := locker.Do(ctx, "job", func(ctx context.Context) error {
		return work(ctx) // must stop when this ctx ends
	})
	if errors.Is(err, distlock.ErrHeld) {
		return nil // another process is doing the job
	}
	return err
}

func extendAfterEachBatch(ctx context.Context, locker *distlock.Locker, batches []int, write func(context.Context, int) error) error {
	handle, err := locker.Acquire(ctx, "export", distlock.WithTTL(time.Minute))
	if err != nil {
		return err
	}
	defer handle.Release(ctx)
	held, cancel := handle.Context(ctx) // ends if a batch outlasts the lease
	defer cancel()
	for _, batch := range batches {
		if err := write(held, batch); err != nil {
			return err
		}
		if err := handle.Extend(ctx, 0); err != nil {
			return err
		}
	}
	return nil
}

func workUntilLost(ctx context.Context, locker *distlock.Locker, work func(context.Context) error) error {
	handle, err := locker.Acquire(ctx, "import", distlock.WithAutoExtend())
	if err != nil {
		return err
	}
	defer handle.Release(ctx)           // in case of a panic
	held, cancel := handle.Context(ctx) // ends with ctx and with the lease
	defer cancel()
	return errors.Join(work(held), handle.Release(ctx)) // ErrLost if the lease did not last
}

func TestTheExamplesWithHandles(t *testing.T) {
	ctx := t.Context()
	servers, _ := redistest.Minis(t, 3)
	locker, clients, err := newQuorum([]string{servers[0].Addr(), servers[1].Addr(), servers[2].Addr()})
	require.NoError(t, err)
	for _, c := range clients {
		defer c.Close()
	}
	defer locker.Close()
	_, err = locker.WaitForLock(ctx, "quorum", time.Minute)
	require.NoError(t, err)
	locker, err = redlock.New(clients, distlock.Config{NodeTimeout: 10 * time.Second}) // the machine may be slow
	require.NoError(t, err)
	defer locker.Close()

	ran := 0
	work := func(ctx context.Context) error { ran++; return ctx.Err() }
	require.NoError(t, workIfFree(ctx, locker, func(context.Context) error {
		return workIfFree(ctx, locker, work) // another process, meanwhile
	}))
	require.Zero(t, ran)
	require.NoError(t, extendAfterEachBatch(ctx, locker, []int{1, 2}, func(ctx context.Context, _ int) error { return work(ctx) }))
	require.NoError(t, workUntilLost(ctx, locker, work))
	require.Equal(t, 3, ran)
}

func TestEachExampleRenewsItsLeaseAndStopsItsWorkWhenTheLeaseIsLost(t *testing.T) {
	type work = func(context.Context) error
	for key, example := range map[string]func(context.Context, *distlock.Locker, work) error{
		"job": workIfFree, "import": workUntilLost,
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

func importWithGrace(ctx context.Context, locker *distlock.Locker, work func(context.Context) error) error {
	return locker.Do(ctx, "import", work, distlock.WithTTL(time.Minute), distlock.WithGrace(20*time.Second))
}

func TestTheGraceShortensTheLease(t *testing.T) {
	locker, err := memory.New(distlock.Config{})
	require.NoError(t, err)
	require.NoError(t, importWithGrace(t.Context(), locker, func(ctx context.Context) error {
		info := distlock.FromContext(ctx).Info()
		require.InDelta(t, 39.4, info.ValidUntil.Sub(info.AcquiredAt).Seconds(), 0.1)
		return nil
	}))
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
	handle, err := locker.Resume(ctx, info, distlock.WithAutoExtend())
	if err != nil {
		return err
	}
	defer handle.Release(ctx)
	held, cancel := handle.Context(ctx) // ends with ctx and with the lease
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

func TestTheFencingTokenOfARealServerTellsTheAge(t *testing.T) {
	locker, client, err := newSingle(redistest.Start(t).Addr())
	require.NoError(t, err)
	defer client.Close()
	defer locker.Close()
	before := time.Now().Truncate(time.Microsecond)
	require.NoError(t, locker.Do(t.Context(), "export", func(ctx context.Context) error {
		acquired := time.Now()
		require.NoError(t, distlock.FromContext(ctx).Extend(ctx, 0))
		least := time.Since(acquired).Truncate(time.Millisecond)
		held, err := age(ctx, locker, "export")
		require.Positive(t, held)
		require.GreaterOrEqual(t, held, least)
		require.LessOrEqual(t, held, time.Since(before))
		return err
	}))
}

func printOrders(ctx context.Context, locker *distlock.Locker, w io.Writer) error {
	entries, err := locker.List(ctx, "order:")
	if err != nil {
		return err
	}
	for _, e := range entries {
		holder := cmp.Or(e.Owner, "an owner without a name")
		if e.Readers > 0 {
			holder = fmt.Sprintf("%d readers", e.Readers)
		}
		fmt.Fprintf(w, "%q is held by %s for %v\n", e.Key, holder, e.Remaining)
	}
	return nil
}

func TestTheHeldOrdersArePrinted(t *testing.T) {
	locker := newLocker(t, distlock.Config{Owner: "web-7"})
	for range 2 {
		_, err := locker.TryAcquire(t.Context(), "order:7", distlock.WithShared())
		require.NoError(t, err)
	}
	var out strings.Builder
	require.NoError(t, locker.Do(t.Context(), "order:42", func(ctx context.Context) error {
		return printOrders(ctx, locker, &out)
	}))
	require.Contains(t, out.String(), `"order:42" is held by web-7 for `)
	require.Contains(t, out.String(), `"order:7" is held by 2 readers for `)
}
