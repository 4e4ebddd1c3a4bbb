//go:build unix

package docs_test

import (
	"bufio"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
)

// TestTheRecipesRun runs the programs in recipes/ as processes.
func TestTheRecipesRun(t *testing.T) {
	server := redistest.Start(t)
	client := redistest.NewClient(t, server.Addr())
	bin := buildRecipes(t, server.Addr())

	t.Run("another machine does the nightly job if the first one dies", func(t *testing.T) {
		output := make(chan line)
		start(t, filepath.Join(bin, "nightly"), output)
		start(t, filepath.Join(bin, "nightly"), output)
		first := next(t, output, "writing the report", 0)
		kill(first.process, syscall.SIGKILL)
		require.NoError(t, client.FlushAll(t.Context()).Err()) // instead of waiting 30 seconds for the expiry
		next(t, output, "writing the report", first.process)
	})
	t.Run("another process leads after the leader", func(t *testing.T) {
		output := make(chan line)
		start(t, filepath.Join(bin, "leader"), output)
		first := next(t, output, "leading with fencing token ", 0)
		start(t, filepath.Join(bin, "leader"), output)
		next(t, output, "the leader is ", first.process)
		kill(first.process, syscall.SIGTERM)
		second := next(t, output, "leading with fencing token ", first.process)
		require.Greater(t, second.text, first.text) // tokens have the same number of digits
	})
	run := func(t *testing.T, dir, name string) string {
		t.Helper()
		cmd := exec.Command(filepath.Join(bin, name))
		cmd.Dir = dir
		output, err := cmd.CombinedOutput()
		require.NoError(t, err, string(output))
		return string(output)
	}
	t.Run("a payment is made once", func(t *testing.T) {
		dir := t.TempDir()
		require.Contains(t, run(t, dir, "payment"), "transferring 100 for payment 42")
		require.Empty(t, run(t, dir, "payment"))
	})
	t.Run("a program on redigo locks with a second client", func(t *testing.T) {
		require.Contains(t, run(t, t.TempDir(), "secondclient"), "writing export 1")
		require.NotNil(t, server.Do("GET", "{myapp:export}:fence"), "it has taken no lock")
	})
	t.Run("metrics are exported", func(t *testing.T) {
		require.Contains(t, run(t, t.TempDir(), "metrics"), "distlock.lock.hold_time")
	})
}

// buildRecipes builds the programs with the given address of Redis. It returns their directory.
func buildRecipes(t *testing.T, addr string) string {
	t.Helper()
	dir := t.TempDir()
	var overlay struct{ Replace map[string]string }
	overlay.Replace = make(map[string]string)
	programs, err := filepath.Glob("recipes/*/main.go")
	require.NoError(t, err)
	for _, program := range programs {
		text := read(t, program)
		require.Equal(t, 1, strings.Count(text, "127.0.0.1:7001"), program)
		path, err := filepath.Abs(program)
		require.NoError(t, err)
		copied := filepath.Join(dir, filepath.Base(filepath.Dir(program))+".go")
		overlay.Replace[path] = copied
		require.NoError(t, os.WriteFile(copied, []byte(strings.Replace(text, "127.0.0.1:7001", addr, 1)), 0o600))
	}
	list, err := json.Marshal(overlay)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "overlay.json"), list, 0o600))
	bin := filepath.Join(dir, "bin") + "/"
	output, err := exec.Command("go", "build", "-overlay", filepath.Join(dir, "overlay.json"), "-o", bin, "./recipes/...").CombinedOutput()
	require.NoError(t, err, string(output))
	return bin
}

// A line is one line of output.
type line struct {
	process int
	text    string // without the timestamp
}

// start starts a program that runs until the test ends. Its lines go to output.
func start(t *testing.T, program string, output chan<- line) {
	t.Helper()
	cmd := exec.Command("timeout", "600", program) // also if the test is killed
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	lines, err := cmd.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	read := make(chan struct{})
	go func() { // ends with the process
		defer close(read)
		for scanner := bufio.NewScanner(lines); scanner.Scan(); {
			_, text, _ := strings.Cut(scanner.Text(), " ")
			_, text, _ = strings.Cut(text, " ")
			select {
			case output <- line{cmd.Process.Pid, text}:
			case <-t.Context().Done():
			}
		}
	}()
	t.Cleanup(func() {
		kill(cmd.Process.Pid, syscall.SIGKILL)
		<-read
		_ = cmd.Wait()
	})
}

// kill signals a program and the timeout that it runs under.
func kill(process int, signal syscall.Signal) { _ = syscall.Kill(-process, signal) }

// next returns the next line that begins with text and is not from the process other.
func next(t *testing.T, output <-chan line, text string, other int) line {
	t.Helper()
	for l := range output {
		t.Logf("%d: %s", l.process, l.text)
		if l.process != other && strings.HasPrefix(l.text, text) {
			return l
		}
	}
	panic("unreachable: nothing closes output")
}
