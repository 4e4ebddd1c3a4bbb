//go:build integration && unix

package docs_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

// TestEveryCommandRuns runs the shell blocks of all pages with "sh -eu", each page in an empty directory.
func TestEveryCommandRuns(t *testing.T) {
	t.Parallel()
	tier.RequireRedis(t)
	server, sentinels := redistest.Start(t), behindSentinel(t, nil)
	own := redistest.Start(t) // for the README's program
	sh := newShell(t, append(sentinels.addresses, "127.0.0.1:6379", own.Addr(),
		"redis.example.com:6379", server.Addr(), "staging.example.com:6379", server.Addr(),
		"-h redis.example.com", "-p "+portOf(server.Addr())))
	for _, page := range pages(t) {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, "password.txt"), []byte("secret\n"), 0o600))
		for _, b := range blocks(t, page) {
			commands := scheduled(t, b)
			isRecipe := page == manual("quorum.md") || page == manual("production.md") && !strings.Contains(b.text, "ACL SETUSER")
			switch {
			case isRecipe: // see recipes_test.go
			case isProgram(b):
				require.NoError(t, os.WriteFile(filepath.Join(dir, "main.go"), []byte(localize(t, sh.local, b.text)), 0o600))
				commands = []string{"go mod init example\n" + blocks(t, page)[0].text + "go run ."}
			case b.language == "sh":
				commands = []string{b.text}
			}
			for _, command := range commands {
				server.Do("FLUSHALL") // so that no block finds the locks of another
				sh.run(t, dir, "export DISTLOCK_NODES=redis.example.com:6379\n"+command)
			}
		}
	}
	require.Equal(t, int64(1), own.Do("EXISTS", "{myapp:export}:fence"), "the README's program")
	require.NoError(t, server.Try("AUTH", "app", "secret"), "the user of production.md")
}

func portOf(addr string) string { return addr[strings.LastIndex(addr, ":")+1:] }

// localize replaces the addresses in an example by those of a test, and requires that none is left.
func localize(t *testing.T, local *strings.Replacer, example string) string {
	t.Helper()
	example = local.Replace(example)
	require.NotRegexp(t, `example\.com[: ]|:2?6379\b`, example, "the test has no server for this address")
	return example
}

func TestNoExampleForSeveralMachinesLocksOnLocalhost(t *testing.T) {
	const ownProbe = "--liveness-url=http://localhost" // names no Redis
	for _, page := range pages(t) {
		for _, b := range blocks(t, page) {
			if slices.Contains([]string{"crontab", "ini", "dockerfile", "yaml"}, b.language) {
				require.NotRegexp(t, `localhost|127\.0\.0\.1`, strings.ReplaceAll(b.text, ownProbe, ""), page)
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
		for line := range strings.Lines(b.text) {
			found = append(found, strings.SplitN(line, " ", 6)[5])
		}
	case "ini":
		for _, m := range regexp.MustCompile(`(?m)^ExecStart=(.*)$`).FindAllStringSubmatch(b.text, -1) {
			found = append(found, m[1])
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

// A shell runs commands with the tools below first on the PATH.
type shell struct {
	local *strings.Replacer // the addresses of the pages by those of the test
	env   []string
}

// tools replace programs, so that the commands of the pages stay in the directory of the test, use its servers
// and end soon. REAL_GO and REPOSITORY are in the environment.
var tools = map[string]string{
	"go": `case "$*" in
*@latest) # would download this module
	package=${2%@latest}
	if [ "$1" = install ] || [ ! -e go.mod ]; then exec "$REAL_GO" -C "$REPOSITORY" list "$package"; fi
	"$REAL_GO" mod edit -replace=github.com/lilith/distlock="$REPOSITORY"
	GOFLAGS=-mod=mod GOPROXY=off GOSUMDB=off exec "$REAL_GO" get "$package" ;;
"mod init "* | "run .") exec "$REAL_GO" "$@" ;;
esac
module=.
if [ "$1" = -C ]; then module=$2; fi
for arg; do # tests and tools of this repository: their packages must exist
	case $arg in
	bench) [ -e "$REPOSITORY/$arg/go.mod" ] ;;
	./*) "$REAL_GO" -C "$REPOSITORY/$module" list -find "$arg" >/dev/null ;;
	esac
done`,
	"distlock": `case "$*" in
chaos*) # The long run has a run with scenarios. This one is too short for a verdict, so it exits with 2, but has no error.
	exec 3>&1
	error=$("$0.real" "$@" --duration 300ms ` + tier.Size("--no-scenarios", "") + ` 2>&1 >&3) && code=0 || code=$?
	if [ $code = 2 ] && [ -z "$error" ]; then exit 0; fi
	echo "$error" >&2
	exit $code ;;
esac
exec "$0.real" "$@"`,
	"report": `echo "the report"`,
	"worker": `echo "the work"`,
}

// newShell takes pairs of an address in the pages and its replacement.
func newShell(t *testing.T, addresses []string) *shell {
	t.Helper()
	bin := t.TempDir()
	for name, script := range tools {
		require.NoError(t, os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\nset -eu\n"+script+"\n"), 0o700))
	}
	output, err := exec.Command("go", "-C", root, "build", "-ldflags=-w", "-o", filepath.Join(bin, "distlock.real"), "./cmd/distlock").CombinedOutput()
	require.NoError(t, err, string(output))
	repository, err := filepath.Abs(root)
	require.NoError(t, err)
	sh := &shell{local: strings.NewReplacer(append(addresses, "/usr/local/bin/", "")...)}
	realGo, err := exec.LookPath("go")
	require.NoError(t, err)
	sh.env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "REPOSITORY="+repository, "REAL_GO="+realGo)
	return sh
}

// start starts a script, and returns the file with its output. Its processes end with the test.
func (sh *shell) start(t *testing.T, dir, script string) (*exec.Cmd, string) {
	t.Helper()
	output, err := os.Create(filepath.Join(t.TempDir(), "output"))
	require.NoError(t, err)
	defer output.Close()
	cmd := exec.Command("sh", "-euc", localize(t, sh.local, script))
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, sh.env, output, output
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) })
	return cmd, output.Name()
}

// run requires that a script succeeds, and returns its output.
func (sh *shell) run(t *testing.T, dir, script string) string {
	t.Helper()
	cmd, output := sh.start(t, dir, script)
	err := cmd.Wait()
	text := read(t, output)
	require.NoError(t, err, "%s\n%s", script, text)
	t.Logf("%s\n%s", script, text)
	return text
}
