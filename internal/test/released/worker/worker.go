// Package worker builds and drives processes that take locks with the library of the working tree or of an earlier
// commit. The folder program has their source, and lists the requests that they understand.
package worker

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A Process is a running worker.
type Process struct {
	t      *testing.T
	name   string
	cmd    *exec.Cmd
	stdin  io.Writer
	stdout *bufio.Reader
}

// Start starts a program that [Build] has built, for the servers at addrs. The process ends with the test.
func Start(t *testing.T, path string, addrs []string, flags ...string) *Process {
	t.Helper()
	cmd := exec.Command(path, append([]string{"-nodes", strings.Join(addrs, ",")}, flags...)...)
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	require.NoError(t, err)
	stdout, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	p := &Process{t: t, name: filepath.Base(path), cmd: cmd, stdin: stdin, stdout: bufio.NewReader(stdout)}
	t.Cleanup(p.Kill)
	return p
}

// Kill ends the process at once, with its locks held.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill()
	_ = p.cmd.Wait()
}

// Send sends a request without waiting for the answer.
func (p *Process) Send(request ...any) {
	p.t.Helper()
	_, err := fmt.Fprintln(p.stdin, request...)
	require.NoError(p.t, err)
}

// Receive waits for the next answer.
func (p *Process) Receive() string {
	p.t.Helper()
	line, err := p.stdout.ReadString('\n')
	require.NoError(p.t, err, "%s has ended", p.name)
	return strings.TrimSuffix(line, "\n")
}

// Ask sends a request and returns the answer.
func (p *Process) Ask(request ...any) string {
	p.t.Helper()
	p.Send(request...)
	return p.Receive()
}

// RequireAnswer sends a request and requires an answer.
func (p *Process) RequireAnswer(want string, request ...any) {
	p.t.Helper()
	require.Equal(p.t, want, p.Ask(request...), "%s: %v", p.name, request)
}

// A Lease is a fencing token and the token of its owner.
type Lease struct {
	Fence int64
	Token string
}

// RequireLease parses the answer "ok FENCING-TOKEN TOKEN".
func (p *Process) RequireLease(answer string) Lease {
	p.t.Helper()
	words := strings.Fields(answer)
	require.Len(p.t, words, 3, "%s: %s", p.name, answer)
	fence, err := strconv.ParseInt(words[1], 10, 64)
	require.NoError(p.t, err)
	return Lease{fence, words[2]}
}

// Acquire requires a lease. kind is "shared" or "permits=N", and is left out for a plain lock.
func (p *Process) Acquire(key string, ttl, wait time.Duration, kind ...string) Lease {
	p.t.Helper()
	return p.RequireLease(p.Ask("acquire", key, ttl, wait, strings.Join(kind, " ")))
}
