//go:build integration

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// watchdogOf waits until the run has a watchdog other than former, and returns its process ID.
func watchdogOf(s *session, former int) (pid int) {
	s.t.Helper()
	require.Eventually(s.t, func() bool {
		files, _ := filepath.Glob("/proc/[0-9]*/stat")
		return slices.ContainsFunc(files, func(file string) bool {
			var state string
			var parent int
			stat, _ := os.ReadFile(file)
			_, err := fmt.Sscanf(string(stat), "%d (lock-watchdog) %s %d", &pid, &state, &parent)
			return err == nil && parent == s.cmd.Process.Pid && pid != former
		})
	}, testTimeout, 10*time.Millisecond, "the run has no watchdog")
	return pid
}

// killWatchdog kills the watchdog of the run, and waits for its successor.
func killWatchdog(s *session) {
	s.t.Helper()
	pid := watchdogOf(s, 0)
	require.NoError(s.t, syscall.Kill(pid, syscall.SIGKILL))
	watchdogOf(s, pid)
}

// killWithWatchdog kills the run and its watchdog. It stops the run first, so that no new watchdog starts.
func killWithWatchdog(s *session) {
	s.t.Helper()
	pid := watchdogOf(s, 0)
	s.signal(syscall.SIGSTOP)
	require.NoError(s.t, syscall.Kill(pid, syscall.SIGKILL))
	s.signal(syscall.SIGKILL)
}

// stubborn ends only at SIGKILL, or long after the test has failed.
const stubborn = `trap '' TERM HUP IO; sleep 300 & echo ready; wait`

func TestTheCommandEndsIfDistlockAndItsWatchdogAreKilled(t *testing.T) {
	t.Parallel()
	for name, command := range map[string][]string{
		"with a child":            {"sh", "-c", stubborn},
		"with an orphan":          {"sh", "-c", `(sleep 300 &); ` + stubborn},
		"under timeout":           {"timeout", "300", "sh", "-c", stubborn},
		"in a session of its own": {"setsid", "sh", "-c", stubborn},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startSession(t, binary, args("run", flags(startNodes(t, 1)), "--", command)...)
			require.Equal(t, "ready", s.line())
			if command[0] != "sh" {
				killWatchdog(s) // Its successor shows that distlock has finished starting the command.
			}
			killWithWatchdog(s)
			s.rest()
		})
	}
}

func TestTheCommandEndsIfTheWatchdogIsKilledDuringTheGrace(t *testing.T) {
	t.Parallel()
	s := runUnderLock(t, args(flags(startNodes(t, 1)), "--grace", "1h"),
		`trap 'echo got it' TERM; echo ready; for i in $(seq 3000); do sleep 0.1; done`)
	require.Equal(t, "ready", s.line())
	watchdog := watchdogOf(s, 0)
	s.signal(syscall.SIGKILL)
	require.Equal(t, "got it", s.line())
	require.NoError(t, syscall.Kill(watchdog, syscall.SIGKILL))
	s.rest()
}

func TestTheCommandEndsIfDistlockIsKilledWithoutProc(t *testing.T) {
	t.Parallel()
	withoutProc := []string{"-Urm", "sh", "-c", `mount -t tmpfs none /proc && exec "$@"`, "sh"}
	if err := exec.Command("unshare", args(withoutProc, "true")...).Run(); err != nil {
		t.Skipf("needs unshare: %v", err)
	}
	s := startSession(t, "unshare", args(withoutProc, binary, "run", flags(startNodes(t, 1)), "--",
		"sh", "-c", `trap 'echo forwarded' USR1; `+stubborn+"; wait")...)
	require.Equal(t, "ready", s.line())
	s.signal(syscall.SIGUSR1)
	require.Equal(t, "forwarded", s.line()) // so distlock has finished starting the command
	s.signal(syscall.SIGKILL)
	s.rest()
}

func TestADeadWatchdogIsReplaced(t *testing.T) {
	t.Parallel()
	for name, command := range workers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, ended := runWorker(t, args(flags(startNodes(t, 1)), "--grace", "1h"), command)
			killWatchdog(s)
			killWatchdog(s)
			s.signal(syscall.SIGKILL)
			s.rest()
			require.True(t, ended(), "the worker had no time to shut down")
			require.Contains(t, s.wait(), "warning: the watchdog process has ended")
		})
	}
}

func TestARunEndsAsUsualAfterItsWatchdogWasReplaced(t *testing.T) {
	t.Parallel()
	// The background process must outlive the run. Under setsid, the first process group is empty.
	const script = `exec 3<&0; (read wait <&3; echo survived) & trap 'exit 3' USR1; echo ready; wait`
	for _, wrapper := range []string{"env", "setsid"} {
		t.Run(wrapper, func(t *testing.T) {
			t.Parallel()
			nodes := startNodes(t, 1)
			s := startSession(t, "sh", args("-c", `"$@"; echo $?`, "sh",
				binary, "run", flags(nodes), "--", wrapper, "sh", "-c", "echo $PPID; "+script)...)
			process, err := os.FindProcess(atoi(t, s.line()))
			require.NoError(t, err)
			require.Equal(t, "ready", s.line())
			run := &session{t: t, cmd: &exec.Cmd{Process: process}}
			killWatchdog(run)
			run.signal(syscall.SIGUSR1)
			require.Equal(t, "3", s.line())
			require.True(t, isFree(nodes))
			require.NoError(t, s.stdin.Close())
			require.Equal(t, []string{"survived"}, s.rest())
			s.wait()
		})
	}
}

func TestARunSaysThatItHasNoWatchdogAndStillProtectsTheLock(t *testing.T) {
	t.Parallel()
	program := filepath.Join(t.TempDir(), "distlock")
	require.NoError(t, exec.Command("cp", binary, program).Run())
	s := startSession(t, "sh", args("-c", `exec "$@" 2>&1`, "sh", program, "run", flags(startNodes(t, 1)), "--",
		"sh", "-c", stubborn)...)
	require.Equal(t, "ready", s.line())
	require.NoError(t, os.Chmod(program, 0o600)) // No new watchdog can start.
	require.NoError(t, syscall.Kill(watchdogOf(s, 0), syscall.SIGKILL))
	require.Contains(t, s.line(), "warning: the watchdog process has ended")
	require.Contains(t, s.line(), "warning: cannot start a watchdog process")
	s.signal(syscall.SIGKILL)
	s.rest()
}

func TestTheWatchdogSendsOneSIGTERMAndGrantsTheGrace(t *testing.T) {
	t.Parallel()
	// A second signal would come within the second after the first one.
	const script = `trap 'echo got it; got=1' TERM; echo ready; until [ "$got" ]; do sleep 0.05; done; ` +
		`for i in 1 2 3 4 5 6 7 8 9 10; do sleep 0.1; done; echo ended`
	for _, wrapper := range []string{"env", "setsid", "distlock"} {
		t.Run(wrapper, func(t *testing.T) {
			t.Parallel()
			options, command := args(flags(startNodes(t, 1)), "--grace", "1h"), args(wrapper)
			if wrapper == "distlock" {
				command = args(binary, "run", flags(startNodes(t, 1)), "--")
			}
			s := startSession(t, binary, args("run", options, "--", command, "sh", "-c", script)...)
			require.Equal(t, "ready", s.line())
			s.signal(syscall.SIGKILL)
			require.Equal(t, []string{"got it", "ended"}, s.rest())
		})
	}
}

func TestTheWatchdogKillsAProcessWhoseParentEndsDuringTheGrace(t *testing.T) {
	t.Parallel()
	s := startSession(t, binary, args("run", flags(startNodes(t, 1)), "--grace", "1s", "--",
		"sh", "-c", `env -i setsid sh -c "$0" & wait`, stubborn)...)
	require.Equal(t, "ready", s.line())
	s.signal(syscall.SIGKILL)
	s.rest()
	require.Contains(t, s.wait(), "distlock was killed")
}
