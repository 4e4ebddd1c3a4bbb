//go:build integration

package main

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

// worker is a process that takes a second to shut down. It writes to the file $OUT.
const worker = `trap 'sleep 1; echo ended >>$OUT; exit' TERM INT HUP; echo ready >>$OUT; while :; do sleep 0.05; done`

// workers are ways in which a command starts its worker.
var workers = map[string]string{
	"a child":                  `sh -c "$WORKER"; echo on`,
	"under timeout":            `timeout 1000 sh -c "$WORKER"; echo on`,
	"in a session of its own":  `setsid sh -c "$WORKER" & wait`,
	"without a parent":         `(setsid sh -c "$WORKER" &); sleep 1000`,
	"with another environment": `env -i OUT="$OUT" WORKER="$WORKER" setsid sh -c "$WORKER" & wait`,
	"of a shell that returns":  `trap 'exit 0' TERM INT HUP; sh -c "$WORKER" & wait`,
}

// runWorker runs a command under the lock until its worker is ready. ended reports whether
// the worker has shut down.
func runWorker(t *testing.T, options []string, command string) (s *session, ended func() bool) {
	t.Helper()
	out := t.TempDir() + "/out"
	has := func(line string) func() bool {
		return func() bool {
			text, _ := os.ReadFile(out)
			return strings.Contains(string(text), line)
		}
	}
	s = startSession(t, "env", args("OUT="+out, "WORKER="+worker, binary, "run", options, "--", "sh", "-c", command)...)
	require.Eventually(t, has("ready"), testTimeout, time.Millisecond)
	return s, has("ended")
}

func TestTheLockIsHeldUntilAllProcessesHaveEnded(t *testing.T) {
	t.Parallel()
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP} {
		for name, command := range workers {
			if sig == syscall.SIGINT && strings.Contains(command, " &") {
				continue // the background jobs of a shell ignore SIGINT
			}
			t.Run(sig.String()+"/"+name, func(t *testing.T) {
				t.Parallel()
				nodes := startNodes(t, 1)
				s, ended := runWorker(t, flags(nodes), command)
				s.signal(sig)
				require.Eventually(t, func() bool { return isFree(nodes) || ended() }, testTimeout, time.Millisecond)
				require.True(t, ended(), "the lock was free before the worker ended")
				s.rest()
				s.wait()
				require.True(t, isFree(nodes))
			})
		}
	}
}

// Each process of the chain starts the next one and ends, so it is gone before a search of /proc has reached it.
func TestTheLockIsHeldUntilAChainOfShortProcessesHasEnded(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]string{"in the command's group": "", "in a session of its own": "setsid"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const chain = `link() { if [ $1 = 0 ]; then : >"$OUT"; else link $(($1 - 1)) & fi; }; link 300`
			out := t.TempDir() + "/out"
			s := startSession(t, "env", args("OUT="+out, "CHAIN="+chain, binary, "run", flags(startNodes(t, 1)), "--",
				strings.Fields(start), "sh", "-c", `sh -c "$CHAIN" >/dev/null 2>&1 & exit 143`)...)
			s.endsWith(143)
			require.FileExists(t, out, "distlock has ended before the chain")
		})
	}
}

// With the mount option hidepid, /proc does not show a process such as ssh-agent even to its own user.
func TestASignalReachesAnOrphanThatProcHides(t *testing.T) {
	t.Parallel()
	if err := exec.Command("unshare", "-Urm", "true").Run(); err != nil {
		t.Skipf("needs unshare: %v", err)
	}
	const script = `(setsid sh -c 'mount -t tmpfs none /proc/$$ && echo $$ && exec sleep 200' &); sleep 1000`
	nodes := startNodes(t, 1)
	s := startSession(t, "unshare", args("-Urm", binary, "run", flags(nodes), "--", "sh", "-c", script)...)
	hidden := atoi(t, s.line())
	s.signal(syscall.SIGTERM)
	s.endsWith(exit.Signal + int(syscall.SIGTERM))
	require.ErrorIs(t, syscall.Kill(hidden, 0), syscall.ESRCH)
	require.True(t, isFree(nodes))
}

func TestASecondSignalKillsAllProcessesAfterTheGrace(t *testing.T) {
	t.Parallel()
	for name, command := range workers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := startNodes(t, 1)
			s := startSession(t, "env", args("OUT=/dev/null", "WORKER=trap '' TERM INT; trap 'echo continued' CONT; echo ready; while :; do sleep 0.05; done",
				binary, "run", flags(nodes), "--grace", "300ms", "--", "sh", "-c", command)...)
			require.Equal(t, "ready", s.line())
			s.signal(syscall.SIGTERM)
			require.Equal(t, "continued", s.line()) // so distlock has handled the first signal
			time.Sleep(500 * time.Millisecond)      // longer than the grace period, which has not started
			require.False(t, isFree(nodes))
			s.signalUntilTheEnd(syscall.SIGTERM) // of the last process
			require.Contains(t, s.wait(), "second signal")
			require.True(t, isFree(nodes))
		})
	}
}

func TestAllProcessesEndIfDistlockIsKilled(t *testing.T) {
	t.Parallel()
	for name, command := range workers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, ended := runWorker(t, flags(startNodes(t, 1)), command)
			s.signal(syscall.SIGKILL)
			s.rest()
			require.True(t, ended())
		})
	}
}

func TestABackgroundProcessDoesNotHoldTheLock(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	s := startSession(t, binary, args("run", flags(nodes), "--", "sh", "-c", `setsid sleep 1000 >/dev/null 2>&1 & echo $!`)...)
	pid := s.line()
	s.endsWith(0)
	require.True(t, isFree(nodes))
	require.NoError(t, syscall.Kill(atoi(t, pid), syscall.SIGKILL), "it is still running")
}

func TestADaemonDoesNotHoldTheLockAfterACodeThatReportsASignal(t *testing.T) {
	t.Parallel()
	for _, code := range []int{124, 129, 143} {
		nodes := startNodes(t, 1)
		s := runUnderLock(t, flags(nodes), fmt.Sprintf(`setsid sleep 200 >/dev/null 2>&1 & echo $!; exit %d`, code))
		pid := atoi(t, s.line())
		require.Eventually(t, func() bool { return isFree(nodes) }, testTimeout/4, time.Millisecond)
		s.endsWith(code)
		require.NoError(t, syscall.Kill(pid, syscall.SIGKILL), "it is still running")
	}
}

func TestATimeoutEndsADaemonWhileAStepHoldsTheLock(t *testing.T) {
	t.Parallel()
	s := runUnderLock(t, args(flags(startNodes(t, 1)), "--timeout", "1s"), `setsid sleep 200 & sleep 200 & exit 143`)
	s.endsWith(exit.TimedOut) // which waits for both, because they have its standard output
}

func TestADaemonWithoutTheEnvironmentEndsIfDistlockIsKilled(t *testing.T) {
	t.Parallel()
	const daemon = `(env -i OUT="$OUT" setsid sh -c "$WORKER" >/dev/null 2>&1 & echo $!); echo orphaned; sleep 200`
	bystander, bystanderEnded := runWorker(t, flags(startNodes(t, 1)), daemon)
	s, ended := runWorker(t, flags(startNodes(t, 1)), daemon)
	for _, run := range []*session{s, bystander} {
		pid := atoi(t, run.line())
		t.Cleanup(func() {
			if t.Failed() {
				_ = syscall.Kill(pid, syscall.SIGKILL)
			}
		})
		require.Equal(t, "orphaned", run.line())
	}
	s.signal(syscall.SIGKILL)
	s.rest()
	s.wait() // for the watchdog, which has the standard error
	require.True(t, ended())
	require.False(t, bystanderEnded(), "the daemon of another run was ended")
	bystander.signal(syscall.SIGTERM)
	bystander.endsWith(exit.Signal + int(syscall.SIGTERM))
}

func TestASignalEndsAStoppedCommand(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	s := runUnderLock(t, flags(nodes), `trap 'echo ended; exit 5' TERM; echo ready; kill -STOP $$; sleep 1000`)
	require.Equal(t, "ready", s.line())
	s.signal(syscall.SIGTERM)
	stdout, _ := s.endsWith(5)
	require.Equal(t, []string{"ended"}, stdout)
}

func TestAStoppedCommandDoesNotKeepTheLockForEver(t *testing.T) {
	t.Parallel()
	for name, command := range map[string]string{
		"itself":  `echo ready; kill -STOP $$`,
		"a child": `sh -c 'echo ready; kill -STOP $$'; echo on`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := startNodes(t, 1)
			s := runUnderLock(t, shortLease(nodes), command)
			require.Equal(t, "ready", s.line())
			_, stderr := s.endsWith(exit.Signal + int(syscall.SIGTERM))
			require.Contains(t, stderr, "stopped for 3s")
			require.True(t, isFree(nodes))
		})
	}
}

// TestASignalArrivesOnce matters because many programs exit immediately at a second signal.
func TestASignalArrivesOnce(t *testing.T) {
	t.Parallel()
	// A second signal would come within the second after the first one.
	const script = `trap 'echo got it; got=1' TERM INT HUP; echo ready; until [ "$got" ]; do sleep 0.05; done; ` +
		`for i in 1 2 3 4 5 6 7 8 9 10; do sleep 0.1; done`
	for name, command := range map[string][]string{
		"the command":             {"sh", "-c", script},
		"a child":                 {"sh", "-c", `trap : TERM INT HUP; sh -c "$0"; exit 0`, script},
		"in a session of its own": {"setsid", "-w", "sh", "-c", script},
		"under another distlock":  {binary, "run", "--key", "inner", "--node", "", "--", "sh", "-c", script},
	} {
		for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP} {
			t.Run(name+"/"+sig.String(), func(t *testing.T) {
				t.Parallel()
				nodes := startNodes(t, 1)
				command := slices.Clone(command)
				if command[0] == binary {
					command[5] = "redis://" + nodes[0].Addr()
				}
				s := startSession(t, binary, args("run", flags(nodes), "--", command)...)
				require.Equal(t, "ready", s.line())
				s.signal(sig)
				require.Equal(t, []string{"got it"}, s.rest())
				s.wait()
			})
		}
	}
}

func TestALostLeaseEndsAllProcesses(t *testing.T) {
	t.Parallel()
	for name, command := range workers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := startNodes(t, 1)
			s, ended := runWorker(t, shortLease(nodes), command)
			takeOver(t, nodes)
			s.rest() // ends with the last process
			s.wait()
			require.Equal(t, exit.Lost, s.cmd.ProcessState.ExitCode())
			require.True(t, ended())
		})
	}
}

// TestKillingTheShellDoesNotFreeTheLock kills the command but not its child.
func TestKillingTheShellDoesNotFreeTheLock(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	s, ended := runWorker(t, flags(nodes), `sh -c "$WORKER" & until [ -s "$OUT" ]; do sleep 0.05; done; kill -KILL $$`)
	require.Eventually(t, func() bool { return isFree(nodes) || ended() }, testTimeout, time.Millisecond)
	require.True(t, ended(), "the lock was free before the worker ended")
	s.endsWith(exit.Signal + int(syscall.SIGKILL))
	require.True(t, isFree(nodes))
}

// TestASignalToDistlockAndTheCommandAtOnce has the command end before distlock looks at its own signals.
func TestASignalToDistlockAndTheCommandAtOnce(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	s, ended := runWorker(t, flags(nodes), `trap 'exit 0' TERM; echo $$; setsid sh -c "$WORKER" & wait`)
	command := atoi(t, s.line())
	s.signal(syscall.SIGSTOP)
	s.signal(syscall.SIGTERM)
	require.NoError(t, syscall.Kill(command, syscall.SIGTERM))
	require.Eventually(t, func() bool {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", command))
		return err != nil || strings.Contains(string(stat), ") Z ") // gone, or a zombie
	}, testTimeout, time.Millisecond)
	s.signal(syscall.SIGCONT)
	require.Eventually(t, func() bool { return isFree(nodes) || ended() }, testTimeout, time.Millisecond)
	require.True(t, ended(), "the lock was free before the worker ended")
	s.endsWith(0)
}

// A shell may start a process outside the group to clean up. The signal that made it do so is not for that process.
func TestACleanUpAfterASignalIsNotSignalled(t *testing.T) {
	t.Parallel()
	s := runUnderLock(t, flags(startNodes(t, 1)),
		`trap 'setsid sh -c "sleep 0.2; echo cleaned up"; exit' TERM; echo held; while :; do sleep 0.01; done`)
	require.Equal(t, "held", s.line())
	s.signal(syscall.SIGTERM)
	require.Contains(t, s.rest(), "cleaned up")
	s.wait()
}
