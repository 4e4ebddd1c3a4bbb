//go:build integration && long

package situations_test

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
)

// mayStopArgs returns the command line that exits with 0 if and only if any one node may be stopped now.
func mayStopArgs(nodes []string) []string {
	return []string{"check", "--node", strings.Join(nodes, ","), "--strict", "--accept", "no-persistence"}
}

// awaitMayStop polls the command as an operator's script does, and returns how long that took.
func awaitMayStop(t *testing.T, command string, servers []*redistest.Server) time.Duration {
	t.Helper()
	var nodes []string
	for _, s := range servers {
		nodes = append(nodes, s.Addr())
	}
	const limit = 3 * emptyConfigTTL
	for began := time.Now(); ; time.Sleep(time.Second) {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		out, err := exec.CommandContext(ctx, command, mayStopArgs(nodes)...).CombinedOutput()
		cancel()
		if err == nil {
			return time.Since(began)
		}
		require.Less(t, time.Since(began), limit, "check never allows the next restart: %v: %s", err, out)
	}
}

func TestAScriptThatWaitsForCheckRestartsAQuorumWithoutPersistenceAndFailsNoCall(t *testing.T) {
	command := buildCommand(t) // The compiler must not run beside the parallel tests.
	t.Parallel()
	// No call may fail, so the deadline leaves time for a busy machine. A node stays down for longer,
	// or a call could wait out a restart that came too early.
	const deadline, downtime = 3 * time.Second, 5 * time.Second
	for _, nodes := range []int{3, 5} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			t.Parallel()
			servers := redistest.StartN(t, nodes)
			time.Sleep(settledAge) // A new quorum would trust its empty nodes, and check would not have to wait.
			u := startQuorumUsers(t, servers, deadline)
			time.Sleep(leadIn)
			var waits []time.Duration
			for i := range servers {
				waits = append(waits, awaitMayStop(t, command, servers).Round(100*time.Millisecond))
				u.restart(i, downtime)
			}
			time.Sleep(leadOut)
			t.Logf("waits for check: %v", waits)
			u.finish(0)
		})
	}
}
