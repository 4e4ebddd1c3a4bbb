package timeouts_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

// distantLocker returns a Locker whose servers are at different distances.
func distantLocker(t *testing.T, servers []*redistest.Server, nearest time.Duration) *distlock.Locker {
	var clients []redis.UniversalClient
	for i, s := range servers {
		clients = append(clients, redistest.NewLink(t, s.Addr(), nearest*time.Duration(1+i)).Client())
	}
	return newLocker(t, distlock.Config{}, clients...)
}

// If the round trips added up, they would exceed the margin of 0.2 s within twenty ticks.
func TestRoundTripsDoNotDelayAJobWhosePeriodEqualsItsSchedule(t *testing.T) {
	const period, jitter = 2 * time.Second, 100 * time.Millisecond
	ticks := tier.Size(40, 400)
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		var machines sync.WaitGroup
		start, runs := time.Now().Add(time.Minute), make([]int, ticks)
		for i := range 3 {
			l := distantLocker(t, servers, time.Duration(5300+700*i)*time.Microsecond)
			require.NoError(t, second(l.Once(background, "connects", time.Millisecond, func(context.Context) error { return nil })))
			machines.Go(func() {
				for tick := range ticks {
					time.Sleep(time.Until(start.Add(time.Duration(tick)*period + rand.N(jitter))))
					assert.NoError(t, second(l.Once(background, "job", period, func(context.Context) error {
						runs[tick]++
						time.Sleep(rand.N(jitter))
						return nil
					})))
				}
			})
		}
		machines.Wait()
		for tick, n := range runs {
			require.Equal(t, 1, n, "tick %d", tick)
		}
	})
}

func TestACallerThatAsksAllTheTimeGainsNoRunFromItsRoundTrips(t *testing.T) {
	const period = time.Minute
	periods := tier.Size(5, 1_000)
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		l, runs := distantLocker(t, servers, 20300*time.Microsecond), 0
		end := time.Now().Add(time.Duration(periods)*period - 10*time.Second)
		for ; time.Now().Before(end); time.Sleep(4 * time.Second) {
			require.NoError(t, second(l.Once(background, "job", period, func(context.Context) error {
				runs++
				return nil
			})))
		}
		require.Equal(t, periods, runs)
	})
}

func TestANodeThatKeepsARecordLongerDelaysNoRun(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		const period = time.Minute
		servers := redistest.StartN(t, 3)
		l, start := newLocker(t, distlock.Config{}, redistest.Clients(servers)...), time.Now()
		for tick := range 3 {
			due := start.Add(time.Duration(tick) * period)
			time.Sleep(time.Until(due.Add(-time.Second)))
			ran, err := l.Once(background, "job", period, func(context.Context) error { return nil })
			require.NoError(t, err)
			require.True(t, ran, "tick %d", tick)
			require.Less(t, time.Since(due), time.Second, "tick %d", tick)
			time.Sleep(time.Second)
			servers[tick].Do("PEXPIRE", "job", 70_000) // as if it had stalled
		}
	})
}
