//go:build integration && unix

package main

import (
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2/server"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

func TestTheEnvironmentDescribesTheLock(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	s := runUnderLock(t, flags(nodes), `echo "$DISTLOCK_KEY"; echo "$DISTLOCK_TOKEN"; echo "$DISTLOCK_FENCING_TOKEN"; read wait`)
	require.Equal(t, "job", s.line())
	token := s.line()
	holders := 0
	for _, n := range nodes {
		if value, err := n.Get("job"); err == nil && value == token {
			holders++
		}
	}
	require.GreaterOrEqual(t, holders, 2)
	fencing, err := strconv.ParseInt(s.line(), 10, 64)
	require.NoError(t, err)
	require.Positive(t, fencing)

	require.NoError(t, s.stdin.Close()) // so that the command's read fails
	_, stderr := s.endsWith(1)
	require.Empty(t, stderr)
	require.Eventually(t, func() bool { return isFree(nodes) }, testTimeout, time.Millisecond)
}

func TestRunWithOneNode(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	s := runUnderLock(t, flags(nodes), `echo "$DISTLOCK_TOKEN"; read wait; exit 0`)
	token := s.line()
	require.Equal(t, token, must(nodes[0].Get("job")))
	require.NoError(t, s.stdin.Close())
	s.endsWith(0)
	require.True(t, isFree(nodes))
}

func must(s string, err error) string {
	if err != nil {
		return err.Error()
	}
	return s
}

func TestNodesFromTheEnvironment(t *testing.T) {
	nodes := startNodes(t, 3)
	t.Setenv(connect.NodesEnv, "redis://"+nodes[0].Addr()+", redis://"+nodes[1].Addr()+" redis://"+nodes[2].Addr())
	s := runUnderLock(t, flags(nil), `echo held; read wait`)
	require.Equal(t, "held", s.line())
	require.Eventually(t, func() bool {
		return nodes[0].Exists("job") && nodes[1].Exists("job") && nodes[2].Exists("job")
	}, testTimeout, time.Millisecond)
	require.NoError(t, s.stdin.Close())
	s.endsWith(1)
}

func TestTheExitCodeIsTheCommands(t *testing.T) {
	t.Parallel()
	for script, code := range map[string]int{
		"exit 0": 0, "exit 7": 7, "exit 255": 255, "kill -9 $$": 137, "kill -15 $$": 143,
	} {
		t.Run(script, func(t *testing.T) {
			t.Parallel()
			nodes := startNodes(t, 3)
			_, stderr := runUnderLock(t, flags(nodes), script).endsWith(code)
			require.Empty(t, stderr)
			require.Eventually(t, func() bool { return isFree(nodes) }, testTimeout, time.Millisecond)
		})
	}
}

func TestArgumentsArePassedUnchanged(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	s := startSession(t, binary, args("run", flags(nodes), "--", "sh", "-c", `for a; do echo "<$a>"; done`, "sh", "--help", "", "--", " x ", "-v")...)
	stdout, _ := s.endsWith(0)
	require.Equal(t, []string{"<--help>", "<>", "<-->", "< x >", "<-v>"}, stdout)
}

func TestAHeldLockIsReported(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	lockAsOther(t, nodes...)
	stdout, stderr := runUnderLock(t, flags(nodes), "echo ran").endsWith(exit.Held)
	require.Empty(t, stdout)
	require.Contains(t, stderr, "distlock: ")
	require.Contains(t, stderr, "held by someone else")
	require.Equal(t, "another", must(nodes[0].Get("job")))
}

// Each node has another token, and so nobody has the lock. The tokens change, like those of runs that try again.
func TestAVoteThatStaysSplitIsNotReportedAsHeld(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	for _, n := range nodes {
		n.Server().SetPreHook(func(_ *server.Peer, command string, _ ...string) bool {
			if strings.HasPrefix(command, "EVAL") {
				_ = n.Set("job", uuid.NewString())
				n.SetTTL("job", time.Hour)
			}
			return false
		})
	}
	for _, mode := range [][]string{nil, {"--keep"}, {"--once", "1h", "--wait", "0"}} {
		code, _, stderr := inProcess(args("run", flags(nodes), mode, "--held-code", "0", "--", "true")...)
		require.Equal(t, exit.Unavailable, code, mode)
		require.Contains(t, stderr, "the vote stayed split")
	}
}

func TestAnOwnerBesideADeadNodeIsReportedAsHeld(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	spec := flags(nodes) // before the node is closed
	lockAsOther(t, nodes[0])
	nodes[2].Close()
	for _, mode := range [][]string{nil, {"--keep"}, {"--once", "1h", "--wait", "0"}} {
		code, _, stderr := inProcess(args("run", spec, mode, "--", "true")...)
		require.Equal(t, exit.Held, code, stderr)
	}
}

func TestWaitRunsTheCommandAfterTheRelease(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	lockAsOther(t, nodes...)
	s := runUnderLock(t, args(flags(nodes), "--wait", testTimeout.String()), "echo ran")
	before := nodes[0].CommandCount()
	require.Eventually(t, func() bool { return nodes[0].CommandCount() > before+5 }, testTimeout, time.Millisecond)
	require.Empty(t, s.lines)
	for _, n := range nodes {
		n.Del("job")
	}
	stdout, _ := s.endsWith(0)
	require.Equal(t, []string{"ran"}, stdout)
}

func TestKeepPreventsASecondRun(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	keep := args(flags(nodes), "--ttl", "1h", "--keep")
	runUnderLock(t, keep, "exit 3").endsWith(3) // a failure releases the lock
	stdout, _ := runUnderLock(t, keep, "echo ran").endsWith(0)
	require.Equal(t, []string{"ran"}, stdout)
	require.Greater(t, nodes[0].TTL("job"), 59*time.Minute)
	stdout, _ = runUnderLock(t, keep, "echo ran").endsWith(exit.Held)
	require.Empty(t, stdout)
}

func TestTheWaitTimesOut(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	lockAsOther(t, nodes...)
	// Long enough for one attempt on a busy machine.
	stdout, stderr := runUnderLock(t, args(flags(nodes), "--wait", "3s"), "echo ran").endsWith(exit.Held)
	require.Empty(t, stdout)
	require.Contains(t, stderr, "--wait 3s is over")
	require.NotContains(t, stderr, "context")
}

func TestAWaitLetsItsAttemptFinishAndNamesTheServerAndTheFlag(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = silent.Close() })
	addr := silent.Addr().String()
	url := "redis://" + addr + "?read_timeout=2s"
	for _, options := range []string{"--permits=1", "--permits=2", "--shared", "--once=1h"} {
		t.Run(options, func(t *testing.T) {
			t.Parallel()
			_, stderr := runUnderLock(t, args("--node", url, "--key", "job", "--wait", "1s", options), "echo ran").
				endsWith(exit.Unavailable)
			require.Contains(t, stderr, "--wait 1s is over")
			require.NotContains(t, stderr, "context")
			require.Regexp(t, addr+`: .*raise .*read_timeout`, stderr)
		})
	}
}

func TestRunWithoutAMajority(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	options := flags(nodes)
	nodes[0].Close()
	nodes[2].Close()
	stdout, stderr := runUnderLock(t, options, "echo ran").endsWith(exit.Unavailable)
	require.Empty(t, stdout)
	require.Contains(t, stderr, "too few nodes answered")
	require.Eventually(t, func() bool { return isFree(nodes[1:2]) }, testTimeout, time.Millisecond)
}

func TestRunRejectedByTheServer(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	nodes[0].RequireAuth("secret")
	_, stderr := runUnderLock(t, flags(nodes), "echo ran").endsWith(exit.Unavailable)
	require.Contains(t, stderr, "NOAUTH")
}

func TestTheLockIsReleasedIfTheCommandCannotStart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write := func(name, text string, mode os.FileMode) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, []byte(text), mode))
		return path
	}
	for path, code := range map[string]int{
		write("no-program", "\x7fELF, not", 0o700):                           exit.CannotRun,
		write("no-permission", "#!/bin/sh\n", 0o600):                         exit.CannotRun,
		write("no-interpreter", "#!"+filepath.Join(dir, "none")+"\n", 0o700): exit.NotFound,
		filepath.Join(dir, "dt=2024", "no-file"):                             exit.NotFound,
		"node_modules/@scope/none":                                           exit.NotFound,
		dir:                                                                  exit.CannotRun,
	} {
		t.Run(filepath.Base(path), func(t *testing.T) {
			nodes := startNodes(t, 3)
			_, stderr := startSession(t, binary, args("run", flags(nodes), "--", path)...).endsWith(code)
			require.Contains(t, stderr, "cannot run the program")
			require.Contains(t, stderr, path)
			require.Eventually(t, func() bool { return isFree(nodes) }, testTimeout, time.Millisecond)
		})
	}
}

func TestAFailedReleaseIsReported(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	s := runUnderLock(t, args(flags(nodes), "--ttl", "1h"), `echo held; read wait; exit 3`)
	require.Equal(t, "held", s.line())
	for _, n := range nodes {
		n.Close()
	}
	require.NoError(t, s.stdin.Close())
	_, stderr := s.endsWith(3)
	require.Contains(t, stderr, "too few nodes answered")
	require.Contains(t, stderr, "within 1h0m0s")
	require.Equal(t, strings.Count(stderr, "\n"), strings.Count(stderr, "distlock: "), "each line has a prefix: %s", stderr)
}

func TestTheOwnerIsTheHostNameByDefault(t *testing.T) {
	host, err := os.Hostname()
	require.NoError(t, err)
	nodes := startNodes(t, 1)
	for name, more := range map[string][]string{host: nil, "web-7": {"--owner", "web-7"}} {
		s := runUnderLock(t, args(flags(nodes), more), `echo "$DISTLOCK_TOKEN"; read wait`)
		token := s.line()
		require.True(t, strings.HasPrefix(token, name+"/"), token)
		code, _, stderr := inProcess(args("run", flags(nodes), "--", "true")...)
		require.Equal(t, exit.Held, code)
		require.Contains(t, stderr, "held by "+name+", lease ends in ")
		require.NoError(t, s.stdin.Close())
		s.endsWith(1)
	}
	code, _, stderr := inProcess(args("run", flags(nodes), "--owner", "web 7", "--", "true")...)
	require.Equal(t, exit.Usage, code)
	require.Contains(t, stderr, "--owner")
}
