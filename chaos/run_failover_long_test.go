//go:build long

package chaos_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/report"
)

func TestTheScenarioFailoverShowsWhatTheRecoverySavesAndWhatRemains(t *testing.T) {
	t.Parallel()
	for _, processes := range []bool{false, true} {
		t.Run(fmt.Sprint("processes=", processes), func(t *testing.T) {
			t.Parallel()
			s := failoverOutcome(t, chaos.Options{Processes: processes})
			require.Equal(t, report.NeedsSetting, s.Outcome, "%+v", s)
			require.Regexp(t, "^the holder kept its lock, but two holders at once if .* 4s; one holder with MinReplicas, and", s.Result)
		})
	}
}

func TestTheScenarioFailoverHasNoRecoveryIfTheUsersGuardReplacesIt(t *testing.T) {
	t.Parallel()
	s := failoverOutcome(t, chaos.Options{Guard: 10 * time.Second})
	require.Equal(t, report.NeedsSetting, s.Outcome, "%+v", s)
	require.Regexp(t, "^two holders at once;", s.Result)
}

func TestScenariosRunOnAServerThatWasOncePromoted(t *testing.T) {
	t.Parallel()
	b := bench{chaos.Processes(t, 1), chaos.NewRecorder(), t}
	require.NoError(t, b.inject(chaos.Failover{})())
	result, err := chaos.Run(t.Context(), chaos.Options{URLs: b.URLs(), Scenarios: []string{"key-deleted"}, TTL: 2 * time.Second})
	require.NoError(t, err)
	require.Equal(t, report.NeedsFencing, result.Scenarios[0].Outcome, "%+v", result.Scenarios[0])
	require.Empty(t, b.Dial()[0].Keys(t.Context(), "*").Val())
}
