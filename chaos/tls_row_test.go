//go:build integration

package chaos_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/test/tier"
)

// Simulations cover all other cells of the matrix. They have no sockets, so no TLS.
func TestTLSFailuresOccurDuringEveryOperation(t *testing.T) {
	t.Parallel()
	tier.RequireRedis(t)
	kinds, err := chaos.KindsOf("tls")
	require.NoError(t, err)
	var reached history.Matrix
	missing := func() (cells []history.Column) {
		for _, c := range history.Columns() {
			if c.CanMeet(history.TLSFailure) && reached[history.TLSFailure][c] == 0 {
				cells = append(cells, c)
			}
		}
		return cells
	}
	for seed := uint64(1); seed <= 20 && len(missing()) > 0; seed++ {
		report, err := chaos.Run(t.Context(), chaos.Options{
			Seed: seed, Duration: 3 * time.Second, Nodes: 3, Clients: 6, Keys: 1, Kinds: kinds, NoScenarios: true,
			Processes: true, // under the race detector, embedded nodes would starve the tests beside this one
		})
		require.NoError(t, err)
		require.Empty(t, report.Verdict.Violations)
		reached.Add(report.Matrix)
	}
	require.Empty(t, missing())
}
