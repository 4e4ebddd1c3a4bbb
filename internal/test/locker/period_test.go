package locker_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/tier"
	"github.com/lilith/distlock/memory"
)

// machines returns n Lockers that share their locks.
func machines(t *testing.T, n int) []*distlock.Locker {
	var server memory.Server
	all := make([]*distlock.Locker, n)
	for i := range all {
		var err error
		all[i], err = server.Locker(distlock.Config{})
		require.NoError(t, err)
	}
	return all
}

func TestAJobWhosePeriodEqualsItsScheduleRunsOnceInEachTick(t *testing.T) {
	tier.Heavy(t)
	const ticks, jitter = 10_000, 100 * time.Millisecond
	for _, period := range []time.Duration{2 * time.Second, 24 * time.Hour} {
		tier.Seeded(t, func(t *testing.T) {
			start, runs := time.Now(), make([]int, ticks)
			var all sync.WaitGroup
			for i, l := range machines(t, 3) {
				random := rand.New(rand.NewPCG(1, uint64(i)))
				delay := func() time.Duration { return time.Duration(random.Int64N(int64(jitter))) }
				all.Go(func() {
					for tick := range ticks {
						due := start.Add(time.Duration(tick) * period)
						time.Sleep(time.Until(due.Add(delay())))
						_, err := l.Once(background, "k", period, func(context.Context) error {
							runs[tick]++
							assert.Less(t, time.Since(due), jitter+5*time.Millisecond, "the waits add up")
							time.Sleep(delay())
							return nil
						})
						assert.NoError(t, err)
					}
				})
			}
			all.Wait()
			for tick, n := range runs {
				require.Equal(t, 1, n, "period %v, tick %d", period, tick)
			}
		})
	}
}

func TestACallerThatAsksAllTheTimeGetsOneRunInEachPeriod(t *testing.T) {
	tier.Heavy(t)
	const period, periods = time.Second, 2_000
	for _, pause := range []time.Duration{37 * time.Millisecond, 93 * time.Millisecond} {
		tier.Seeded(t, func(t *testing.T) {
			start, runs, l := time.Now(), 0, machines(t, 1)[0]
			for runs < periods {
				_, err := l.Once(background, "k", period, func(context.Context) error {
					require.Equal(t, runs, int(time.Since(start)/period))
					runs++
					time.Sleep(333 * time.Microsecond)
					return nil
				})
				require.NoError(t, err)
				time.Sleep(pause)
			}
		})
	}
}

func TestOnlyAnEarlyCallWithTimeLeftWaitsForTheEndOfThePeriod(t *testing.T) {
	for name, c := range map[string]struct {
		period, early, wait, timeout time.Duration
		runs                         bool
	}{
		"within five seconds":    {period: time.Hour, early: 5 * time.Second, runs: true},
		"before five seconds":    {period: time.Hour, early: 5*time.Second + time.Millisecond},
		"within the last tenth":  {period: 10 * time.Second, early: time.Second, runs: true},
		"before the last tenth":  {period: 10 * time.Second, early: time.Second + time.Millisecond},
		"with a longer wait":     {period: time.Hour, early: time.Second, wait: 2 * time.Second, runs: true},
		"with a shorter wait":    {period: time.Hour, early: time.Second, wait: time.Second / 2},
		"with a later deadline":  {period: time.Hour, early: time.Second, timeout: 2 * time.Second, runs: true},
		"with a sooner deadline": {period: time.Hour, early: time.Second, timeout: time.Second / 2},
	} {
		tier.Seeded(t, func(t *testing.T) {
			l, ctx := machines(t, 1)[0], t.Context()
			require.NoError(t, second(l.Once(ctx, "k", c.period, succeed)))
			time.Sleep(c.period - c.early)
			var opts []distlock.Option
			if c.wait > 0 {
				opts = append(opts, distlock.WithWait(c.wait))
			}
			if c.timeout > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, c.timeout)
				defer cancel()
			}
			called := time.Now()
			ran, err := l.Once(ctx, "k", c.period, succeed, opts...)
			require.NoError(t, err, name)
			require.Equal(t, c.runs, ran, name)
			if c.runs {
				require.Equal(t, c.early+time.Millisecond, time.Since(called), name)
			} else {
				require.Zero(t, time.Since(called), name)
			}
		})
	}
}

func TestTheWaitForTheEndOfAPeriodEndsWithItsContextOrItsLocker(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l := machines(t, 1)[0]
		require.NoError(t, second(l.Once(background, "k", time.Hour, succeed)))
		time.Sleep(time.Hour - 4*time.Second)
		ctx, cancel := context.WithCancel(background)
		time.AfterFunc(time.Second, cancel)
		time.AfterFunc(2*time.Second, func() { _ = l.Close() })
		called := time.Now()
		require.ErrorIs(t, second(l.Once(ctx, "k", time.Hour, succeed)), context.Canceled)
		require.ErrorIs(t, second(l.Once(background, "k", time.Hour, succeed)), distlock.ErrClosed)
		require.Equal(t, 2*time.Second, time.Since(called))
	})
}

func TestACallThatHasWaitedForALongRunIsNotEarly(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		const work = time.Minute - 3*time.Second
		all := machines(t, 2)
		go func() {
			assert.NoError(t, second(all[0].Once(background, "k", time.Minute, func(context.Context) error {
				time.Sleep(work)
				return nil
			})))
		}()
		synctest.Wait()
		called := time.Now()
		ran, err := all[1].Once(background, "k", time.Minute, succeed)
		require.NoError(t, err)
		require.False(t, ran)
		require.Equal(t, work, time.Since(called))
	})
}

func TestARunThatStartsLongAfterTheEndHasAWholePeriod(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memory.Server
		l, err := server.Locker(distlock.Config{})
		require.NoError(t, err)
		require.NoError(t, second(l.Once(background, "k", time.Hour, succeed)))
		time.Sleep(time.Hour - time.Second)
		time.AfterFunc(time.Second/2, func() { server.SetDown(true) })
		time.AfterFunc(2*time.Hour, func() { server.SetDown(false) })
		require.NoError(t, second(l.Once(background, "k", time.Hour, succeed)))
		status, err := l.Inspect(background, "k")
		require.NoError(t, err)
		require.Equal(t, time.Hour, status.Remaining)
	})
}
