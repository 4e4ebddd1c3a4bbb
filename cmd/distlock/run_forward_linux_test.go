//go:build integration

package main

import (
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

// idle keeps a shell running, and lets it run its traps.
const idle = `echo held; while :; do sleep 0.05; done`

// sigrtmin3 is the STOPSIGNAL of images with systemd.
const sigrtmin3 = syscall.Signal(37)

func TestEverySignalWithoutAnotherMeaningReachesTheCommand(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	signals := []syscall.Signal{
		syscall.SIGABRT, syscall.SIGILL, syscall.SIGTRAP, syscall.SIGBUS, syscall.SIGFPE, syscall.SIGSEGV, syscall.SIGSYS,
		syscall.SIGALRM, syscall.SIGVTALRM, syscall.SIGXCPU, syscall.SIGXFSZ, syscall.SIGIO, syscall.SIGPWR,
		syscall.SIGWINCH, syscall.SIGCONT, 35, sigrtmin3, 64,
	}
	var traps strings.Builder
	for _, sig := range signals {
		fmt.Fprintf(&traps, "trap 'echo %d' %[1]d; ", sig)
	}
	s := runUnderLock(t, flags(nodes), traps.String()+`trap 'exit 5' USR1; `+idle)
	require.Equal(t, "held", s.line())
	for _, sig := range signals {
		s.signal(sig)
		require.Equal(t, strconv.Itoa(int(sig)), s.line())
	}
	s.signal(syscall.SIGUSR1)
	stdout, stderr := s.endsWith(5)
	require.Empty(t, stdout)
	require.Empty(t, stderr)
	require.True(t, isFree(nodes))
}

// asInit returns the arguments of unshare that make a program PID 1.
func asInit(t *testing.T) []string {
	t.Helper()
	options := []string{"-Urpf", "--mount-proc", "--kill-child"}
	if err := exec.Command("unshare", append(options, "true")...).Run(); err != nil {
		t.Skipf("needs PID namespaces: %v", err)
	}
	return options
}

func TestAStopSignalReachesTheCommandOfPID1(t *testing.T) {
	t.Parallel()
	for _, sig := range []syscall.Signal{syscall.SIGWINCH, syscall.SIGPWR, sigrtmin3} {
		nodes := startNodes(t, 1)
		script := fmt.Sprintf(`trap 'exit 5' %d; kill -%[1]d 1; %s`, sig, idle)
		startSession(t, "unshare", args(asInit(t), binary, "run", flags(nodes), "--", "sh", "-c", script)...).endsWith(5)
		require.True(t, isFree(nodes))
	}
}

func (term *terminal) resizes(rows uint16) {
	term.t.Helper()
	conn, err := term.master.SyscallConn() // Fd would make the file blocking
	require.NoError(term.t, err)
	require.NoError(term.t, conn.Control(func(fd uintptr) {
		err = unix.IoctlSetWinsize(int(fd), unix.TIOCSWINSZ, &unix.Winsize{Row: rows, Col: 80})
	}))
	require.NoError(term.t, err)
}

func TestAResizeReachesTheCommandAndItsChildrenOnce(t *testing.T) {
	t.Parallel()
	// A second signal would come during the sleep.
	const job = `trap 'n=$((n+1))' WINCH; echo held; until [ "$n" ]; do sleep 0.01; done; sleep 0.3; echo "got $n"`
	for name, script := range map[string]string{
		"lent":              `"$@" sh -c "$0"`,
		"not lent":          `"$@" sh -c "$0" </dev/null`,
		"a child, not lent": `"$@" sh -c 'sh -c "$0"; exit' "$0" </dev/null`,
		"outside the group": `"$@" setsid sh -c "$0" </dev/null`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			term := onTerminal(t, "sh", args("-c", script, job, binary, "run", flags(startNodes(t, 1)), "--")...)
			term.shows("held")
			term.resizes(50)
			term.shows("got 1")
			require.NoError(t, term.cmd.Wait())
		})
	}
}

func TestHarmlessSignalsDoNotEndTheWait(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	h := acquire(t, newLocker(t, nodes[0], "web-7"), "job")
	term := onTerminal(t, binary, args("run", flags(nodes), "--wait", "1h", "--", "echo", "ran")...)
	term.shows("distlock: waiting for job, which is held by web-7")
	term.resizes(50)
	for _, sig := range []syscall.Signal{syscall.SIGCONT, syscall.SIGCHLD, syscall.SIGURG, syscall.SIGPIPE} {
		require.NoError(t, term.cmd.Process.Signal(sig))
	}
	require.NoError(t, h.Release(t.Context()))
	term.shows("ran")
	require.NoError(t, term.cmd.Wait())
}

func TestAStopSignalEndsTheWaitWithoutATerminal(t *testing.T) {
	t.Parallel()
	for _, sig := range []syscall.Signal{syscall.SIGWINCH, syscall.SIGPWR, syscall.SIGABRT, sigrtmin3} {
		for _, option := range []string{"--wait", "--once"} {
			t.Run(sig.String()+option, func(t *testing.T) {
				t.Parallel()
				nodes := startNodes(t, 1)
				lockAsOtherRun(t, nodes...)
				s := runUnderLock(t, args(flags(nodes), option, "1h"), "echo ran")
				require.Eventually(t, func() bool { return nodes[0].CommandCount() > 0 }, testTimeout, time.Millisecond)
				s.signal(sig)
				stdout, stderr := s.endsWith(exit.Signal + int(sig))
				require.Empty(t, stdout)
				require.Contains(t, stderr, "before the program was started")
			})
		}
	}
}

func TestABurstOfSignalsDoesNotDisplaceSIGTERM(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	s := runUnderLock(t, flags(nodes), `trap '' HUP USR1 WINCH; trap 'exit 5' TERM; `+idle)
	require.Equal(t, "held", s.line())
	for range 2000 {
		s.signal(syscall.SIGHUP)
		s.signal(syscall.SIGUSR1)
		s.signal(syscall.SIGWINCH)
	}
	s.signal(syscall.SIGTERM)
	s.endsWith(5)
	require.True(t, isFree(nodes))
}

func TestAStreamOfRequestsToStopForcesTheEnd(t *testing.T) {
	t.Parallel()
	s := runUnderLock(t, args(flags(startNodes(t, 1)), "--grace", "0"), `trap '' TERM; `+idle)
	require.Equal(t, "held", s.line())
	s.signalUntilTheEnd(syscall.SIGTERM)
	require.Contains(t, s.wait(), "second signal")
}

func TestARequestToStopThatIsRepeatedAtOnceCountsAsOne(t *testing.T) {
	t.Parallel()
	// The job repeats the signal when it gets it, so the system cannot merge the two.
	const job = `trap 'n=$((n+1)); [ $n != 1 ] || kill -$0 $PPID' $0; kill -$0 $PPID
until [ "$n" ]; do :; done; sleep 0.3; echo "got $n"`
	for _, name := range []string{"TERM", "INT", "QUIT"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// A busy machine may delay the repeat for longer than a moment, so one attempt must succeed.
			for range 10 {
				s := startSession(t, binary, args("run", flags(startNodes(t, 1)), "--grace", "0", "--", "sh", "-c", job, name)...)
				if stdout, stderr := s.rest(), s.wait(); stderr == "" {
					require.Equal(t, []string{"got 1"}, stdout)
					return
				}
			}
			require.Fail(t, "the repeat has always counted as a second signal")
		})
	}
}
