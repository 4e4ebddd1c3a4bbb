package locker_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/test/tier"
)

var shared = distlock.WithShared()

func TestNoBusyReaderOrWriterStarves(t *testing.T) {
	for _, n := range []int{1, 2, 14} {
		tier.Seeded(t, func(t *testing.T) {
			lockers, end := processes(t, n, forever), time.Now().Add(5*time.Second)
			var workers sync.WaitGroup
			for i := range 14 {
				opts := []distlock.Option{distlock.WithWait(2 * time.Second)}
				if i >= 2 {
					opts = append(opts, shared)
				}
				work := func(context.Context) error {
					time.Sleep(20 * time.Millisecond)
					return nil
				}
				workers.Go(func() {
					for time.Now().Before(end) {
						if !assert.NoError(t, lockers[i%n].Do(background, "k", work, opts...), "%d Lockers", n) {
							return
						}
					}
				})
			}
			workers.Wait()
		})
	}
}

func TestADeadReaderDelaysAWriterUntilItsOwnLeaseEnds(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, _ := newLocker(t, longBackoff)
		start := time.Now()
		acquire(t, l, shared, distlock.WithTTL(time.Minute))
		require.NoError(t, acquire(t, l, shared, distlock.WithTTL(time.Hour)).Release(background))
		acquire(t, l)
		require.InDelta(t, time.Minute, time.Since(start), float64(10*time.Millisecond))
	})
}

func TestAWaitingWriterKeepsReadersOutUntilItDies(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, longBackoff)
		under(background, t, l, "k", shared)
		ctx, cancel := context.WithCancel(background)
		go func() { _, _ = l.Acquire(ctx, "k") }()
		for range 100 {
			time.Sleep(time.Second)
			require.ErrorIs(t, second(l.TryAcquire(background, "k", shared)), distlock.ErrHeld)
		}
		store.setVerdict("announce", backend.Unanswered) // so it cannot withdraw
		cancel()
		time.Sleep(2 * time.Second)
		require.NoError(t, second(l.TryAcquire(background, "k", shared)))
	})
}

func TestAWaiterThatGivesUpIsNotInTheWay(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, _ := newLocker(t, distlock.Config{})
		h := acquire(t, l)
		require.ErrorIs(t, second(l.Acquire(background, "k", shared)), distlock.ErrHeld)
		require.NoError(t, h.Release(background))
		require.NoError(t, l.Do(background, "k", succeed, distlock.WithWait(0)))

		acquire(t, l, shared)
		require.ErrorIs(t, second(l.Acquire(background, "k")), distlock.ErrHeld)
		require.NoError(t, second(l.TryAcquire(background, "k", shared)))
	})
}

func TestNestedCallsOfAReader(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, _ := newLocker(t, forever)
		written := make(chan error)
		require.NoError(t, l.Do(background, "k", func(ctx context.Context) error {
			go func() { written <- l.Do(background, "k", succeed) }()
			synctest.Wait()
			require.NoError(t, l.Do(ctx, "k", succeed, shared), "the writer waits for the outer lease")
			require.NoError(t, l.Do(ctx, "k", succeed, shared, distlock.WithReentry()))
			require.ErrorContains(t, l.Do(ctx, "k", succeed, distlock.WithReentry()), byCaller)

			h := distlock.FromContext(ctx)
			require.ErrorIs(t, second(h.Detach()), errors.ErrUnsupported)
			require.ErrorIs(t, h.Complete(ctx, time.Hour), errors.ErrUnsupported)
			return ctx.Err()
		}, shared))
		require.NoError(t, <-written)

		require.NoError(t, l.Do(background, "k", func(ctx context.Context) error {
			require.ErrorContains(t, l.Do(ctx, "k", succeed, shared), byCaller)
			return l.Do(ctx, "k", succeed, shared, distlock.WithReentry())
		}))
	})
}

func TestANestedReaderAsksAgainBehindAReaderThatIsKeptOut(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, forever)
		held := under(background, t, l, "k", shared)
		ctx, cancel := context.WithCancel(background)
		defer cancel()
		for _, opts := range [][]distlock.Option{nil, {shared}} {
			go func() { _, _ = l.Acquire(ctx, "k", opts...) }()
			synctest.Wait()
		}
		store.setVerdict("acquire", backend.Unanswered)
		time.AfterFunc(time.Millisecond, func() { store.setVerdict("acquire", backend.Agreed) })
		require.NoError(t, l.Do(held, "k", succeed, shared, distlock.WithWait(time.Minute)))
	})
}

func TestASlowWithdrawalDoesNotUseUpTheLease(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, forever)
		store.lockAsOther("k", time.Second)
		store.setDelay("announce", 150*time.Millisecond)
		require.True(t, acquire(t, l, shared, distlock.WithTTL(40*time.Millisecond)).IsHeld())
	})
}
