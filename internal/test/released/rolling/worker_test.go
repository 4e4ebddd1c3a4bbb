//go:build integration

package rolling_test

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A worker is a process of one version.
type worker struct {
	t       *testing.T
	version string
	cmd     *exec.Cmd
	stdin   io.WriteCloser
	stdout  *bufio.Reader
}

// start starts a worker of a version that polls at the given interval.
func (s *servers) start(t *testing.T, version string, poll time.Duration, flags ...string) *worker {
	t.Helper()
	cmd := exec.Command(workerPath(version),
		"-nodes", strings.Join(s.addrs(), ","), "-poll", poll.String(), fmt.Sprintf("-cluster=%t", s.cluster))
	cmd.Args = append(cmd.Args, flags...)
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	require.NoError(t, err)
	stdout, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	w := &worker{t: t, version: version, cmd: cmd, stdin: stdin, stdout: bufio.NewReader(stdout)}
	t.Cleanup(w.kill)
	if s.cluster && version == format1 {
		w.awaitFirstReply()
	}
	return w
}

// awaitFirstReply reads an unused key until that succeeds. Up to its first success on a Cluster, ac75b9d
// reports "context canceled" now and then, if the reply arrives before the call has begun to wait for it.
func (w *worker) awaitFirstReply() {
	w.t.Helper()
	for began := time.Now(); ; {
		answer := w.ask("inspect", "unused")
		if answer == "ok free" {
			return
		}
		require.Contains(w.t, answer, "context canceled")
		require.Less(w.t, time.Since(began), testTimeout, answer)
	}
}

// kill ends the process at once, with its locks held.
func (w *worker) kill() {
	_ = w.cmd.Process.Kill()
	_ = w.cmd.Wait()
}

// send sends a request. Its answer is read by receive.
func (w *worker) send(request ...any) {
	w.t.Helper()
	_, err := fmt.Fprintln(w.stdin, request...)
	require.NoError(w.t, err)
}

func (w *worker) receive() string {
	w.t.Helper()
	line, err := w.stdout.ReadString('\n')
	require.NoError(w.t, err, "the %s worker has ended", w.version)
	return strings.TrimSuffix(line, "\n")
}

func (w *worker) ask(request ...any) string {
	w.t.Helper()
	w.send(request...)
	return w.receive()
}

// requireAnswer sends a request and requires an answer.
func (w *worker) requireAnswer(want string, request ...any) {
	w.t.Helper()
	require.Equal(w.t, want, w.ask(request...), "%s worker: %v", w.version, request)
}

// A lease is a fencing token and the token of its owner.
type lease struct {
	fence int64
	token string
}

// requireLease reads the answer "ok FENCING-TOKEN TOKEN".
func (w *worker) requireLease(answer string) lease {
	w.t.Helper()
	words := strings.Fields(answer)
	require.Len(w.t, words, 3, "%s worker: %s", w.version, answer)
	fence, err := strconv.ParseInt(words[1], 10, 64)
	require.NoError(w.t, err)
	return lease{fence, words[2]}
}

// acquire requires a lease. kind is "shared" or "permits=N", and is left out for a plain lock.
func (w *worker) acquire(key string, ttl, wait time.Duration, kind ...string) lease {
	w.t.Helper()
	return w.requireLease(w.ask("acquire", key, ttl, wait, strings.Join(kind, " ")))
}
