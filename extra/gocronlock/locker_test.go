package gocronlock_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/extra/gocronlock"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/memstore"
	"github.com/lilith/distlock/internal/test/tier"
)

var background = context.Background()

// newLocker returns the locker of another instance.
func newLocker(t *testing.T, server *memstore.Server, period time.Duration) gocron.Locker {
	t.Helper()
	l, err := server.Locker(distlock.Config{})
	require.NoError(t, err)
	return gocronlock.New(l, period)
}

// lock starts a run, and requires that it does not wait.
func lock(t *testing.T, l gocron.Locker) gocron.Lock {
	t.Helper()
	start := time.Now()
	run, err := l.Lock(background, "job")
	require.NoError(t, err)
	require.Zero(t, time.Since(start))
	return run
}

// requireSkipped requires that a run is skipped at once.
func requireSkipped(t *testing.T, l gocron.Locker, want error) {
	t.Helper()
	start := time.Now()
	_, err := l.Lock(background, "job")
	require.ErrorIs(t, err, want)
	require.Zero(t, time.Since(start))
}

func TestARunCountsForThePeriod(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		a, b := newLocker(t, &server, time.Hour), newLocker(t, &server, time.Hour)
		run := lock(t, a)
		time.Sleep(10 * time.Minute)
		for _, l := range []gocron.Locker{a, b} {
			requireSkipped(t, l, distlock.ErrHeld) // it is still running, also far beyond the TTL
		}
		require.NoError(t, run.Unlock(background))
		for _, l := range []gocron.Locker{a, b} {
			requireSkipped(t, l, distlock.ErrCompleted)
		}
		time.Sleep(49 * time.Minute)
		requireSkipped(t, b, distlock.ErrCompleted)
		time.Sleep(time.Minute)
		require.NoError(t, lock(t, b).Unlock(background), "the period counts from the start of the run")
	})
}

func TestARunLongerThanThePeriodLeavesTheJobFree(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		a, b := newLocker(t, &server, time.Minute), newLocker(t, &server, time.Minute)
		run := lock(t, a)
		time.Sleep(time.Hour)
		requireSkipped(t, b, distlock.ErrHeld)
		require.NoError(t, run.Unlock(background))
		require.NoError(t, lock(t, b).Unlock(background))
	})
}

func TestTheContextOfLockDoesNotEndTheLease(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		ctx, cancel := context.WithCancel(background)
		run, err := newLocker(t, &server, time.Hour).Lock(ctx, "job")
		require.NoError(t, err)
		cancel() // gocron shuts down, and waits for the job
		time.Sleep(10 * time.Minute)
		requireSkipped(t, newLocker(t, &server, time.Hour), distlock.ErrHeld)
		require.NoError(t, run.Unlock(context.WithoutCancel(ctx)))
	})
}

func TestAnOutageDelaysARun(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		l := newLocker(t, &server, time.Hour)
		server.SetDown(true)
		time.AfterFunc(time.Minute, func() { server.SetDown(false) })
		start := time.Now()
		run, err := l.Lock(background, "job")
		require.NoError(t, err)
		require.InDelta(t, time.Minute, time.Since(start), float64(3*time.Second))
		require.NoError(t, run.Unlock(background))
	})
}

func TestAnOutageOfAPeriodSkipsARun(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		l := newLocker(t, &server, time.Hour)
		server.SetDown(true)
		start := time.Now()
		_, err := l.Lock(background, "job")
		require.ErrorIs(t, err, distlock.ErrUnavailable)
		require.Equal(t, time.Hour, time.Since(start))
	})
}

func TestARunIsRecordedAfterAnOutage(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		l := newLocker(t, &server, time.Hour)
		run := lock(t, l)
		server.SetDown(true)
		time.AfterFunc(20*time.Second, func() { server.SetDown(false) })
		require.NoError(t, run.Unlock(background))
		requireSkipped(t, l, distlock.ErrCompleted)
	})
}

// After an outage that delays a run, the next run takes place on time.
func TestADelayedRunDoesNotPreventTheNextOne(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		var runs []string
		for range 3 {
			s, err := gocron.NewScheduler(gocron.WithLocation(time.UTC), gocron.WithDistributedLocker(newLocker(t, &server, 55*time.Minute)))
			require.NoError(t, err)
			_, err = s.NewJob(gocron.CronJob("0 * * * *", false), gocron.NewTask(func() {
				runs = append(runs, time.Now().UTC().Format("15h"))
			}))
			require.NoError(t, err)
			s.Start()
			defer func() { require.NoError(t, s.Shutdown()) }()
		}
		time.Sleep(119 * time.Minute)
		server.SetDown(true)
		time.Sleep(50 * time.Minute)
		server.SetDown(false)
		time.Sleep(2 * time.Hour)
		synctest.Wait()
		require.Equal(t, []string{"01h", "02h", "03h", "04h"}, runs)
	})
}

// splitStore refuses the lock for some time although no owner has it, like a quorum whose votes are split.
type splitStore struct {
	assemble.Store
	until time.Time
}

func (s splitStore) Acquire(ctx context.Context, req backend.AcquireRequest) backend.AcquireResult {
	if time.Now().Before(s.until) {
		return backend.AcquireResult{
			Decision: backend.Decision{Verdict: backend.Denied}, Obstacle: backend.Obstacle{Split: true},
		}
	}
	return s.Store.Acquire(ctx, req)
}

func TestASplitVoteDoesNotSkipARun(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		l, err := assemble.Locker(splitStore{server.Store(), time.Now().Add(5 * time.Second)}, distlock.Config{})
		require.NoError(t, err)
		run, err := gocronlock.New(l, time.Hour).Lock(background, "job")
		require.NoError(t, err)
		require.NotNil(t, run)
	})
}

func TestARunThatCannotBeRecordedLeavesTheJobFree(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		l := newLocker(t, &server, 200*365*24*time.Hour) // longer than Complete allows
		require.ErrorIs(t, lock(t, l).Unlock(background), distlock.ErrInvalidArgument)
		require.ErrorIs(t, lock(t, l).Unlock(background), distlock.ErrInvalidArgument)
	})
}

func TestThePeriodMustBePositive(t *testing.T) {
	var server memstore.Server
	require.Panics(t, func() { newLocker(t, &server, 0) })
}

// The tickers of the schedulers are 300 ms apart. One scheduler shuts down after half a minute.
func TestThreeSchedulers(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		runs, running := 0, 0
		start := time.Now().Add(time.Second)
		var schedulers []gocron.Scheduler
		for i := range 3 {
			s, err := gocron.NewScheduler(gocron.WithDistributedLocker(newLocker(t, &server, 800*time.Millisecond)))
			require.NoError(t, err)
			_, err = s.NewJob(gocron.DurationJob(time.Second), gocron.NewTask(func() {
				running++ // the lock guards both
				require.Equal(t, 1, running)
				runs++
				time.Sleep(100 * time.Millisecond)
				running--
			}), gocron.WithName("job"),
				gocron.WithStartAt(gocron.WithStartDateTime(start.Add(time.Duration(i)*300*time.Millisecond))))
			require.NoError(t, err)
			s.Start()
			schedulers = append(schedulers, s)
		}
		time.Sleep(time.Until(start.Add(30*time.Second + 150*time.Millisecond)))
		require.NoError(t, schedulers[0].Shutdown())
		time.Sleep(time.Until(start.Add(time.Minute - time.Millisecond)))
		synctest.Wait()
		require.InDelta(t, 60, runs, 1)
		for _, s := range schedulers[1:] {
			require.NoError(t, s.Shutdown())
		}
	})
}

func TestAJobWhosePeriodEqualsItsIntervalRunsOnceInEachTick(t *testing.T) {
	const ticks, jitter = 10_000, 100 * time.Millisecond
	for _, period := range []time.Duration{2 * time.Second, time.Hour} {
		tier.Seeded(t, func(t *testing.T) {
			var server memstore.Server
			var instances sync.WaitGroup
			start, runs := time.Now(), make([]int, ticks)
			for range 3 {
				l := newLocker(t, &server, period)
				instances.Go(func() {
					for tick := range ticks {
						time.Sleep(time.Until(start.Add(time.Duration(tick)*period + rand.N(jitter))))
						if run, err := l.Lock(background, "job"); err == nil {
							runs[tick]++
							time.Sleep(rand.N(jitter))
							assert.NoError(t, run.Unlock(background))
						}
					}
				})
			}
			instances.Wait()
			for tick, n := range runs {
				require.Equal(t, 1, n, "period %v, tick %d", period, tick)
			}
		})
	}
}

func TestAJobThatIsDueEachSecondRunsOnceInEachPeriod(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		l, runs := newLocker(t, &server, time.Minute), 0
		for end := time.Now().Add(100*time.Minute - 10*time.Second); time.Now().Before(end); time.Sleep(time.Second) {
			if run, err := l.Lock(background, "job"); err == nil {
				runs++
				require.NoError(t, run.Unlock(background))
			}
		}
		require.Equal(t, 100, runs)
	})
}

func TestAfterAnOutageARunDoesNotWaitForAnotherLibrary(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		foreign := backend.AcquireRequest{Key: "job", Token: "of another library", TTL: 10 * time.Second}
		require.Equal(t, backend.Agreed, server.Store().Acquire(background, foreign).Verdict)
		server.SetDown(true)
		time.AfterFunc(time.Second, func() { server.SetDown(false) })
		_, err := newLocker(t, &server, time.Hour).Lock(background, "job")
		require.ErrorIs(t, err, distlock.ErrHeld)
	})
}
