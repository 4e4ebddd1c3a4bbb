//go:build integration

package chaos_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/tier"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
)

// busyTTL is for runs that must get leases from embedded nodes. With the race detector on a busy
// machine, those nodes answer no request within the default timeout.
const busyTTL = 4 * time.Second

func TestARunOnEmbeddedNodesReportsItsOperationsAndNoViolations(t *testing.T) {
	t.Parallel()
	var phases []string
	var last chaos.Progress
	report, err := chaos.Run(t.Context(), chaos.Options{
		Seed: 3, Duration: 6 * time.Second, Nodes: 3, Clients: 2, NoScenarios: true,
		TTL: busyTTL, Config: distlock.Config{NodeTimeout: busyTTL / 2, Grace: 10 * time.Second}, // a grace for a TTL of 30 s
		Observe: func(p chaos.Progress) {
			if len(phases) == 0 || phases[len(phases)-1] != p.Phase {
				phases = append(phases, p.Phase)
			}
			last = p
		},
	})
	require.NoError(t, err)
	require.Empty(t, report.Verdict.Violations)
	require.Equal(t, []string{"starting", "faults", "settling", "checking", "done"}, phases)
	require.Equal(t, report.Counts["acquired"], last.Acquired)
	require.Equal(t, report.Counts["faults"], last.Faults)
	require.Equal(t, "embedded", report.Layer)
	require.Equal(t, uint64(3), report.Seed)
	require.Equal(t, "distlock chaos --seed 3 --duration 6s --clients 2 --no-scenarios --nodes 3 --ttl 4s --node-timeout 2s", report.Command)
	require.Len(t, report.Nodes, 3)
	require.GreaterOrEqual(t, len(report.Clients), 2)
	require.Empty(t, report.Stopped)
	require.Greater(t, report.Counts["faults"], 5)
	require.Positive(t, report.Counts["acquired"])
	require.Positive(t, report.History.Healed)
	require.Contains(t, report.Counts, "leases during faults")
	inCalm := slices.DeleteFunc(slices.Clone(report.History.Ops), func(o history.Op) bool {
		return o.Kind != history.OpAcquire || o.Outcome != history.Done || o.End <= report.History.Healed
	})
	require.LessOrEqual(t, report.Counts["leases during faults"], report.Counts["acquired"]-len(inCalm))
	require.Positive(t, report.History.Settled)
	require.NotEmpty(t, report.Latency)
	require.NotEmpty(t, report.Version["go"])
	for _, l := range report.History.Levels {
		require.LessOrEqual(t, l.After, l.Before, l.What)
	}
	for row, cells := range report.Matrix {
		for column, n := range cells {
			cell := history.Row(row).String() + "/" + history.Column(column).String()
			if n == 0 {
				require.NotEmpty(t, report.Unreached[cell]+report.Unreached[history.Row(row).String()],
					"why %s was not reached", cell)
			}
		}
	}
}

func TestARunHasEachKindOfLease(t *testing.T) {
	t.Parallel()
	missing := map[string]bool{
		"shared leases": true, "permits": true, "group leases": true, "resumed": true, "leases with grace": true,
		"jobs done": true, "runs": true, "extended": true, "writes": true, "audits": true,
	}
	for seed := uint64(1); seed <= 20 && len(missing) > 0; seed++ { // one run is enough, except on a busy machine
		report, err := chaos.Run(t.Context(), chaos.Options{
			Seed: seed, Duration: time.Second, Nodes: 1, Keys: 2, Kinds: []chaos.Kind{}, Plain: true, NoScenarios: true,
		})
		require.NoError(t, err)
		require.Empty(t, report.Verdict.Violations)
		maps.DeleteFunc(missing, func(name string, _ bool) bool { return report.Counts[name] > 0 })
	}
	require.Empty(t, slices.Sorted(maps.Keys(missing)))
}

// handOvers counts hand-over requests.
type handOvers struct{ number atomic.Int64 }

func (c *handOvers) DialHook(next redis.DialHook) redis.DialHook { return next }

func (c *handOvers) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if args := cmd.Args(); len(args) > 1 && args[1] == scripts.HandOver.SHA() {
			c.number.Add(1)
		}
		return next(ctx, cmd)
	}
}

func (c *handOvers) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func TestWorkersThatShareALockerHandOverTheLock(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var counted handOvers
	// The faults keep the run going until two workers have met on a key. Without any, it would end at once.
	kinds, err := chaos.KindsOf("slow")
	require.NoError(t, err)
	o := chaos.Options{
		Seed: 5, Duration: 5 * time.Minute, Nodes: 3, Clients: 2, Keys: 1, Kinds: kinds, Plain: true, NoScenarios: true,
		// The time within which a free lock must be acquired depends on MaxRetryDelay.
		TTL: busyTTL, Config: distlock.Config{NodeTimeout: busyTTL / 2, MaxRetryDelay: 10 * time.Second},
		Observe: func(chaos.Progress) {
			if counted.number.Load() > 0 {
				cancel()
			}
		},
	}
	o.SetLocker(func(clients []redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error) {
		for _, c := range clients {
			c := c.(*redis.Client)
			c.Options().ContextTimeoutEnabled = true // so that hooks see the library's requests
			c.AddHook(&counted)
		}
		return redlock.New(clients, cfg)
	})
	report, err := chaos.Run(ctx, o)
	require.NoError(t, err)
	require.Empty(t, report.Verdict.Violations)
	require.Positive(t, counted.number.Load())
	for _, op := range report.History.Ops {
		if op.Kind == history.OpAcquire && op.Outcome == history.Done {
			require.Positive(t, op.Attempts)
			require.Equal(t, op.Client == "client-2", op.Worker > 0, "only the second client has several workers")
		}
	}
}

func TestARunWithProcessesFindsNoViolations(t *testing.T) {
	t.Parallel()
	tier.RequireRedis(t)
	report, err := chaos.Run(t.Context(), chaos.Options{
		Seed: 4, Duration: 5 * time.Second, Nodes: 3, Clients: 3, Processes: true, NoScenarios: true,
	})
	require.NoError(t, err)
	require.Empty(t, report.Verdict.Violations)
	require.Equal(t, "processes", report.Layer)
	require.Positive(t, report.Counts["acquired"])
	require.Positive(t, report.Counts["fault client-pause"])
	require.Positive(t, report.Counts["fault holder-crash"])
	require.NotEqual(t, "unknown", report.Version["redis"])
	require.Contains(t, report.Command, "--processes")
}

func TestARunDetectsMissingMutualExclusion(t *testing.T) {
	t.Parallel()
	kinds, err := chaos.KindsOf("noscript")
	require.NoError(t, err)
	o := chaos.Options{Duration: time.Second, Nodes: 1, Clients: 3, Keys: 1, Kinds: kinds, NoScenarios: true}
	var tokens atomic.Int64
	o.SetLocker(func(_ []redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error) {
		return assemble.Locker(newPermissiveStore(&tokens), cfg)
	})
	report, err := chaos.Run(t.Context(), o)
	require.NoError(t, err)
	require.False(t, report.OK())
	broken := make(map[string]bool)
	for _, v := range report.Verdict.Violations {
		broken[v.Invariant] = true
	}
	require.True(t, broken["I1"] && broken["I7"], "%v", report.Verdict.Violations)
	require.Contains(t, report.Command, "--faults noscript")
	require.Equal(t, "not among the faults to choose from", report.Unreached["crash"])
}

func TestARunDetectsLeakedGoroutines(t *testing.T) {
	t.Parallel()
	kinds, err := chaos.KindsOf("noscript")
	require.NoError(t, err)
	o := chaos.Options{Seed: 4, Duration: 200 * time.Millisecond, Nodes: 1, Clients: 1, Keys: 1, Kinds: kinds, NoScenarios: true}
	end := make(chan struct{})
	defer close(end)
	o.SetLocker(func(clients []redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error) {
		record := cfg.Trace.Acquired
		cfg.Trace.Acquired = func(e distlock.Event) {
			go func() { <-end }() // leaks until the end of the test
			record(e)
		}
		return single.New(clients[0], cfg)
	})
	o.SetLeakTimeout(2 * time.Second) // the goroutines never end, so the run waits this long
	report, err := chaos.Run(t.Context(), o)
	require.NoError(t, err)
	require.Len(t, report.Verdict.Violations, 1)
	require.Equal(t, "I11", report.Verdict.Violations[0].Invariant)
	require.Contains(t, report.Verdict.Violations[0].Text, "goroutines of clients: 0 before")
}

func TestALongRunRotatesKeysAndDropsOldOperations(t *testing.T) {
	t.Parallel()
	kinds, err := chaos.KindsOf("slow", "holder-crash")
	require.NoError(t, err)
	o := chaos.Options{Duration: 5 * time.Second, Nodes: 1, Clients: 3, Keys: 1, TTL: 200 * time.Millisecond, Kinds: kinds}
	o.NoScenarios = true
	o.SetEpoch(400 * time.Millisecond)
	for {
		report, err := chaos.Run(t.Context(), o)
		require.NoError(t, err)
		require.Empty(t, report.Verdict.Violations)
		require.NotEmpty(t, report.History.Ops)
		require.Zero(t, report.Guard)
		acquired := 0
		for _, op := range report.History.Ops {
			if op.Kind == history.OpAcquire && op.Outcome == history.Done {
				acquired++
			}
		}
		// On a slow machine, all operations may be kept because they ended late.
		if report.Counts["acquired"] > acquired && report.Matrix[history.SlowNode][history.AcquireColumn] > 0 {
			return // the archived operations were counted
		}
		o.Duration *= 2
		require.Less(t, o.Duration, time.Minute)
	}
}

func TestAnInterruptedRunReturnsAPartialReport(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	report, err := chaos.Run(ctx, chaos.Options{
		Duration: time.Hour, Nodes: 3, Clients: 2, TTL: busyTTL, Config: distlock.Config{NodeTimeout: busyTTL / 2},
		NoScenarios: true,
		Observe: func(p chaos.Progress) {
			if p.Faults >= 5 {
				cancel(errors.New("stopped by the test"))
			}
		},
	})
	require.NoError(t, err)
	require.Empty(t, report.Verdict.Violations)
	require.Contains(t, report.Stopped, "stopped by the test")
	require.GreaterOrEqual(t, report.Counts["faults"], 5)
	for _, in := range report.History.Injections {
		require.Less(t, in.End, time.Hour)
	}
}

func TestARunOnExistingServersChangesOnlyItsOwnKeys(t *testing.T) {
	t.Parallel()
	servers := chaos.Embedded(t, 3) // existing servers of the user
	for _, n := range servers.Nodes() {
		_, err := n.Do(t.Context(), "set", "precious", "data")
		require.NoError(t, err)
	}
	report, err := chaos.Run(t.Context(), chaos.Options{
		Seed: 8, Duration: 4 * time.Second, Clients: 3, URLs: servers.URLs(), NoScenarios: true,
		TTL: busyTTL, Config: distlock.Config{NodeTimeout: busyTTL / 2},
	})
	require.NoError(t, err)
	require.Empty(t, report.Verdict.Violations)
	require.Equal(t, "servers", report.Layer)
	require.Positive(t, report.Counts["acquired"])
	require.NotEmpty(t, report.Unreached["memory-lost"])
	for _, n := range servers.Nodes() {
		value, err := n.Do(t.Context(), "get", "precious")
		require.NoError(t, err)
		require.Equal(t, "data", value)
		keys, err := n.Do(t.Context(), "keys", "*")
		require.NoError(t, err)
		for _, key := range keys.([]any) {
			require.False(t, strings.Contains(key.(string), chaos.ServerPrefix), "%v is left on %s", key, n.Name())
		}
	}
}
