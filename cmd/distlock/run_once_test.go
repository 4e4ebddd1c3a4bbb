//go:build integration && unix

package main

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestOnceRunsTheCommandOnceInAPeriod(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	once := args(flags(nodes), "--once", "1h", "--owner", "web-7")
	for _, failure := range []int{3, exit.Held} { // another machine may try again at once
		runUnderLock(t, once, fmt.Sprint("exit ", failure)).endsWith(failure)
	}
	stdout, _ := runUnderLock(t, once, "echo ran $DISTLOCK_KEY; test $DISTLOCK_FENCING_TOKEN -gt 0").endsWith(0)
	require.Equal(t, []string{"ran job"}, stdout)
	stdout, stderr := runUnderLock(t, once, "echo ran").endsWith(0)
	require.Empty(t, stdout)
	require.Empty(t, stderr)

	_, stderr = runUnderLock(t, flags(nodes), "echo ran").endsWith(exit.Held)
	require.Contains(t, stderr, "done by web-7, period ends in ")
	report, text, _ := statusOf(t, nodes...)
	require.Equal(t, "held", report["state"])
	require.Equal(t, true, report["completed"])
	require.Equal(t, "web-7", report["owner"])
	require.Regexp(t, `(?m)^completed +yes`, text)
	require.Regexp(t, `(?m)^owner +web-7$`, text)

	// A release allows another run within the period.
	code, _, stderr := inProcess(args("release", flags(nodes), "--token", report["token"].(string))...)
	require.Zero(t, code, stderr)
	stdout, _ = runUnderLock(t, once, "echo again").endsWith(0)
	require.Equal(t, []string{"again"}, stdout)
}

func TestOnceRunsWithoutAWaitAndWithDefaults(t *testing.T) {
	t.Parallel()
	node := startNodes(t, 1)[0]
	runUnderLock(t, args("--node", "redis://"+node.Addr(), "--key", "job", "--once", "1h", "--wait", "0"), "exit 3").endsWith(3)
}

func TestOnceWaitsForTheResultOfAnotherMachine(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	once := args(flags(nodes), "--once", "1h")
	first := runUnderLock(t, once, "echo running; read wait; exit 5")
	require.Equal(t, "running", first.line())

	stopped := runUnderLock(t, once, "echo ran")
	require.Eventually(t, func() bool { return nodes[0].Exists("{job}:queue") }, testTimeout, time.Millisecond)
	stopped.signal(syscall.SIGTERM)
	_, stderr := stopped.endsWith(exit.Signal + 15)
	require.Contains(t, stderr, "terminated before the program was started")

	_, stderr = runUnderLock(t, args(once, "--wait", "1ms"), "echo ran").endsWith(exit.Held)
	require.Contains(t, stderr, "held by ")
	require.Contains(t, stderr, "--wait 1ms is over")
	require.NotContains(t, stderr, "canceled")

	second := runUnderLock(t, once, "echo replaced")
	require.NoError(t, first.stdin.Close())
	first.endsWith(5)
	stdout, _ := second.endsWith(0)
	require.Equal(t, []string{"replaced"}, stdout)
}

func TestOnceReportsASuccessThatWasNotRecorded(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	s := runUnderLock(t, args(flags(nodes), "--once", "1h", "--ttl", "5s", "--node-timeout", "100ms"), "echo ran; read wait; exit 0")
	require.Equal(t, "ran", s.line())
	nodes[0].SetError("LOADING busy")
	require.NoError(t, s.stdin.Close())
	_, stderr := s.endsWith(0)
	require.Contains(t, stderr, "complete \"job\": Redis is unavailable")
	require.Contains(t, stderr, "the program succeeded, but it may run again within the period")
}

func TestOnceUsageErrors(t *testing.T) {
	for options, text := range map[string]string{
		"--once 0s":          "--once is 0s: it must be positive",
		"--once -1h":         "--once is -1h0m0s: it must be positive",
		"--once 1h --keep":   "--once and --keep do not go together",
		"--once 999999h":     "the period is 999999h0m0s: it may be at most",
		"--once tomorrow":    "the value of --once cannot be read",
		"--once 1h --wait x": "the value of --wait cannot be read",
	} {
		node := "redis://" + redistest.ClosedAddr(t)
		code, _, stderr := inProcess(args("run", "--node", node, "--key", "job", strings.Fields(options), "--", "true")...)
		require.Equal(t, exit.Usage, code, options)
		require.Contains(t, stderr, text)
	}
}

func TestARunThatWaitsSaysWhy(t *testing.T) {
	t.Parallel()
	node := miniredis.RunT(t)
	node.SetError("OOM command not allowed")
	code, _, stderr := inProcess("run", "--node", "redis://"+node.Addr(), "--key", "k", "--once", "1h", "--wait", "20s", "--", "true")
	require.Equal(t, exit.Unavailable, code)
	require.Contains(t, stderr, "still waiting, because the server cannot grant the lock\ndistlock:   "+node.Addr()+": error after ")
}

func TestARunThatWaitsForLongerThanItsPeriodNamesTheOwner(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	holdLock(t, args(flags(nodes), "--owner", "web-7"), "")
	wait := func(options ...string) *session { // with its messages on stdout
		return startSession(t, "sh", args("-c", `exec "$0" "$@" 2>&1`, binary, "run", flags(nodes), options, "--", "true")...)
	}
	silent := []*session{wait("--once", "1h"), wait("--once", "1s", "--quiet"), wait("--wait", "1h")}
	late := wait("--once", "1s")
	require.Regexp(t, `still waiting after .*: job is held by web-7$`, late.line())
	for _, s := range silent {
		require.Empty(t, s.lines)
	}
	for _, s := range append(silent, late) {
		s.signal(syscall.SIGTERM)
		s.endsWith(exit.Signal + 15)
	}
}

func TestVerboseSaysWithoutATerminalWhyARunWaitsOrIsSkipped(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	h := acquire(t, newLocker(t, nodes[0], "web-7"), "job")
	s := startSession(t, "sh", args("-c", `exec "$0" "$@" 2>&1`, binary, "run", flags(nodes), "--once", "7h", "--verbose",
		"--", "echo", "ran")...)
	// The inspection for a message has a short timeout. Without its answer, the name is missing.
	require.Regexp(t, `^distlock: waiting for job, which is held by (web-7|someone else)$`, s.line())
	require.NoError(t, h.Complete(t.Context(), 7*time.Hour))
	require.Regexp(t, `^distlock: skipped: (job was done by web-7; its period ends in [67]h|another run)`, s.line())
	stdout, _ := s.endsWith(0)
	require.Empty(t, stdout)
}

func TestVerboseAndQuietDoNotGoTogether(t *testing.T) {
	code, _, stderr := inProcess(args("run", flags(startNodes(t, 1)), "--verbose", "--quiet", "--", "true")...)
	require.Equal(t, exit.Usage, code)
	require.Contains(t, stderr, "--quiet and --verbose do not go together")
}

func TestOnceWithoutAWaitGivesUpInALongOutage(t *testing.T) {
	t.Parallel()
	full, hung := redistest.Start(t, "--maxmemory", "1"), redistest.Start(t)
	hung.Do("CLIENT", "PAUSE", "600000")
	runs := make(map[string]*session)
	for _, addr := range []string{full.Addr(), hung.Addr(), redistest.ClosedAddr(t)} {
		options := args("--node", addr, "--key", "job", "--once", "1s", "--ttl", "1h", "--held-code", "0")
		runs[addr] = runUnderLock(t, options, "echo ran")
	}
	for addr, s := range runs {
		stdout, stderr := s.endsWith(exit.Unavailable)
		require.Empty(t, stdout)
		_, last, found := strings.Cut(stderr, "giving up after an outage of 30s")
		require.True(t, found, stderr)
		require.Contains(t, last, addr)
	}
}
