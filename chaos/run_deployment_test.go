//go:build integration

package chaos

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/chaos/scenario"
)

func TestARunThatIsLeftToChooseTestsOneNodeAndQuorumsOfBothParities(t *testing.T) {
	describe := func(o Options) (all []string) {
		deployments, err := deploymentsOf(o)
		require.NoError(t, err)
		for _, d := range deployments {
			require.Equal(t, deployments[0].o.Seed, d.o.Seed)
			require.Positive(t, assemble.MajorityTimeout(d.cfg), "NodeTimeout is not set, as in an empty Config")
			setup := d.scenarioSetup()
			failover := setup.StartReplicated != nil && slices.Contains(setup.Names, scenario.Failover)
			all = append(all, fmt.Sprint(d.o.Nodes, " ", d.cfg.RestartGuard, " ", failover))
		}
		return all
	}
	require.Equal(t, []string{"5 0s true", "1 0s false", "4 0s false"}, describe(Options{}))
	require.Equal(t, []string{"5 2s true", "1 2s false", "4 2s false"}, describe(Options{Guard: 2 * time.Second}))
	require.Equal(t, []string{"3 0s false"}, describe(Options{Nodes: 3}))
	require.Equal(t, []string{"1 0s true"}, describe(Options{Nodes: 1}))
	require.Equal(t, []string{"5 0s true"}, describe(Options{Scenarios: []string{"failover"}}))
}

func TestAViolationOnAnyDeploymentViolatesTheRun(t *testing.T) {
	all, err := deploymentsOf(Options{})
	require.NoError(t, err)
	for _, d := range all {
		d.report = d.earlyReport("")
	}
	all[2].played = []scenario.Result{{
		Scenario:  report.Scenario{Name: "permits", Outcome: report.Broken},
		Violation: &history.Violation{Invariant: "I15", Scenario: "permits"},
	}}
	r := combine(all)
	require.Equal(t, report.Violated, r.Conclusion())
	require.Equal(t, []history.Violation{{Invariant: "I15", Scenario: "permits", Deployment: "a quorum of 4"}}, r.Verdict.Violations)
	require.Equal(t, []string{"RetryDelay 10ms", "MaxRetryDelay 80ms"}, r.Departures)
}
