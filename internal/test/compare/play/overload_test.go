package play

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/compare"
	"github.com/lilith/distlock/internal/test/tier"
)

// A caller makes the i-th call of a test.
type caller func(p *process, i int, work func(context.Context) error)

// offer starts calls at the given rate for as long as the trouble lasts. It returns how many a second have
// done their work within a second, after a warm-up.
func offer(t *testing.T, situation string, processes int, rate float64, call caller) float64 {
	const warmUp = 3 * time.Second
	var served atomic.Int64
	random := rand.New(rand.NewPCG(1, 0))
	var counted time.Duration
	playWith(t, situation, func(w *world) {
		w.scriptTime, counted = 5*ms, w.ends.Sub(w.begins)-warmUp
		for range processes {
			w.newProcess().do(background, "first", 0)
		}
		time.Sleep(time.Until(w.begins))
		for i := 0; time.Until(w.ends) > 0; i++ {
			arrived := time.Now()
			w.running.Go(func() {
				call(w.processes[i%processes], i, func(ctx context.Context) error {
					inTime := sleep(ctx, 20*ms) && time.Since(arrived) <= time.Second
					if inTime && time.Since(w.begins) > warmUp && time.Until(w.ends) > 0 {
						served.Add(1)
					}
					return nil
				})
			})
			time.Sleep(time.Duration(2 * random.Float64() * float64(time.Second) / rate))
		}
	})
	return float64(served.Load()) / counted.Seconds()
}

// callsOf returns calls of Do that end at a deadline, unless that is 0. Without a key, each has its own.
func callsOf(key string, deadline time.Duration, options ...distlock.Option) caller {
	return func(p *process, i int, work func(context.Context) error) {
		ctx, cancel := context.WithTimeout(background, cmp.Or(deadline, time.Hour))
		defer cancel()
		_ = p.locker().Do(ctx, cmp.Or(key, ownKey(i)), work, options...)
	}
}

// groupsOf is like callsOf, for groups of four keys.
func groupsOf(key string, deadline time.Duration, options ...distlock.Option) caller {
	return func(p *process, i int, work func(context.Context) error) {
		ctx, cancel := context.WithTimeout(background, deadline)
		defer cancel()
		k := cmp.Or(key, ownKey(i))
		fn := func(ctx context.Context, _ *distlock.Group) error { return work(ctx) }
		_ = p.locker().DoAll(ctx, []string{k + "a", k + "b", k + "c", k + "d"}, fn, options...)
	}
}

func TestASlowServerWastesNoTimeOnPartsOfGroups(t *testing.T) {
	const capacity = 25.0
	require.Greater(t, offer(t, "rare/slow/15s/all/one/defaults", 1, 4*capacity, groupsOf("", time.Second)), 0.8*capacity)
}

func TestASlowServerServesItsCapacityAtFourTimesTheLoad(t *testing.T) {
	tier.Slow(t)
	const capacity = 100.0 // two scripts of 5 ms
	for name, c := range map[string]struct {
		deployment string
		processes  int
		call       caller
	}{
		"deadlines":                       {"one", 1, callsOf("", time.Second)},
		"readers":                         {"one", 1, callsOf("", time.Second, distlock.WithShared())},
		"single tries on a quorum":        {"regions", 1, callsOf("", time.Second, distlock.WithWait(0))},
		"five nodes at unequal distances": {"five-distant", 1, callsOf("", time.Second, distlock.WithWait(0))},
		"a quorum with short deadlines":   {"three", 1, callsOf("", 500*ms)},
		"several processes":               {"one", 5, callsOf("", time.Second)},
	} {
		served, plays := 0.0, c.processes // With several processes, the order of goroutines changes one play by a sixth.
		for range plays {
			served += offer(t, "rare/slow/8s/all/"+c.deployment+"/defaults", c.processes, 4*capacity, c.call) / float64(plays)
		}
		require.Greater(t, served, 0.8*capacity, name)
	}
}

// Each Locker takes the backlog of the others for distance. If their windows keep growing with it, the server's backlog
// soon exceeds the deadline, and then the leases. That can take many seconds, so only the last ones count.
func TestTwentyLockersKeepAnOverloadedServerUseful(t *testing.T) {
	tier.Slow(t)
	const lockers, capacity, counted = 20, 500, 10 * time.Second // a call takes two scripts of 1 ms
	var served atomic.Int64
	figures := playWith(t, "rare/slow/33s/all/one/defaults", func(w *world) {
		w.scriptTime = ms
		for i := range lockers {
			p := w.newProcess()
			w.running.Go(func() {
				_ = p.work(background, fmt.Sprint("leader:", i), time.Until(w.ends), distlock.WithTTL(10*time.Second))
			})
		}
		work := func(ctx context.Context) error {
			if left := time.Until(w.ends); 0 < left && left < counted {
				served.Add(1)
			}
			return ctx.Err()
		}
		time.Sleep(time.Until(w.begins))
		for i, random := 0, rand.New(rand.NewPCG(1, 0)); time.Until(w.ends) > 0; i++ {
			w.running.Go(func() { callsOf("", time.Second)(w.processes[i%lockers], i, work) })
			time.Sleep(time.Duration(random.ExpFloat64() * float64(time.Second) / (2 * capacity)))
		}
	})
	assert.Greater(t, float64(served.Load())/counted.Seconds(), 0.1*capacity, "most plays reach the capacity, and a few a quarter of it")
	assert.Zero(t, figures[compare.LostLeases])
}

func TestASlowServerServesItsCapacityWithoutPipelines(t *testing.T) {
	tier.Slow(t)
	const capacity = 100.0
	for _, load := range []float64{1.5, 4} {
		served := offer(t, "rare/slow/15s/all/one/no-pipelining", 1, load*capacity, callsOf("", time.Second))
		require.Greater(t, served, 0.8*capacity, "at %g times the load", load)
	}
}

// A new connection of go-redis takes several round trips, and each waits behind the backlog.
func TestASlowServerServesItsCapacitySoonAlthoughLoginsAreSlowToo(t *testing.T) {
	const capacity, rounds = 100, 4
	var served atomic.Int64 // in the third second of each round
	for round := range uint64(rounds) {
		playWith(t, "rare/slow/8s/all/one/defaults", func(w *world) {
			w.scriptTime, w.loginSteps = 5*ms, 3
			p, random := w.newProcess(), rand.New(rand.NewPCG(round, 0))
			work := func(ctx context.Context) error {
				if time.Since(w.begins).Truncate(time.Second) == 2*time.Second {
					served.Add(1)
				}
				return ctx.Err()
			}
			time.Sleep(time.Until(w.begins))
			p.do(background, "first", 0)
			for i := 0; time.Since(w.begins) < 3*time.Second; i++ {
				w.running.Go(func() { callsOf("", time.Second)(p, i, work) })
				time.Sleep(time.Duration(2 * random.Float64() * float64(time.Second) / (4 * capacity)))
			}
		})
	}
	require.Greater(t, served.Load()/rounds, int64(capacity/2))
}

func TestNoCallIsRefusedBecauseOfASlowNetworkOrMinority(t *testing.T) {
	tier.Slow(t)
	const rate = 400.0
	for _, situation := range []string{
		"rare/bursts/8s/all/regions/defaults", "rare/slow/8s/minority/three/defaults",
	} {
		require.Greater(t, offer(t, situation, 1, rate, callsOf("", time.Second)), 0.9*rate, situation)
	}
}

func TestOneKeyOnAQuorumKeepsServingInARush(t *testing.T) {
	tier.Slow(t)
	const situation = "rare/none/8s/all/regions/defaults" // a lease and a round trip take 50 ms
	wait := distlock.WithWait(900 * ms)
	for name, c := range map[string]struct {
		call  caller
		least float64
	}{
		"waits":                  {callsOf("k", 0, wait), 14},
		"deadlines":              {callsOf("k", time.Second, distlock.WithWait(time.Minute)), 14},
		"single tries":           {callsOf("k", 0, distlock.WithWait(0)), 8},
		"permits":                {callsOf("k", 0, wait, distlock.WithPermits(2)), 10},
		"groups":                 {groupsOf("k", time.Hour, wait), 8},
		"single tries of groups": {groupsOf("k", time.Hour, distlock.WithWait(0)), 4},
	} {
		served := offer(t, situation, 3, 200, c.call)
		require.Greater(t, served, c.least, name)
	}
}

// A delay that grows looks like a backlog at first.
func TestCallsSucceedAgainSoonAfterTheNetworkHasBecomeSlow(t *testing.T) {
	const rate = 200.0
	require.Greater(t, offer(t, "rare/detour/33s/all/one/defaults", 1, rate, callsOf("", time.Second)), 0.85*rate)
	tight := callsOf("", 450*ms) // The round trip is 300 ms.
	require.Greater(t, offer(t, "rare/detour/33s/all/one/defaults", 1, 100, tight), 40.0)
}

func TestOverloadIsNotBlamedForCloseOrForAWrongArgument(t *testing.T) {
	var closed, blamed atomic.Int64
	var crowdedOut, invalid error
	const last = 1200
	offer(t, "rare/slow/8s/all/one/defaults", 1, 400, func(p *process, i int, work func(context.Context) error) {
		if i == last {
			ctx, cancel := context.WithTimeout(background, time.Second)
			defer cancel()
			_, crowdedOut = p.locker().Acquire(ctx, "k")
			_, invalid = p.locker().Acquire(ctx, strings.Repeat("k", 60_000), distlock.WithPermits(1000))
			_ = p.locker().Close()
		} else if err := p.locker().Do(background, ownKey(i), work); i < last && errors.Is(err, distlock.ErrClosed) {
			if closed.Add(1); errors.Is(err, distlock.ErrUnavailable) {
				blamed.Add(1)
			}
		}
	})
	require.ErrorContains(t, crowdedOut, "overloaded")
	require.NotContains(t, crowdedOut.Error(), "firewall")
	require.ErrorContains(t, invalid, "with 1000 permits")
	require.Greater(t, closed.Load(), int64(100))
	require.Zero(t, blamed.Load())
}

// A worker that comes back is always the newest caller, and must not starve the others.
func TestAPoolOfWorkersOnASlowServerOnlyTakesLonger(t *testing.T) {
	tier.Slow(t)
	for _, c := range []struct {
		deployment string
		workers    int
		deadline   time.Duration
	}{
		{"one", 100, time.Second},
		{"one", 150, 2 * time.Second},
		{"one", 200, 2 * time.Second},
		{"one", 450, time.Hour},
		{"regions", 150, 2 * time.Second},
	} {
		figures := playWith(t, "rare/slow/15s/all/"+c.deployment+"/defaults", func(w *world) {
			w.scriptTime = 5 * ms
			poolOfWorkers(w, c.workers, c.deadline)
		})
		assert.Zero(t, figures[compare.Failures], "%+v", c)
		assert.Greater(t, figures[compare.Successes], 500.0, "%+v", c)
	}
}

// These calls end at their deadlines, while their releases are still in the server's backlog.
func TestASlowServerGetsEachReleaseOnlyOnce(t *testing.T) {
	figures := playWith(t, "rare/slow/15s/all/one/defaults", func(w *world) {
		w.scriptTime = 5 * ms
		poolOfWorkers(w, 220, 2*time.Second)
	})
	assert.Less(t, figures[compare.Requests]/figures[compare.Successes], 2.25)
	assert.Zero(t, figures[compare.Orphans])
}

// A quorum needs a second phase once a request takes a second. Replicas and Once always need a second request.
func TestASlowServerKeepsServingIfAnAttemptTakesTwoRoundTrips(t *testing.T) {
	tier.Slow(t)
	const warmUp, counted = 10 * time.Second, 12
	for _, c := range []struct {
		deployment string
		replicas   int
		isOnce     bool
		capacity   float64
	}{{"three", 0, false, 66}, {"one", 1, false, 66}, {"one", 0, true, 66}} {
		var served atomic.Int64
		playWith(t, "rare/slow/33s/all/"+c.deployment+"/defaults", func(w *world) {
			w.scriptTime, w.setting.MinReplicas = 5*ms, c.replicas
			l, end := w.newProcess().locker(), w.begins.Add(warmUp+counted*time.Second)
			work := func(ctx context.Context) error {
				if time.Since(w.begins) > warmUp && time.Until(end) > 0 {
					served.Add(1)
				}
				return ctx.Err()
			}
			time.Sleep(time.Until(w.begins))
			for i := 0; time.Until(end) > 0; i++ {
				w.running.Go(func() {
					ctx, cancel := context.WithTimeout(background, 2*time.Second)
					defer cancel()
					if c.isOnce {
						_, _ = l.Once(ctx, ownKey(i), time.Minute, work)
					} else {
						_ = l.Do(ctx, ownKey(i), work)
					}
				})
				time.Sleep(time.Duration(float64(time.Second) / (2 * c.capacity)))
			}
		})
		assert.Greater(t, float64(served.Load())/counted, 0.2*c.capacity, "%+v", c)
	}
}

// The round trip exceeds half of the deadline, but a shorter backlog would not shorten it.
func TestAHighRateIsServedAlthoughRepliesComeInBursts(t *testing.T) {
	tier.Slow(t)
	const rate = 1000.0
	require.Greater(t, offer(t, "rare/bursts/8s/all/one/defaults", 1, rate, callsOf("", 500*ms)), 0.6*rate)
}
