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
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/memory"
	"github.com/lilith/distlock/redlock"
)

func workIfFree(ctx context.Context, locker *distlock.Locker, work func(context.Context) error) error {
	handle, err := locker.TryAcquire(ctx, "job")
	if errors.Is(err, distlock.ErrHeld) {
		return nil // another process is doing the job
	}
	if err != nil {
		return err
	}
	defer handle.Release(ctx)
	return work(ctx)
}

func extendAfterEachBatch(ctx context.Context, locker *distlock.Locker, batches []int, write func(int) error) error {
	handle, err := locker.Acquire(ctx, "export", distlock.WithTTL(time.Minute))
	if err != nil {
		return err
	}
	defer handle.Release(ctx)
	for _, batch := range batches {
		if err := write(batch); err != nil {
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
	held, cancel := handle.Context(ctx) // ends with ctx and with the lease
	defer cancel()
	return errors.Join(work(held), handle.Release(ctx))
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
	require.NoError(t, workIfFree(ctx, locker, func(ctx context.Context) error {
		return workIfFree(ctx, locker, work) // another process, meanwhile
	}))
	require.Zero(t, ran)
	require.NoError(t, extendAfterEachBatch(ctx, locker, []int{1, 2}, func(int) error { ran++; return nil }))
	require.NoError(t, workUntilLost(ctx, locker, work))
	require.Equal(t, 3, ran)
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

func resume(ctx context.Context, locker *distlock.Locker, message []byte) error {
	var info distlock.Info
	if err := json.Unmarshal(message, &info); err != nil {
		return err
	}
	handle, err := locker.Resume(ctx, info, distlock.WithAutoExtend())
	if err != nil {
		return err
	}
	return errors.Join(work(ctx), handle.Release(ctx))
}

func TestALeaseMovesInAMessage(t *testing.T) {
	locker, err := memory.New(distlock.Config{})
	require.NoError(t, err)
	handle, err := locker.Acquire(t.Context(), "video:7")
	require.NoError(t, err)
	message, err := detach(handle)
	require.NoError(t, err)
	require.NoError(t, resume(t.Context(), locker, message))
	require.ErrorIs(t, resume(t.Context(), locker, message), distlock.ErrLost)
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
