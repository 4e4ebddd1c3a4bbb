//go:build unix

package docs_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
)

// TestEveryCommandRuns runs the shell blocks of all pages with "sh -eu", each page in an
// empty directory, on the three servers that the tutorial starts.
func TestEveryCommandRuns(t *testing.T) {
	redistest.Require(t)
	sh := newShell(t)
	for _, page := range pages(t) {
		dir := t.TempDir()
		for _, b := range blocks(t, page) {
			switch {
			case page == "tutorial.md" && strings.HasPrefix(b.text, "package main"):
				name := "main.go"
				if strings.Contains(b.text, "*testing.T") {
					name = "main_test.go"
				}
				require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(sh.ports.Replace(b.text)), 0o600))
			case b.language == "sh" && !strings.Contains(b.text, "redis-server --port"): // newShell has run it
				require.True(t, sh.empty(t))
				sh.run(t, page, dir, b.text)
			default:
				for _, command := range scheduled(t, b) {
					require.True(t, sh.empty(t))
					sh.run(t, page, dir, command)
				}
			}
		}
	}
}

// scheduled returns the commands in a crontab, a systemd unit or a Dockerfile.
func scheduled(t *testing.T, b block) []string {
	t.Helper()
	var found []string
	switch b.language {
	case "crontab":
		variables := ""
		for line := range strings.Lines(b.text) {
			if fields := strings.SplitN(line, " ", 6); strings.Contains(fields[0], "=") {
				variables += "export " + line
			} else {
				found = append(found, variables+fields[5])
			}
		}
	case "ini":
		variables := regexp.MustCompile(`(?m)^Environment=(.*)$`).ReplaceAllString(b.text, "export $1")
		for _, m := range regexp.MustCompile(`(?m)^(export .*)\nExecStart=(.*)$`).FindAllStringSubmatch(variables, -1) {
			found = append(found, m[1]+"\n"+m[2])
		}
	case "dockerfile":
		var command []string
		for _, m := range regexp.MustCompile(`(?m)^(?:ENTRYPOINT|CMD) (.*)$`).FindAllStringSubmatch(b.text, -1) {
			var args []string
			require.NoError(t, json.Unmarshal([]byte(m[1]), &args))
			command = append(command, args...)
		}
		found = append(found, "'"+strings.Join(command, "' '")+"'")
	default:
		return nil
	}
	require.NotEmpty(t, found, "no command in %s", b.text)
	return found
}

// A shell runs commands with the tools of bin first on the PATH.
type shell struct {
	bin     string
	ports   *strings.Replacer // 7001, 7002 and 7003 by those of this test
	env     []string
	servers []*redis.Client
}

// tools replace programs, so that the commands of the pages stay in the directory of the test, use its servers
// and end soon. REAL_GO, REAL_CLI, REAL_SERVER, REPOSITORY and PORT are in the environment.
var tools = map[string]string{
	"go": `case "$*" in
*@latest) # would download this module
	package=${2%@latest}
	if [ "$1" = install ] || [ ! -e go.mod ]; then exec "$REAL_GO" -C "$REPOSITORY" list "$package"; fi
	"$REAL_GO" mod edit -replace=github.com/lilith/distlock="$REPOSITORY"
	GOFLAGS=-mod=mod GOPROXY=off GOSUMDB=off exec "$REAL_GO" get "$package" ;;
"mod init "* | "run ." | "test") exec "$REAL_GO" "$@" ;;
esac
module=.
if [ "$1" = -C ]; then module=$2; fi
for arg; do # tests and tools of this repository: their packages must exist
	case $arg in
	bench | docs) [ -e "$REPOSITORY/$arg/go.mod" ] ;;
	./*) "$REAL_GO" -C "$REPOSITORY/$module" list -find "$arg" >/dev/null ;;
	esac
done`,
	"distlock": `case "$*" in
*--simulate*) exec "$0.real" "$@" --seeds 2 ;;
*--scenario*) PATH=${PATH#*:} ;;
chaos*) PATH=${PATH#*:} exec "$0.real" "$@" --duration 300ms ;; # kills the servers that it starts itself
esac
exec "$0.real" "$@"`,
	"redis-cli":    `exec "$REAL_CLI" -p "$PORT" "$@"`,
	"redis-server": `exec timeout --foreground 600 "$REAL_SERVER" "$@" # also if the test is killed`,
	"report":       `echo "the report"`,
	"worker":       `echo "the work"`,
}

func newShell(t *testing.T) *shell {
	t.Helper()
	sh := &shell{bin: t.TempDir()}
	for name, script := range tools {
		require.NoError(t, os.WriteFile(filepath.Join(sh.bin, name), []byte("#!/bin/sh\nset -eu\n"+script+"\n"), 0o700))
	}
	build := exec.Command("go", "-C", "..", "build", "-o", filepath.Join(sh.bin, "distlock.real"), "./cmd/distlock")
	output, err := build.CombinedOutput()
	require.NoError(t, err, string(output))
	repository, err := filepath.Abs("..")
	require.NoError(t, err)
	sh.env = append(os.Environ(), "PATH="+sh.bin+":"+os.Getenv("PATH"), "REPOSITORY="+repository)
	for variable, name := range map[string]string{"REAL_GO": "go", "REAL_CLI": "redis-cli", "REAL_SERVER": "redis-server"} {
		path, err := exec.LookPath(name)
		require.NoError(t, err)
		sh.env = append(sh.env, variable+"="+path)
	}
	sh.startServers(t)
	return sh
}

// startServers runs the tutorial's block that starts three servers, on reserved ports.
func (sh *shell) startServers(t *testing.T) {
	t.Helper()
	var ports []string
	for i := range 3 {
		addr := redistest.ClosedAddr(t)
		_, port, _ := strings.Cut(addr, ":")
		ports = append(ports, fmt.Sprint(7001+i), port)
		sh.servers = append(sh.servers, redistest.NewClient(t, addr))
	}
	first := "127.0.0.1:" + ports[1]
	sh.ports = strings.NewReplacer(append(ports, "redis.example.com:6379", first, "staging.example.com:6379", first)...)
	sh.env = append(sh.env, "PORT="+ports[1], "DISTLOCK_NODES=redis://127.0.0.1:"+ports[1])
	dir, err := filepath.EvalSymlinks(t.TempDir()) // as the servers report it
	require.NoError(t, err)
	for _, b := range blocks(t, "tutorial.md") {
		if strings.Contains(b.text, "redis-server --port") {
			sh.run(t, "tutorial.md", dir, b.text)
		}
	}
	require.Eventually(t, func() bool { return sh.serversRunIn(t, dir) }, time.Minute, 10*time.Millisecond,
		"the servers of the tutorial do not start")
}

// serversRunIn reports whether all servers answer and have dir as their working directory. A server
// with another directory belongs to a process that took the port first, and must not be flushed.
func (sh *shell) serversRunIn(t *testing.T, dir string) bool {
	t.Helper()
	for _, server := range sh.servers {
		if server.ConfigGet(t.Context(), "dir").Val()["dir"] != dir {
			return false
		}
	}
	return true
}

// empty deletes all keys, so that no block finds the locks of another. It reports whether
// all servers have answered.
func (sh *shell) empty(t *testing.T) bool {
	t.Helper()
	for _, server := range sh.servers {
		if server.FlushAll(t.Context()).Err() != nil {
			return false
		}
	}
	return true
}

// run runs a block. Its background processes end with the test.
func (sh *shell) run(t *testing.T, page, dir, script string) {
	t.Helper()
	output, err := os.Create(filepath.Join(t.TempDir(), "output"))
	require.NoError(t, err)
	defer output.Close()
	script = sh.ports.Replace(strings.ReplaceAll(script, "/usr/local/bin/", ""))
	cmd := exec.Command("sh", "-euc", script)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, sh.env, output, output
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) })
	err = cmd.Wait()
	text := read(t, output.Name())
	require.NoError(t, err, "%s:\n%s\n%s", page, script, text)
	t.Logf("%s:\n%s\n%s", page, script, text)
}
