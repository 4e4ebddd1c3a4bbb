//go:build integration && long

package busy_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/rig/child"
	"github.com/lilith/distlock/internal/test/redistest"
)

// A disturbance recurs for as long as a program runs.
type disturbance string

const (
	calm   disturbance = ""
	pauses disturbance = "pauses" // of all servers at once, as by a slow command or a fork
	stops  disturbance = "stops"  // of the program's process, as by a container's CPU limit
)

const (
	// disturbanceLength is a quarter of a deadline, so a call that meets one disturbance can succeed.
	disturbanceLength = 250 * time.Millisecond

	// disturbanceGap gives a program time to catch up.
	disturbanceGap = 400 * time.Millisecond

	// firstDisturbance is early enough to meet the shortest program.
	firstDisturbance = 100 * time.Millisecond

	// turnTimeout is several times the longest turn. Only a call that hangs reaches it.
	turnTimeout = 2 * time.Minute
)

// runTurn runs the program of s with one of the locks, in a child process and on new servers.
// Each call has the given deadline.
func runTurn(t *testing.T, s situation, side side, deadline time.Duration) result {
	servers := redistest.StartN(t, s.nodes)
	addrs := make([]string, len(servers))
	for i, server := range servers {
		defer server.Kill()
		addrs[i] = server.Addr()
		if s.program.isCold && side == librarySide {
			server.OutlastPause() // The other programs wait for it in their warm-up.
		}
		if s.program.cost > 0 {
			addrs[i] = startSlowRelay(t, addrs[i], s.program.cost)
		}
		if s.program.roundTrip > 0 {
			addrs[i] = redistest.NewLink(t, addrs[i], s.program.roundTrip).Addr()
		}
	}

	ctx, cancel := context.WithTimeout(t.Context(), turnTimeout)
	defer cancel()
	cmd := command(ctx, t, turn{Situation: s.name(), Calls: s.program.calls, Deadline: deadline, Side: side, Addrs: addrs})
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	require.NoError(t, err)

	var r result
	var processErr error
	started := make(chan struct{})
	process, err := child.Start(cmd, func() {
		out := json.NewDecoder(stdout)
		startErr := out.Decode(new(bool))
		close(started)
		processErr = errors.Join(startErr, out.Decode(&r), cmd.Wait(), ctx.Err())
	})
	require.NoError(t, err)
	<-started
	disturb(s.disturbance, process, servers)
	<-process.Done()
	require.NoError(t, processErr, "the process of the %s: %s", side, &stderr)
	return r
}

// command returns the command that plays a turn.
func command(ctx context.Context, t *testing.T, turn turn) *exec.Cmd {
	executable, err := os.Executable()
	require.NoError(t, err)
	encoded, err := json.Marshal(turn)
	require.NoError(t, err)
	cmd := exec.CommandContext(ctx, executable)
	// The programs are sized for two processors, which also set the size of go-redis's pool.
	// The garbage collector gets its defaults back, which .ci/long changes for the compiler.
	cmd.Env = append(os.Environ(), turnVariable+"="+string(encoded), "GOMAXPROCS=2", "GOGC=100", "GOMEMLIMIT=off")
	return cmd
}

// disturb repeats d until the process has ended.
func disturb(d disturbance, process *child.Process, servers []*redistest.Server) {
	for gap := firstDisturbance; ; gap = disturbanceGap {
		select {
		case <-process.Done():
			return
		case <-time.After(gap):
		}
		switch d {
		case calm:
		case pauses:
			for _, server := range servers {
				server.Freeze()
			}
			time.Sleep(disturbanceLength)
			for _, server := range servers {
				server.Thaw()
			}
		case stops:
			_ = process.Suspend() // fails if the process has just ended
			time.Sleep(disturbanceLength)
			_ = process.Resume()
		}
	}
}
