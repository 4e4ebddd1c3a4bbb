package main

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

// testTimeout bounds each wait. It is long, because only a failing test reaches it.
const testTimeout = 2 * time.Minute

// binary is the program, built once, for tests that need a process. They have the tag integration.
var binary string

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "distlock")
	if err == nil && tier.Integration {
		binary = filepath.Join(dir, "distlock")
		if runtime.GOOS == "windows" {
			binary += ".exe"
		}
		var out []byte
		if out, err = exec.Command("go", "build", "-ldflags=-w", "-o", binary, ".").CombinedOutput(); err != nil {
			err = fmt.Errorf("%w\n%s", err, out)
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "building distlock:", err)
		os.Exit(1)
	}
	for _, name := range []string{connect.NodesEnv, connect.PasswordEnv, connect.NoRecoveryEnv, "DISTLOCK_CLUSTER", "DISTLOCK_SENTINEL"} {
		_ = os.Unsetenv(name)
	}
	if signal.Ignored(syscall.SIGHUP) { // as under nohup; the programs under test must not inherit that
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	_ = flag.Set("test.parallel", "6") // the tests mostly wait
	goleak.VerifyTestMain(redistest.Patient(m), goleak.Cleanup(func(code int) {
		_ = os.RemoveAll(dir)
		os.Exit(code)
	}))
}

// startNodes starts n nodes whose keys expire in real time. Their ports stay reserved until the test
// ends. Otherwise a parallel test could get the port of a closed node, and answer in its place.
func startNodes(t *testing.T, n int) []*miniredis.Miniredis {
	t.Helper()
	nodes := make([]*miniredis.Miniredis, n)
	for i := range nodes {
		nodes[i] = miniredis.NewMiniRedis()
		require.NoError(t, nodes[i].StartAddr(redistest.ClosedAddr(t)))
		t.Cleanup(nodes[i].Close)
		nodes[i].ClockTTL(true)
	}
	return nodes
}

// flags returns the flags for the nodes and the key "job". The timeout is long for busy machines.
func flags(nodes []*miniredis.Miniredis) []string {
	args := []string{"--key", "job", "--node-timeout", "10s"}
	for _, n := range nodes {
		args = append(args, "--node", "redis://"+n.Addr())
	}
	return args
}

// lockAsOther locks the key on nodes for another owner.
func lockAsOther(t *testing.T, nodes ...*miniredis.Miniredis) {
	t.Helper()
	for _, n := range nodes {
		require.NoError(t, n.Set("job", "another"))
		n.SetTTL("job", time.Hour)
	}
}

// lockAsOtherRun is like lockAsOther, with a token of this library, for which --once waits.
func lockAsOtherRun(t *testing.T, nodes ...*miniredis.Miniredis) {
	t.Helper()
	for _, n := range nodes {
		require.NoError(t, n.Set("job", "22a0bd00-d15b-4bd1-a50e-989b2375f64d"))
		n.SetTTL("job", time.Hour)
	}
}

// isFree reports whether the key is on none of the nodes.
func isFree(nodes []*miniredis.Miniredis) bool {
	for _, n := range nodes {
		if n.Exists("job") {
			return false
		}
	}
	return true
}

// inProcess runs distlock in the test process.
func inProcess(args ...string) (code int, stdout, stderr string) {
	var out, err bytes.Buffer
	code = execute(append([]string{"distlock"}, args...), &out, &err)
	return code, out.String(), err.String()
}

// asProcess runs distlock as a process. A run that starts its command needs that, because it waits for
// all children of its process.
func asProcess(t *testing.T, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, err bytes.Buffer
	cmd := exec.CommandContext(t.Context(), binary, args...)
	cmd.Stdout, cmd.Stderr = &out, &err
	require.NoError(t, cmd.Start())
	_ = cmd.Wait() // ProcessState has the result
	return cmd.ProcessState.ExitCode(), out.String(), err.String()
}

func args(parts ...any) []string {
	var all []string
	for _, p := range parts {
		switch p := p.(type) {
		case string:
			all = append(all, p)
		case []string:
			all = append(all, p...)
		}
	}
	return all
}

func TestArgumentsAfterTheSeparatorAreNotParsed(t *testing.T) {
	own, command := splitCommand([]string{"distlock", "run", "--key", "k", "--", "git", "--help", "--", "", "x"})
	require.Equal(t, []string{"distlock", "run", "--key", "k"}, own)
	require.Equal(t, []string{"git", "--help", "--", "", "x"}, command)
	own, command = splitCommand([]string{"distlock", "--help"})
	require.Equal(t, []string{"distlock", "--help"}, own)
	require.Nil(t, command)
}
