//go:build integration && long

package sim_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/chaos/sim"
	"github.com/lilith/distlock/internal/test/tier"
)

func TestSimulatedMonthOfHourlyJobs(t *testing.T) {
	totals := hunt(t, sim.Hunt{From: tier.Seed(t), Runs: 1, Months: true})
	require.Greater(t, totals.Virtual, 700*time.Hour)
	require.Greater(t, totals.Faults, 1000)
}
