//go:build integration && unix

package main

import (
	"os/signal"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

func TestSignalsAreForwardedToTheCommand(t *testing.T) {
	t.Parallel()
	for name, sig := range map[string]syscall.Signal{
		"INT": syscall.SIGINT, "TERM": syscall.SIGTERM, "HUP": syscall.SIGHUP,
		"QUIT": syscall.SIGQUIT, "USR1": syscall.SIGUSR1, "USR2": syscall.SIGUSR2,
	} {
		t.Run(name, func(t *testing.T) {
			if signal.Ignored(sig) {
				t.Skip("this process ignores the signal, and so do its children")
			}
			t.Parallel()
			nodes := startNodes(t, 3)
			s := runUnderLock(t, flags(nodes), `trap 'echo got it; exit 5' `+name+`; echo held; while :; do sleep 0.05; done`)
			require.Equal(t, "held", s.line())
			s.signal(sig)
			stdout, stderr := s.endsWith(5)
			require.Equal(t, []string{"got it"}, stdout)
			require.NotContains(t, stderr, "distlock: ") // the shell may report that sleep was killed
			require.Eventually(t, func() bool { return isFree(nodes) }, testTimeout, time.Millisecond)
		})
	}
}

func TestTheExitCodeAfterASignal(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	// The signal must end the shell and its child.
	s := runUnderLock(t, flags(nodes), `sleep 1000 & echo held; wait; echo on`)
	require.Equal(t, "held", s.line())
	s.signal(syscall.SIGTERM)
	stdout, _ := s.endsWith(exit.Signal + int(syscall.SIGTERM))
	require.Empty(t, stdout)
	require.Eventually(t, func() bool { return isFree(nodes) }, testTimeout, time.Millisecond)
}

func TestASignalEndsTheWaitForTheLock(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	lockAsOther(t, nodes...)
	before := nodes[0].CommandCount()
	s := runUnderLock(t, args(flags(nodes), "--wait", "1h"), "echo ran")
	require.Eventually(t, func() bool { return nodes[0].CommandCount() > before+5 }, testTimeout, time.Millisecond)
	s.signal(syscall.SIGTERM)
	stdout, stderr := s.endsWith(exit.Signal + int(syscall.SIGTERM))
	require.Empty(t, stdout)
	require.Contains(t, stderr, "terminated before the program was started")
	for _, n := range nodes {
		require.Equal(t, "another", must(n.Get("job")))
	}
}

func TestAnIgnoredSignalStaysIgnored(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	s := startSession(t, "sh", args("-c", `trap '' HUP; exec "$@"`, "sh", binary, "run", flags(nodes), "--", "sh", "-c", `echo held; read wait; exit 0`)...)
	require.Equal(t, "held", s.line())
	s.signal(syscall.SIGHUP)
	s.signal(syscall.SIGUSR1) // shows that SIGHUP was ignored
	s.endsWith(exit.Signal + int(syscall.SIGUSR1))
}

func TestACommandThatHasContinuedRunsOnUntilItStaysStopped(t *testing.T) {
	t.Parallel()
	const script = `(while [ ! -e "$0" ]; do kill -CONT $$; sleep 0.05; done; echo quiet) &
kill -STOP $$; touch "$0"; wait; sleep 5; echo outlasted; kill -STOP $$`
	continued := filepath.Join(t.TempDir(), "continued")
	s := startSession(t, binary, args("run", shortLease(startNodes(t, 1)), "--", "sh", "-c", script, continued)...)
	stdout, stderr := s.endsWith(exit.Signal + int(syscall.SIGTERM))
	require.Equal(t, []string{"quiet", "outlasted"}, stdout)
	require.Contains(t, stderr, "stopped for 3s")
}

func TestTheDefaultGraceIsAtMostAThirdOfTheTTL(t *testing.T) {
	t.Parallel()
	for ttl, grace := range map[string]string{"10s": "3.333s", "1h": "10s"} {
		t.Run(ttl, func(t *testing.T) {
			t.Parallel()
			s := runUnderLock(t, args("--node", startNodes(t, 1)[0].Addr(), "--key", "job", "--ttl", ttl),
				`trap '' TERM; echo held; exec sleep 1000`)
			require.Equal(t, "held", s.line())
			s.signalUntilTheEnd(syscall.SIGTERM)
			_, stderr := s.endsWith(exit.Signal + 9)
			require.Contains(t, stderr, "it has not ended within "+grace+"\n")
		})
	}
}
