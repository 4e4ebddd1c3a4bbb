//go:build integration

package chaos_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/wait"
	"github.com/lilith/distlock/internal/test/tier"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
)

const programTTL = time.Second

// A program is one turn of a worker. work is a section of about two TTLs that ends with its context.
type program func(ctx context.Context, l *distlock.Locker, work func(context.Context) error)

var correctPrograms = map[string]program{
	"Do": func(ctx context.Context, l *distlock.Locker, work func(context.Context) error) {
		_ = l.Do(ctx, "k", work)
	},
	"Once": func(ctx context.Context, l *distlock.Locker, work func(context.Context) error) {
		_, _ = l.Once(ctx, "k", 3*programTTL, work)
	},
	"Lead": func(ctx context.Context, l *distlock.Locker, work func(context.Context) error) {
		_ = l.Lead(ctx, "k", work)
	},
}

var wrongPrograms = map[string]program{
	"but its lease expired": func(ctx context.Context, l *distlock.Locker, work func(context.Context) error) {
		if h, err := l.Acquire(ctx, "k"); err == nil {
			_ = work(ctx)
			_ = h.Release(ctx)
		}
	},
	"but lost its lease": func(ctx context.Context, l *distlock.Locker, work func(context.Context) error) {
		_ = l.Do(ctx, "k", func(context.Context) error { return work(ctx) })
	},
	"stop when the context ends": func(ctx context.Context, l *distlock.Locker, work func(context.Context) error) {
		_, _ = l.Once(ctx, "k", programTTL, func(context.Context) error { return work(ctx) })
	},
	"although its attempt had failed": func(ctx context.Context, l *distlock.Locker, work func(context.Context) error) {
		if h, _ := l.TryAcquire(ctx, "k", distlock.WithAutoExtend()); h != nil {
			defer h.Release(ctx)
		}
		_ = work(ctx)
	},
}

// startProgram runs three workers under a nemesis, on 1, 3 or 5 nodes, until stop is called.
func startProgram(t *testing.T, seed uint64, p program) (recorder *chaos.Recorder, stop func()) {
	cluster, recorder := chaos.Embedded(t, 1+2*int(seed%3)), chaos.NewRecorder()
	heal := chaos.StartNemesis(t, cluster, recorder, chaos.NemesisOptions{Seed: seed})
	ctx, cancel := context.WithCancel(t.Context())
	var workers sync.WaitGroup
	for _, name := range []string{"a", "b", "c"} {
		cfg := distlock.Config{
			TTL: programTTL, DriftFactor: 0.25, NodeTimeout: programTTL / 2, MaxRetryDelay: programTTL / 2, Trace: recorder.Trace(name),
		}
		newLocker := redlock.New
		if len(cluster.Nodes()) == 1 {
			newLocker = func(c []redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error) {
				return single.New(c[0], cfg)
			}
		}
		locker, err := newLocker(cluster.Dial(), cfg)
		require.NoError(t, err)
		workers.Go(func() {
			defer locker.Close()
			for wait.For(ctx, programTTL/10) {
				p(ctx, locker, func(ctx context.Context) error {
					if ctx.Err() == nil {
						defer recorder.Section(name, "k")()
						wait.For(ctx, 2*programTTL) // ends when a renewal is due
					}
					return ctx.Err()
				})
			}
		})
	}
	stop = func() { heal(); cancel(); workers.Wait() }
	t.Cleanup(stop)
	return recorder, stop
}

// forEachSeed runs test in parallel for each program and DISTLOCK_SEEDS seeds, by default one.
func forEachSeed(t *testing.T, programs map[string]program, test func(t *testing.T, name string, seed uint64)) {
	seeds, _ := strconv.ParseUint(os.Getenv("DISTLOCK_SEEDS"), 10, 64)
	first := tier.Seed(t)
	for name := range programs {
		for seed := first; seed < first+max(seeds, 1); seed++ {
			t.Run(fmt.Sprintf("%s/%d", name, seed), func(t *testing.T) {
				t.Parallel()
				test(t, name, seed)
			})
		}
	}
}

func TestCorrectProgramsPassUnderANemesis(t *testing.T) {
	t.Parallel()
	forEachSeed(t, correctPrograms, func(t *testing.T, name string, seed uint64) {
		var runs atomic.Int64
		recorder, stop := startProgram(t, seed, func(ctx context.Context, l *distlock.Locker, work func(context.Context) error) {
			correctPrograms[name](ctx, l, func(ctx context.Context) error { runs.Add(1); return work(ctx) })
		})
		require.Eventually(t, func() bool {
			h := recorder.History()
			counts := chaos.Counts(h)
			if runs.Load() > 2 {
				chaos.Verify(quietTest{t}, recorder) // also while the program runs
			}
			return t.Failed() || h.Elapsed > 7*programTTL && counts["faults"] >= 4 && runs.Load() >= 3 && counts["lost"] > 0
		}, 3*time.Minute, programTTL/5)
		stop()
		chaos.Verify(t, recorder)
		chaos.VerifyReleased(t, recorder)
		for _, in := range recorder.History().Injections {
			require.Empty(t, in.Breaks, in.Fault)
		}
	})
}

func TestWrongProgramsFailUnderANemesis(t *testing.T) {
	t.Parallel()
	forEachSeed(t, wrongPrograms, func(t *testing.T, mistake string, seed uint64) {
		recorder, _ := startProgram(t, seed, wrongPrograms[mistake])
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			failure := failureOf(t, chaos.Verify, recorder)
			require.Contains(c, failure, mistake)
			require.Contains(c, failure, fmt.Sprintf("DISTLOCK_SEED=%d ", seed))
			require.Greater(c, len(recorder.History().Injections), 1)
		}, 3*time.Minute, programTTL/5)
	})
}

func TestAClusterMayBeClosedBeforeItsNemesisStops(t *testing.T) {
	for _, name := range []string{"crash", "frozen", "wrongtype"} {
		for layer, start := range map[string]func(testing.TB, int) *chaos.Cluster{
			"embedded": chaos.Embedded, "processes": chaos.Processes,
		} {
			t.Run(name+"/"+layer, func(t *testing.T) {
				t.Parallel()
				kinds, err := chaos.KindsOf(name)
				require.NoError(t, err)
				cluster, recorder := start(t, 1), chaos.NewRecorder()
				require.NoError(t, cluster.Dial()[0].Set(t.Context(), "{k}:fence", 1, time.Hour).Err()) // a target for wrongtype
				stop := chaos.StartNemesis(t, cluster, recorder, chaos.NemesisOptions{Seed: 1, TTL: time.Second, Kinds: kinds})
				recorder.Op(history.Op{Kind: history.OpAcquire, Outcome: history.Done, TTL: time.Second})
				require.Eventually(t, func() bool { // a fault is in effect
					h := recorder.History()
					return slices.ContainsFunc(h.Injections,
						func(in history.Injection) bool { return in.Err == "" && in.End == h.Elapsed })
				}, time.Minute, ms)
				require.NoError(t, cluster.Close())
				closed := time.Now()
				stop()
				require.Less(t, time.Since(closed), 25*time.Second, "healing was retried for half a minute")
			})
		}
	}
}
