//go:build integration

package main

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

// TestOrphansAreReapedAfterTheCommand makes this process the parent of orphans that distlock does
// not adopt. It never reaps them, like some first processes of containers.
func TestOrphansAreReapedAfterTheCommand(t *testing.T) {
	reaper := func(on uintptr) { require.NoError(t, unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, on, 0, 0, 0)) }
	reaper(1)
	t.Cleanup(func() { reaper(0) })
	nodes := startNodes(t, 3)
	s := runUnderLock(t, shortLease(nodes, "--grace", "1m"), `sleep 1000 & echo held; wait`)
	require.Equal(t, "held", s.line())
	takeOver(t, nodes)
	_, stderr := s.endsWith(exit.Lost) // long before the grace period ends
	require.NotContains(t, stderr, "killing")
}

func TestOrphansAreReapedWhileTheCommandRuns(t *testing.T) {
	t.Parallel()
	s := runUnderLock(t, flags(startNodes(t, 3)), `(sleep 1000 & echo $!); read wait; exit 0`)
	orphan := atoi(t, s.line())
	require.NoError(t, unix.Kill(orphan, unix.SIGKILL))
	require.Eventually(t, func() bool { return unix.Kill(orphan, 0) != nil }, testTimeout, time.Millisecond)
	require.NoError(t, s.stdin.Close())
	s.endsWith(0)
}

func atoi(t *testing.T, s string) int {
	t.Helper()
	n, err := strconv.Atoi(s)
	require.NoError(t, err)
	return n
}

// TestDistlockLeavesNoZombies makes this process the parent of orphans, and never reaps them.
func TestDistlockLeavesNoZombies(t *testing.T) {
	reaper := func(on uintptr) { require.NoError(t, unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, on, 0, 0, 0)) }
	reaper(1)
	t.Cleanup(func() { reaper(0) })
	nodes := startNodes(t, 1)
	for _, command := range []string{"exit 0", "sleep 1000 & sleep 1000 & kill -TERM $PPID; wait"} {
		for range 5 {
			s := runUnderLock(t, flags(nodes), command)
			s.rest()
			s.wait()
			require.False(t, hasZombie(), "%s", command)
		}
	}
}

// hasZombie reports whether a child of this process has ended and is not reaped. It reaps none.
func hasZombie() bool {
	var info unix.Siginfo
	err := unix.Waitid(unix.P_ALL, 0, &info, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil)
	return err == nil && info.Signo == int32(unix.SIGCHLD)
}

func TestTheProcessesThatKeepTheLockAreNamed(t *testing.T) {
	t.Parallel()
	// The daemon has an escape character in its name, ignores signals and starts 11 children.
	const daemon = `trap '' HUP TERM; printf 'a) (\033[2J' >/proc/$$/comm; ` +
		`for i in 1 2 3 4 5 6 7 8 9 10 11; do sleep 1000 & done; echo $$; wait`
	for name, c := range map[string]struct {
		script string
		sig    unix.Signal
	}{
		"the command dies of SIGHUP":        {`read wait`, unix.SIGHUP},
		"the command exits after SIGTERM":   {`trap 'exit 1' TERM; wait`, unix.SIGTERM},
		"the command waits after SIGTERM":   {`trap '' TERM; wait`, unix.SIGTERM},
		"the command is killed by a signal": {`read wait; kill -KILL $$`, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := startNodes(t, 1)
			s := startSession(t, "sh", args("-c", `exec "$@" 2>&1`, "sh", binary, "run", flags(nodes), "--grace", "0s",
				"--", "sh", "-c", `setsid sh -c "$0" & `+c.script, daemon)...)
			pid := atoi(t, s.line())
			if c.sig != 0 {
				s.signal(c.sig)
			} else {
				require.NoError(t, s.stdin.Close())
			}
			t.Cleanup(func() {
				_ = unix.Kill(-pid, unix.SIGKILL)
				s.rest()
				s.wait()
			})
			message := s.line()
			require.Contains(t, message, strconv.Itoa(pid)+` ("a) (\x1b[2J"), `)
			require.Regexp(t, `\), and [23] more$`, message)
			require.Contains(t, s.line(), "SIGTERM twice to distlock (process "+strconv.Itoa(s.cmd.Process.Pid)+")")
			require.False(t, isFree(nodes))
		})
	}
}
