//go:build integration && long

package docs_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/advice/deployment"
)

// Each deployment is judged with each set of settings: by the manual's table, by Check, and by a chaos run.
func TestCheckChaosAndTheManualAgree(t *testing.T) {
	table := manualsTable(t)
	for name, start := range sites {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := start(t)
			for has := range deployment.FailoverGuard << 1 {
				if s.kind == deployment.Cluster && has&deployment.Guard != 0 || s.replicas == 0 && has&deployment.Confirmation != 0 {
					continue // no lock would be granted
				}
				if has&deployment.FailoverGuard != 0 && s.replicas < 2 && has&deployment.Confirmation == 0 {
					continue // MinReplicas would be 0
				}
				want := make(map[deployment.Event]deployment.Loss)
				for _, row := range table {
					if loss := row.Loses(has); row.Kind == s.kind && loss != deployment.Nothing {
						want[row.Event] = loss
					}
				}
				cfg := s.apply(has)
				findings := s.check(t, cfg)
				require.Equal(t, want, lossesOfCheck(findings), "settings %05b: %v", has, findings)
				summary := s.runChaos(t, cfg)
				require.Equal(t, want, lossesOfChaos(t, summary), "settings %05b: %s", has, summary)
			}
		})
	}
}
