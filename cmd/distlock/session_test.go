//go:build integration && unix

package main

import (
	"bufio"
	"bytes"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A session is a distlock process under test. All its descendants share its standard streams, so
// stdout ends when the last of them does.
type session struct {
	t      *testing.T
	cmd    *exec.Cmd
	stdin  io.Closer
	lines  chan string // of stdout, closed at its end
	stderr *bytes.Buffer
}

// startSession starts distlock, or another program that starts it.
func startSession(t *testing.T, program string, args ...string) *session {
	t.Helper()
	cmd := exec.Command(program, args...)
	s := &session{t: t, cmd: cmd, lines: make(chan string, 1024), stderr: new(bytes.Buffer)}
	stdin, err := cmd.StdinPipe()
	require.NoError(t, err)
	s.stdin = stdin
	r, w, err := os.Pipe()
	require.NoError(t, err)
	cmd.Stdout, cmd.Stderr = w, s.stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // without the terminal and the group of go test
	cmd.WaitDelay = testTimeout                          // if a descendant keeps stderr open
	require.NoError(t, cmd.Start())
	require.NoError(t, w.Close())
	go func() { // ends with the last descendant
		defer close(s.lines)
		defer r.Close()
		for lines := bufio.NewScanner(r); lines.Scan(); {
			s.lines <- lines.Text()
		}
	}()
	t.Cleanup(func() { _ = cmd.Process.Kill() })
	return s
}

// runUnderLock starts distlock run with a shell script as the command.
func runUnderLock(t *testing.T, options []string, script string) *session {
	t.Helper()
	return startSession(t, binary, args("run", options, "--", "sh", "-c", script)...)
}

// line returns the next line of stdout.
func (s *session) line() string {
	s.t.Helper()
	select {
	case line, more := <-s.lines:
		if !more {
			require.Fail(s.t, "stdout has ended", "stderr: %s", s.wait())
		}
		return line
	case <-time.After(testTimeout):
		require.Fail(s.t, "no line of stdout")
		return ""
	}
}

// rest returns the remaining lines of stdout. It waits for the last descendant.
func (s *session) rest() (lines []string) {
	s.t.Helper()
	deadline := time.After(testTimeout)
	for {
		select {
		case line, more := <-s.lines:
			if !more {
				return lines
			}
			lines = append(lines, line)
		case <-deadline:
			require.Fail(s.t, "stdout does not end, because a descendant is still running")
		}
	}
}

// wait waits for the end of the process, and of all that have its stderr. It returns stderr.
func (s *session) wait() string {
	s.t.Helper()
	require.NotErrorIs(s.t, s.cmd.Wait(), exec.ErrWaitDelay, "a descendant is still running")
	return s.stderr.String()
}

// endsWith waits for the end, requires the exit code, and returns the rest of stdout, and stderr.
func (s *session) endsWith(code int) (stdout []string, stderr string) {
	s.t.Helper()
	stdout = s.rest()
	stderr = s.wait()
	require.Equal(s.t, code, s.cmd.ProcessState.ExitCode(), "stdout: %q\nstderr: %s", stdout, stderr)
	return stdout, stderr
}

func (s *session) signal(sig syscall.Signal) {
	s.t.Helper()
	require.NoError(s.t, s.cmd.Process.Signal(sig))
}

// signalUntilTheEnd repeats a signal until stdout has ended. The first repeats may count as the same request.
func (s *session) signalUntilTheEnd(sig syscall.Signal) {
	s.t.Helper()
	require.Eventually(s.t, func() bool {
		_ = s.cmd.Process.Signal(sig)
		select {
		case _, more := <-s.lines:
			return !more
		default:
			return false
		}
	}, testTimeout, 20*time.Millisecond)
}
