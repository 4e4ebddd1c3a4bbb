//go:build integration

package chaos_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/test/tier"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
)

func TestAViolatedScenarioViolatesTheRun(t *testing.T) {
	t.Parallel()
	o := chaos.Options{
		Scenarios: []string{"restart-without-data", "clock-jump"}, Nodes: 3,
		TTL: time.Minute, Config: distlock.Config{NodeTimeout: 10 * time.Second},
	}
	o.SetLocker(func(clients []redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error) {
		cfg.RestartGuard, cfg.NoRecovery = 0, true // the bug
		return redlock.New(clients, cfg)
	})
	result, err := chaos.Run(t.Context(), o)
	require.NoError(t, err)
	require.Equal(t, report.Violated, result.Conclusion())
	require.Equal(t, report.Broken, result.Scenarios[0].Outcome)
	require.Equal(t, report.NeedsFencing, result.Scenarios[1].Outcome)
	require.Len(t, result.Verdict.Violations, 1)
	require.Equal(t, "I1", result.Verdict.Violations[0].Invariant)
	require.Equal(t, "restart-without-data", result.Verdict.Violations[0].Scenario)
}

func TestARunThatIsInterruptedDuringItsScenariosInjectsNoRandomFaults(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	all := len(chaos.Scenarios())
	result, err := chaos.Run(ctx, chaos.Options{
		Nodes: 1, TTL: time.Hour, Config: distlock.Config{NodeTimeout: 10 * time.Second},
		Observe: func(p chaos.Progress) {
			if p.ScenariosLeft < all {
				cancel()
			}
		},
	})
	require.NoError(t, err)
	require.Contains(t, result.Summary(), "Inconclusive: The run ended early")
	require.Empty(t, result.Verdict.Violations)
	require.Empty(t, result.History.Injections)
	require.Len(t, result.Scenarios, all)
	require.Equal(t, "the run was interrupted", result.Scenarios[1].Result, "majority-down waits for a lease to end")
}

func TestAScenarioCountsOnceForAllDeployments(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var left []int
	result, err := chaos.Run(ctx, chaos.Options{Observe: func(p chaos.Progress) {
		left = append(left, p.ScenariosLeft)
		cancel()
	}})
	require.NoError(t, err)
	require.NotEmpty(t, result.Others)
	require.Equal(t, []int{len(chaos.Scenarios())}, left, "an interrupt is no progress")
}

func TestTheEndOfTheScenariosIsReportedLastAndOnce(t *testing.T) {
	t.Parallel()
	var left []int
	_, err := chaos.Run(t.Context(), chaos.Options{
		Nodes: 1, Scenarios: []string{"key-deleted"}, Observe: func(p chaos.Progress) { left = append(left, p.ScenariosLeft) },
	})
	require.NoError(t, err)
	require.Equal(t, 1, left[0])
	require.Equal(t, len(left)-1, slices.Index(left, 0))
}

// failoverOutcome plays the scenario failover, again if a busy machine has derailed it.
func failoverOutcome(t *testing.T, o chaos.Options) report.Scenario {
	t.Helper()
	o.Scenarios, o.TTL = []string{"failover"}, 10*time.Second
	for try := 1; ; try++ {
		result, err := chaos.Run(t.Context(), o)
		require.NoError(t, err)
		if s := result.Scenarios[0]; !s.Derailed || try == 5 {
			return s
		}
	}
}

func TestWithoutTheRecoveryAFailoverGivesTwoHoldersUnlessMinReplicasIsSet(t *testing.T) {
	t.Parallel()
	for _, processes := range []bool{false, true} {
		t.Run(fmt.Sprint("processes=", processes), func(t *testing.T) {
			t.Parallel()
			if processes {
				tier.RequireRedis(t)
			}
			o := chaos.Options{Processes: processes, Config: distlock.Config{NoRecovery: true}}
			s := failoverOutcome(t, o)
			require.Equal(t, report.NeedsSetting, s.Outcome, "%+v", s)
			require.Regexp(t, "^two holders at once; one holder with MinReplicas, and with FailoverGuard .*stopped locks for", s.Result)
			require.Contains(t, s.Remedy, "MinReplicas")

			o.Config.MinReplicas = 2
			s = failoverOutcome(t, o)
			require.Equal(t, report.Passed, s.Outcome, "%+v", s)

			o.SetLocker(func(clients []redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error) {
				cfg.MinReplicas = 0 // the bug
				return single.New(clients[0], cfg)
			})
			o.Config.MinReplicas = 0 // the run finds it when it tries its own remedy
			s = failoverOutcome(t, o)
			require.Equal(t, report.Broken, s.Outcome, "%+v", s)
		})
	}
}

func TestTheScenarioFailoverFindsAGuardThatIsIgnored(t *testing.T) {
	t.Parallel()
	o := chaos.Options{Config: distlock.Config{MinReplicas: 1, FailoverGuard: time.Minute}}
	o.SetLocker(func(clients []redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error) {
		cfg.FailoverGuard = 0 // the bug
		return single.New(clients[0], cfg)
	})
	s := failoverOutcome(t, o)
	require.Equal(t, report.Broken, s.Outcome, "%+v", s)
	require.Regexp(t, "has granted a lock at once|during the failover guard", s.Result) // the latter after a timeout
}
