//go:build integration

package situations_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
)

// buildCommand builds the command distlock and returns its path.
func buildCommand(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "distlock")
	out, err := exec.Command("go", "build", "-ldflags=-w", "-buildvcs=false", "-o", path, "github.com/lilith/distlock/cmd/distlock").CombinedOutput()
	require.NoError(t, err, "%s", out)
	return path
}

// cron runs a line as cron does: by sh -c, in a session without a terminal, with little in the
// environment. It returns what cron would send by mail, and the exit code.
func cron(t *testing.T, distlock, node, line string) (mail string, code int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", line)
	cmd.Env = []string{"PATH=" + filepath.Dir(distlock) + ":/usr/bin:/bin", "HOME=/", "SHELL=/bin/sh", "DISTLOCK_NODES=" + node}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		require.NoError(t, err)
	}
	return out.String(), cmd.ProcessState.ExitCode()
}

// The same crontab is on several machines. A machine that had nothing to do sends no mail and
// reports no failure. A job that fails does both, whatever its exit code is.
func TestCronReportsFailuresAndNothingElse(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	distlock, node := buildCommand(t), "redis://"+server.Addr()
	server.Do("set", "held", "another machine", "px", "600000")
	const run = "distlock run --quiet --held-code "
	for _, c := range []struct {
		line string
		mail string // a part of it
		code int
	}{
		{run + "0 --key job -- true", "", 0},
		{run + "0 --key held -- echo ran", "", 0},
		{run + "0 --key held --wait 2s -- echo ran", "", 0},
		{run + "0 --key job -- sh -c 'exit 75'", "", 75},
		{run + "111 --key held -- echo ran || [ $? -eq 111 ]", "", 0},
		{run + "111 --key job -- sh -c 'exit 75' || [ $? -eq 111 ]", "", 1},
		{run + "111 --key job -- sh -c 'exit 111' || [ $? -eq 111 ]", "--held-code", 1},
		{run + "75 --key job -- distlock run --key held -- true || [ $? -eq 75 ]", "held by someone else", 1},
		{run + "0 --key job -- no-such-command", "no-such-command", 127},
		{"DISTLOCK_NODES=redis://" + redistest.ClosedAddr(t) + " " + run + "0 --key job -- true", "refused", 69},
	} {
		mail, code := cron(t, distlock, node, c.line)
		require.Equal(t, c.code, code, "%s: %s", c.line, mail)
		require.Contains(t, mail, c.mail, c.line)
		require.Equal(t, c.mail == "", mail == "", "%s: %s", c.line, mail)
	}
}

// distlock is the first process of a container, and so the parent of all orphans in it. It forwards SIGTERM,
// and keeps the lock until all processes have ended.
func TestTheFirstProcessOfAContainer(t *testing.T) {
	t.Parallel()
	namespace := []string{"unshare", "--pid", "--fork", "--mount-proc", "--kill-child"}
	if out, err := exec.Command(namespace[0], append(namespace[1:], "true")...).CombinedOutput(); err != nil {
		t.Skipf("needs the permission to make a PID namespace: %v: %s", err, out)
	}
	server := redistest.Start(t)
	distlock := buildCommand(t)
	for name, signal := range map[string]syscall.Signal{"SIGTERM": syscall.SIGTERM, "SIGKILL": syscall.SIGKILL} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const work = `trap 'echo stopping; sleep 1; echo ended; exit' TERM; echo ready; while :; do sleep 0.05; done`
			cmd := exec.Command(namespace[0], append(namespace[1:], distlock, "run", "--key", name, "--ttl", "3s",
				"--node", "redis://"+server.Addr(), "--", "sh", "-c", `(setsid sh -c "$0" &); sleep 1000`, work)...)
			out, err := os.Create(filepath.Join(t.TempDir(), "output"))
			require.NoError(t, err)
			defer out.Close()
			output := func() string {
				text, err := os.ReadFile(out.Name())
				require.NoError(t, err)
				return string(text)
			}
			cmd.Stdout = out // a file has each line at once. Shells and unshare report signals on the other stream
			require.NoError(t, cmd.Start())
			require.Eventually(t, func() bool { return output() != "" }, testTimeout, time.Millisecond)
			require.Equal(t, "ready\n", output())
			first, err := exec.Command("pgrep", "-P", strconv.Itoa(cmd.Process.Pid)).Output()
			require.NoError(t, err)
			require.NoError(t, exec.Command("kill", "-"+strconv.Itoa(int(signal)), strings.TrimSpace(string(first))).Run())
			if signal == syscall.SIGTERM {
				require.Eventually(t, func() bool { return server.Do("get", name) == nil }, testTimeout, time.Millisecond)
				require.Equal(t, "ready\nstopping\nended\n", output(), "the lock was free before the work ended")
			}
			_ = cmd.Wait()
			if signal == syscall.SIGKILL { // the kernel ends all processes with the first
				require.NotContains(t, output(), "ended")
			}
			require.Eventually(t, func() bool { return server.Do("get", name) == nil }, testTimeout, time.Millisecond)
		})
	}
}
