package main

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/test/redistest"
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
	redistest.Slow(t)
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
