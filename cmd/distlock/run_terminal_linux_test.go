//go:build integration

package main

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lilith/distlock"
)

// A terminal is a pseudo-terminal with a program in its foreground.
type terminal struct {
	t      *testing.T
	master *os.File
	cmd    *exec.Cmd
	lines  chan string // output of the program
}

func onTerminal(t *testing.T, program string, args ...string) *terminal {
	t.Helper()
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		t.Skipf("needs pseudo-terminals: %v", err)
	}
	master := os.NewFile(uintptr(fd), "/dev/ptmx")
	t.Cleanup(func() { _ = master.Close() })
	require.NoError(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	require.NoError(t, err)
	slave, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	defer slave.Close()

	term := &terminal{t: t, master: master, cmd: exec.Command(program, args...), lines: make(chan string, 1024)}
	term.cmd.Stdin, term.cmd.Stdout, term.cmd.Stderr = slave, slave, slave
	term.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	require.NoError(t, term.cmd.Start())
	t.Cleanup(func() { _ = term.cmd.Process.Kill() })
	go func() { // ends with the terminal
		defer close(term.lines)
		for lines := bufio.NewScanner(master); lines.Scan(); {
			term.lines <- strings.TrimSpace(lines.Text())
		}
	}()
	return term
}

// shows waits for a line of output.
func (term *terminal) shows(want string) {
	term.t.Helper()
	term.until(func(line string) bool { return line == want })
}

// until reads the output up to the first line that matches.
func (term *terminal) until(match func(line string) bool) {
	term.t.Helper()
	deadline := time.After(testTimeout)
	for seen := []string{}; ; {
		select {
		case line, more := <-term.lines:
			if match(line) {
				return
			}
			if seen = append(seen, line); !more {
				require.Fail(term.t, "the terminal is closed", "%q", seen)
			}
		case <-deadline:
			require.Fail(term.t, "no line matches", "%q", seen)
		}
	}
}

func (term *terminal) types(keys string) {
	term.t.Helper()
	_, err := term.master.WriteString(keys)
	require.NoError(term.t, err)
}

func TestTheCommandUsesTheTerminalAndReturnsIt(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	script := `"$0" "$@" -- sh -c 'echo name?; read name; echo "hello $name"'; read after; echo "after: $after"`
	term := onTerminal(t, "sh", args("-c", script, binary, "run", flags(nodes))...)
	term.shows("name?")
	term.types("Ada\n")
	term.shows("hello Ada")
	term.types("more\n")
	term.shows("after: more")
	require.NoError(t, term.cmd.Wait())
}

func TestCtrlCEndsTheCommandAndCtrlZDoesNotStopIt(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	term := onTerminal(t, binary, args("run", flags(nodes), "--", "sh", "-c", `echo held; while read x; do echo "got $x"; done; sleep 1000`)...)
	term.shows("held")
	term.types("\x1a") // Ctrl-Z
	term.types("on\n")
	term.shows("got on")
	term.types("\x03") // Ctrl-C
	require.EqualError(t, term.cmd.Wait(), "signal: interrupt")
	require.Eventually(t, func() bool { return isFree(nodes) }, testTimeout, time.Millisecond)
}

func TestTheCommandEndsIfDistlockIsKilled(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	s := runUnderLock(t, flags(nodes), `trap 'echo ended; exit 0' TERM; echo held; while :; do sleep 0.05; done`)
	require.Equal(t, "held", s.line())
	s.signal(syscall.SIGKILL)
	require.Equal(t, []string{"ended"}, s.rest())
}

func TestChaosProgressOnATerminal(t *testing.T) {
	t.Parallel()
	term := onTerminal(t, binary,
		"chaos", "--seed", "9", "--duration", "1s", "--nodes", "1", "--faults", "slow", "--no-scenarios", "--report", "")
	var live string
	term.until(func(line string) bool {
		if strings.Contains(line, "\r") {
			live = line
		}
		return strings.HasPrefix(line, "Inconclusive: ") // it is too short
	})
	for _, phase := range []string{"starting", "faults", "settling", "done"} {
		require.Contains(t, live, "\r"+phase)
	}
	require.EqualError(t, term.cmd.Wait(), "exit status 2")
}

func TestAWaitOnATerminalNamesTheHolder(t *testing.T) {
	t.Parallel()
	for options, want := range map[string]string{
		"--wait 1h":             "distlock: waiting for job, which is held by web-7",
		"--once 1h":             "distlock: waiting for job, which is held by web-7",
		"--wait 1h --shared":    "distlock: waiting for job, which is held by web-7",
		"--wait 1h --permits 2": "distlock: waiting for one of the 2 permits of job: permit 0 is held by web-7",
	} {
		t.Run(options, func(t *testing.T) {
			t.Parallel()
			nodes := startNodes(t, 1)
			l := newLocker(t, nodes[0], "web-7")
			h := acquire(t, l, "job")
			acquire(t, l, "job", distlock.WithPermits(2))
			term := onTerminal(t, binary, args("run", flags(nodes), strings.Fields(options), "--", "echo", "ran")...)
			term.shows(want)
			require.NoError(t, h.Release(t.Context()))
			term.shows("ran")
			require.NoError(t, term.cmd.Wait())
		})
	}
}

func TestAWaitIsSilentWithQuietOrWithoutATerminal(t *testing.T) {
	t.Parallel()
	for _, script := range []string{`"$@" --quiet -- echo ran`, `"$@" -- echo ran 2>&1 | cat`} {
		nodes := startNodes(t, 1)
		h := acquire(t, newLocker(t, nodes[0], "web-7"), "job")
		term := onTerminal(t, "sh", args("-c", script, "sh", binary, "run", flags(nodes), "--wait", "1h")...)
		require.Eventually(t, func() bool { return nodes[0].Exists("{job}:queue") }, testTimeout, time.Millisecond)
		require.NoError(t, h.Release(t.Context()))
		require.Equal(t, "ran", <-term.lines)
		require.NoError(t, term.cmd.Wait())
	}
}

func TestASkippedRunOnATerminalSaysWhoRanTheJob(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	once := args(flags(nodes), "--once", "7h")
	runUnderLock(t, args(once, "--owner", "web-7"), "true").endsWith(0)

	term := onTerminal(t, binary, args("run", once, "--", "echo", "ran")...)
	require.Regexp(t, `^distlock: skipped: (job was done by web-7; its period ends in [67]h|another run)`, <-term.lines)
	require.NoError(t, term.cmd.Wait())
	term = onTerminal(t, "sh", args("-c", `"$@" --quiet -- echo ran; echo code $?`, "sh", binary, "run", once)...)
	require.Equal(t, "code 0", <-term.lines)
	require.NoError(t, term.cmd.Wait())
}
