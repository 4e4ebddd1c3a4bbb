//go:build integration

package scenario_test

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/chaos/scenario"
	"github.com/lilith/distlock/internal/chaos/server"
	"github.com/lilith/distlock/internal/test/tier"
)

func TestMain(m *testing.M) {
	_ = os.Setenv("DISTLOCK_REDIS", "require") // or chaos.Processes would skip
	logging.Disable()                          // unreachable nodes are expected
	_ = flag.Set("test.parallel", "4")         // the tests wait more than they compute
	goleak.VerifyTestMain(m)
}

type starter func(int, chaos.ClusterOptions) (*chaos.Cluster, error)

// roomy has times that a busy machine keeps, also with the race detector.
var roomy = distlock.Config{
	TTL: 2 * time.Second, NodeTimeout: 500 * time.Millisecond, RestartGuard: 2 * time.Second,
	RetryDelay: 20 * time.Millisecond, MaxRetryDelay: 200 * time.Millisecond,
}

// withConfig returns a Dialer whose Lockers have another Config than the scenario believes.
func withConfig(change func(*distlock.Config)) server.Dialer {
	return server.NewDialer(func(clients []redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error) {
		change(&cfg)
		return server.NewLocker(clients, cfg)
	})
}

// setupOf returns a Setup whose plays start n nodes each.
func setupOf(t *testing.T, start starter, n int, cfg distlock.Config) scenario.Setup {
	t.Helper()
	cfg, err := cfg.Validate()
	require.NoError(t, err)
	return scenario.Setup{
		Nodes: n, Config: cfg, Dial: server.NewDialer(server.NewLocker), NeededTrials: 20, // also with the race detector
		Start: func(string) (*scenario.Cluster, error) {
			c, err := start(n, chaos.ClusterOptions{})
			if err != nil {
				return nil, err
			}
			return clusterOf(c), nil
		},
	}
}

func clusterOf(c *chaos.Cluster) *scenario.Cluster {
	sc := &scenario.Cluster{
		Restart: func(ctx context.Context, i int, withData bool) error {
			return c.Nodes()[i].Start(ctx, map[bool]chaos.Memory{false: chaos.Empty, true: chaos.Kept}[withData])
		},
		Close: c.Close,
	}
	sc.Direct = func(ctx context.Context, i int) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", sc.Logins[i].Addr)
	}
	for i, client := range c.Dial() {
		sc.Nodes = append(sc.Nodes, c.Nodes()[i])
		sc.Logins = append(sc.Logins, server.Login{Addr: client.(*redis.Client).Options().Addr})
	}
	return sc
}

// requireOutcomes plays scenarios, and repeats those whose moment a busy machine has missed.
func requireOutcomes(t *testing.T, setup scenario.Setup, want map[string]report.Outcome) map[string]scenario.Result {
	t.Helper()
	got := make(map[string]scenario.Result)
	names := slices.Collect(maps.Keys(want))
	for try := 0; try < 5 && len(names) > 0; try++ {
		setup.Names = names
		for _, r := range scenario.Run(t.Context(), 9*setup.Nodes, setup)[0] {
			got[r.Name] = r
		}
		names = slices.DeleteFunc(names, func(name string) bool {
			return got[name].Outcome != report.NotRun || want[name] == report.NotRun
		})
	}
	for name, outcome := range want {
		r := got[name]
		require.Equal(t, outcome, r.Outcome, "%s: %s\n%q", name, r.Result, r.Steps)
		require.NotEmpty(t, r.Fault, name)
		require.NotEmpty(t, r.Result, name)
		require.Equal(t, outcome == report.Broken, r.Violation != nil, name)
	}
	return got
}

// usualOutcomes returns the outcomes of all scenarios on n nodes with a restart guard.
func usualOutcomes(n int) map[string]report.Outcome {
	want := make(map[string]report.Outcome)
	for _, name := range scenario.Names() {
		want[name] = report.Passed
	}
	for _, name := range []string{"holder-paused", "clock-jump", "key-deleted"} {
		want[name] = report.NeedsFencing
	}
	want[scenario.Failover] = report.NotRun // package chaos has the nodes for it, and its tests
	want["rolling-restart"] = report.NotRun // because of the guard
	if n <= 2 {
		want["minority-down"] = report.NotRun
	}
	if n == 1 {
		want["network-split"] = report.NotRun
	}
	return want
}

func TestAllScenariosEndAsTheManualSays(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		start starter
		nodes int
	}{{"embedded", chaos.StartEmbedded, 1}, {"processes", chaos.StartProcesses, 3}, {"processes", chaos.StartProcesses, 4}} {
		t.Run(fmt.Sprintf("%s/nodes=%d", c.name, c.nodes), func(t *testing.T) {
			t.Parallel()
			if c.name == "processes" {
				tier.RequireRedis(t)
			}
			requireOutcomes(t, setupOf(t, c.start, c.nodes, roomy), usualOutcomes(c.nodes))
		})
	}
}

// The library's defaults have a TTL of 150 NodeTimeouts. These scenarios do not wait for a lease to end.
func TestLongLeasesAndALongGuardChangeNoOutcome(t *testing.T) {
	t.Parallel()
	cfg := distlock.Config{TTL: time.Minute, NodeTimeout: 500 * time.Millisecond, RestartGuard: 24 * time.Hour}
	requireOutcomes(t, setupOf(t, chaos.StartEmbedded, 3, cfg), map[string]report.Outcome{
		"replies-late": report.Passed, "tokens": report.Passed, "lease-moved": report.Passed, "key-deleted": report.NeedsFencing,
	})
}

// The second holder of this scenario renews its lease, and the play ends without a release.
func TestNoLeaseOutlivesItsPlay(t *testing.T) {
	t.Parallel()
	var held atomic.Int32
	cfg := distlock.Config{TTL: time.Minute, NodeTimeout: 500 * time.Millisecond}
	cfg.Trace = &distlock.Trace{
		Acquired: func(distlock.Event) { held.Add(1) },
		Ended:    func(distlock.Event) { held.Add(-1) },
	}
	requireOutcomes(t, setupOf(t, chaos.StartEmbedded, 3, cfg), map[string]report.Outcome{"key-deleted": report.NeedsFencing})
	require.Eventually(t, func() bool { return held.Load() == 0 }, 30*time.Second, time.Millisecond) // hooks may be late
}

func TestHarmThatASettingPreventsNamesTheSetting(t *testing.T) {
	t.Parallel()
	cfg := longLease
	cfg.NoFencing = true
	got := requireOutcomes(t, setupOf(t, chaos.StartEmbedded, 3, cfg), map[string]report.Outcome{
		"restart-without-data": report.NeedsSetting, "clock-jump": report.NeedsSetting, "tokens": report.NotRun,
	})
	require.Contains(t, got["restart-without-data"].Result, "two holders")
	require.Contains(t, got["restart-without-data"].Remedy, "RestartGuard (--restart-guard) to your longest TTL")
	require.Contains(t, got["clock-jump"].Remedy, "NoFencing")
}

func TestWithTheRecoveryOnlyAHolderThatIsCutOffOverlapsAfterARestart(t *testing.T) {
	t.Parallel()
	const name = "restart-without-data"
	cfg := roomy
	cfg.TTL, cfg.RestartGuard = time.Second, 0
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprintf("nodes=%d", nodes), func(t *testing.T) {
			t.Parallel()
			setup := setupOf(t, chaos.StartEmbedded, nodes, cfg)
			r := requireOutcomes(t, setup, map[string]report.Outcome{name: report.NeedsSetting})[name]
			require.Contains(t, r.Result, "the holder kept its lock, but two holders at once if it is partitioned for 2s")

			setup.Dial = withConfig(func(c *distlock.Config) { c.NoRecovery = true }) // the bug
			r = requireOutcomes(t, setup, map[string]report.Outcome{name: report.Broken})[name]
			require.Equal(t, "I1", r.Violation.Invariant)
		})
	}
}

func TestARollingRestartPassesOnlyIfLocksGoOn(t *testing.T) {
	t.Parallel()
	const name = "rolling-restart"
	cfg := roomy
	cfg.RestartGuard = 0
	setup := setupOf(t, chaos.StartEmbedded, 3, cfg)
	r := requireOutcomes(t, setup, map[string]report.Outcome{name: report.Passed})[name]
	require.Contains(t, r.Result, "the holder kept its lock")

	start := setup.Start
	setup.Names, setup.Config.MaxRetries = []string{name}, 1
	setup.Start = func(prefix string) (*scenario.Cluster, error) {
		c, err := start(prefix)
		if err == nil {
			c.Restart = func(context.Context, int, bool) error { return nil } // so no node comes back
		}
		return c, err
	}
	r = scenario.Run(t.Context(), 3, setup)[0][0]
	require.NotEqual(t, report.Passed, r.Outcome)
	require.Contains(t, r.Result, "although a majority of the nodes was always up")
}

func TestALibraryThatBreaksAPromiseIsReported(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		invariant string
		dial      server.Dialer
	}{
		"restart-without-data": {"I1", withConfig(func(c *distlock.Config) { c.RestartGuard, c.NoRecovery = 0, true })},
		"aimed-faults":         {"I7", withConfig(func(c *distlock.Config) { c.DriftFactor = 0.001 })},
		"client-clock":         {"I2", withConfig(func(c *distlock.Config) { c.NoFencing = true })},
		"extension":            {"I7", withConfig(func(c *distlock.Config) { c.DriftFactor = 0.001 })},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := guardedLease
			cfg.DriftFactor = 0.2
			setup := setupOf(t, chaos.StartEmbedded, 3, cfg)
			setup.Dial = c.dial
			r := requireOutcomes(t, setup, map[string]report.Outcome{name: report.Broken})[name]
			require.Equal(t, c.invariant, r.Violation.Invariant)
			require.Equal(t, name, r.Violation.Scenario)
			require.Contains(t, r.Steps[len(r.Steps)-1], r.Violation.Text)
		})
	}
}
