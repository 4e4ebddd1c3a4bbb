package locker_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/logtest"
	"github.com/lilith/distlock/internal/test/tier"
	"github.com/lilith/distlock/memory"
)

// withLog runs a test on virtual time, with a Locker and the records of the default logger.
func withLog(t *testing.T, cfg distlock.Config, test func(*testing.T, *distlock.Locker, *memory.Server, *logtest.Log)) {
	tier.Seeded(t, func(t *testing.T) {
		var server memory.Server
		l, err := server.Locker(cfg)
		require.NoError(t, err)
		test(t, l, &server, logtest.CaptureDefault(t))
	})
}

func untilLost(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// keepBusy makes calls of each kind on several goroutines until stop is called.
func keepBusy(l *distlock.Locker) (stop func()) {
	ctx, cancel := context.WithCancel(background)
	work := func(context.Context) error { time.Sleep(time.Second); return nil }
	var calls sync.WaitGroup
	for i := range 10 {
		calls.Go(func() { _ = l.Lead(ctx, fmt.Sprint("leader:", i/2), untilLost) })
		calls.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(time.Second) {
				_, _ = l.Once(ctx, fmt.Sprint("job:", i/2), time.Minute, work)
			}
		})
		calls.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(time.Second) {
				_ = l.Do(ctx, fmt.Sprint("order:", i/2), work)
				_, _ = l.TryAcquire(ctx, "left to expire", distlock.WithTTL(time.Second))
				_, _ = l.TryAcquire(ctx, "kept for a while", distlock.WithMaxHold(time.Second))
			}
		})
	}
	return func() { cancel(); calls.Wait() }
}

func TestWithoutATraceAnOutageHasAFewRecordsAndAllElseHasNone(t *testing.T) {
	withLog(t, distlock.Config{}, func(t *testing.T, l *distlock.Locker, server *memory.Server, log *logtest.Log) {
		defer keepBusy(l)()
		time.Sleep(3 * time.Minute)
		require.Empty(t, log.Messages())
		server.SetDown(true)
		time.Sleep(6 * time.Minute)
		server.SetDown(false)
		time.Sleep(2 * time.Minute)
		require.Equal(t, []string{
			"locks are failing", "lease lost", "more leases lost", "locks are still failing", "locks work again",
		}, log.Messages())
	})
}

func TestWithoutATraceAServerThatFlapsHasAFewRecords(t *testing.T) {
	withLog(t, distlock.Config{}, func(t *testing.T, l *distlock.Locker, server *memory.Server, log *logtest.Log) {
		for range 30 {
			server.SetDown(true)
			time.AfterFunc(time.Second, func() { server.SetDown(false) })
			require.NoError(t, second(l.Once(background, "k", time.Second, succeed)))
			time.Sleep(19 * time.Second)
		}
		require.InDelta(t, 5, len(log.Messages()), 2, "in ten minutes")
	})
}

func TestAnEmptyTraceIsSilent(t *testing.T) {
	cfg := distlock.Config{Trace: &distlock.Trace{}}
	withLog(t, cfg, func(t *testing.T, l *distlock.Locker, server *memory.Server, log *logtest.Log) {
		defer keepBusy(l)()
		time.Sleep(time.Second / 2)
		server.SetDown(true)
		time.Sleep(time.Minute)
		server.SetDown(false)
		time.Sleep(time.Minute)
		require.Empty(t, log.Messages())
	})
}

func TestAnOutageIsLoggedAtOnceOnlyIfNoCallReturnsIt(t *testing.T) {
	for name, run := range recipes {
		withLog(t, distlock.Config{}, func(t *testing.T, l *distlock.Locker, server *memory.Server, log *logtest.Log) {
			server.SetDown(true)
			ctx, cancel := context.WithCancel(background)
			time.AfterFunc(5*time.Second, cancel)
			require.Error(t, run(ctx, l, succeed))
			require.Equal(t, name == "Lead" || name == "Once", slices.Contains(log.Messages(), "locks are failing"), name)
			<-ctx.Done()
		})
	}
}

func TestALongOutageIsLoggedEvenIfTheCallsReturnIt(t *testing.T) {
	withLog(t, distlock.Config{}, func(t *testing.T, l *distlock.Locker, server *memory.Server, log *logtest.Log) {
		for i, outage := range []time.Duration{9 * time.Second, 11 * time.Second, time.Second, time.Second} {
			require.Equal(t, i < 2, len(log.Messages()) == 0)
			server.SetDown(true)
			for began := time.Now(); time.Since(began) < outage; {
				require.ErrorIs(t, second(l.TryAcquire(background, "k")), distlock.ErrUnavailable)
			}
			server.SetDown(false)
			require.NoError(t, l.Do(background, "k", succeed))
			time.Sleep(time.Minute)
		}
		require.Equal(t, []string{"locks are failing", "locks work again"}, log.Messages())
	})
}

func TestALostLeaseIsLoggedOnlyIfNoCallReturnsIt(t *testing.T) {
	calls := maps.Clone(recipes)
	calls["Acquire"] = func(ctx context.Context, l *distlock.Locker, fn func(context.Context) error, _ ...distlock.Option) error {
		h, err := l.Acquire(ctx, "k", distlock.WithAutoExtend())
		assert.NoError(t, err)
		defer h.Release(ctx)
		held, cancel := h.Context(ctx)
		defer cancel()
		return fn(held)
	}
	for name, run := range calls {
		for _, afterTheLoss := range []func(context.Context) error{untilLost, succeed} { // With the second, the release finds it.
			withLog(t, distlock.Config{}, func(t *testing.T, l *distlock.Locker, server *memory.Server, log *logtest.Log) {
				_ = run(background, l, func(ctx context.Context) error {
					server.Delete("k")
					return afterTheLoss(ctx)
				})
				synctest.Wait()
				if name == "Lead" || name == "Acquire" {
					require.Equal(t, []string{"lease lost"}, log.Messages(), name)
				} else {
					require.Empty(t, log.Messages(), name)
				}
			})
		}
	}
}
