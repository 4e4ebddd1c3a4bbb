package chaos_test

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestInvalidOptionsAreRejected(t *testing.T) {
	t.Parallel()
	for want, o := range map[string]chaos.Options{
		"Options.Nodes is 65":                 {Nodes: 65},
		`unknown scenario "x"`:                {Scenarios: []string{"x"}},
		"Options.NoScenarios":                 {Scenarios: []string{"once"}, NoScenarios: true},
		"Options.Clients is -1":               {Clients: -1},
		"Options.Guard is 500ms":              {Guard: 500 * time.Millisecond},
		"at most 8 replicas":                  {Config: distlock.Config{MinReplicas: 9}},
		"leases must last 100ms":              {TTL: time.Millisecond},
		"exclude each other":                  {Processes: true, URLs: []string{"redis://" + redistest.ClosedAddr(t)}},
		"not that of a Redis server":          {URLs: []string{"http://127.0.0.1"}},
		distlock.ErrInvalidArgument.Error():   {Config: distlock.Config{NodeTimeout: -1}},
		"Config.DriftFactor is 2: it must be": {Config: distlock.Config{DriftFactor: 2}},
	} {
		report, err := chaos.Run(t.Context(), o)
		require.ErrorContains(t, err, want)
		require.Nil(t, report)
	}
}

func TestTheReferenceDescribesEachScenario(t *testing.T) {
	page, err := os.ReadFile("run_scenarios.go")
	require.NoError(t, err)
	for _, name := range chaos.Scenarios() {
		require.Contains(t, string(page), "//   - "+name+": ")
	}
}

// A busy machine can make these scenarios inconclusive, but never violated.
func TestTheScenariosOfARestartFindNoViolationWithTheDefaultConfig(t *testing.T) {
	t.Parallel()
	result, err := chaos.Run(t.Context(), chaos.Options{Nodes: 3, Scenarios: []string{"restart-without-data", "rolling-restart"}})
	require.NoError(t, err)
	require.Empty(t, result.Verdict.Violations)
	require.Zero(t, result.Guard)
	if rolling := result.Scenarios[1]; !rolling.Derailed {
		require.Regexp(t, `^\d+ of [1-9]\d* calls failed`, rolling.Result)
	}
}
