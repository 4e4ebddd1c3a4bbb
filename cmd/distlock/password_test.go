package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/test/redistest"
)

// generated has the characters that mean something in a URL or a list.
const generated = ` Kq7/Zx#81,v%+&;"@Tail= `

func fileWith(t *testing.T, content string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(name, []byte(content), 0o600))
	return name
}

func TestAPasswordComesFromTheURLAFileOrTheEnvironment(t *testing.T) {
	nodes := startNodes(t, 2)
	nodes[0].RequireUserAuth("app", generated)
	nodes[1].RequireAuth("a,b")
	url := "redis://app@" + nodes[0].Addr()
	t.Setenv(connect.PasswordEnv, generated)
	_, stderr := nodesOf(t, "--node", url, "--node", "redis://:a,b@"+nodes[1].Addr())
	require.Empty(t, stderr)

	t.Setenv(connect.PasswordEnv, generated+"\r")
	for _, content := range []string{generated, generated + "\n", "\ufeff" + generated + "\r\n", generated + "\n\n \r\n"} {
		_, stderr = nodesOf(t, "--node", url, "--password-file", fileWith(t, content)+"\r")
		require.Empty(t, stderr)
	}
	code, _, stderr := inProcess("run", "--node", url, "--node-timeout", "10s", "--key", "k", "--", "go")
	require.Equal(t, exit.Unavailable, code)
	require.Contains(t, stderr, "line ends")
}

func TestAnUnusablePasswordFileIsRefused(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	for file, want := range map[string]string{
		"":                                      "--password-file is empty",
		missing:                                 "missing",
		"Kq7/Zx81":                              "--password-file: cannot read the file",
		t.TempDir():                             "cannot read",
		fileWith(t, "\n"):                       "is empty",
		fileWith(t, "\xff\xfeK\x00"):            "UTF-16",
		fileWith(t, strings.Repeat("x", 1<<17)): "has more than",
	} {
		code, _, stderr := inProcess("status", "--node", redistest.ClosedAddr(t), "--key", "k", "--password-file", file)
		require.Equal(t, exit.Usage, code)
		require.Contains(t, stderr, want)
	}
}

func TestAURLThatTheShellHasSplitIsNotRepeated(t *testing.T) {
	addr := redistest.ClosedAddr(t)
	for _, line := range []string{
		"run --key k --node redis://:a Zq1 Zq2@" + addr + " -- go",
		"status --key k --node redis://:a -Zq1@" + addr,
		"status --key k --sentinel redis://" + addr + "?master_name=m&password=a Zq1",
		"status --key k --nodes=redis://:Zq1@" + addr,
		"app:Zq1@" + addr,
	} {
		code, stdout, stderr := inProcess(strings.Fields(line)...)
		require.Equal(t, exit.Usage, code, line)
		require.NotContains(t, stdout+stderr, "Zq")
	}
}

func TestASecretInThePlaceOfAWordIsNotRepeated(t *testing.T) {
	addr := redistest.ClosedAddr(t)
	for _, line := range []string{
		"help redis://" + addr + "?master_name=m&password=Zq1",
		"status --help app:Zq1@" + addr,
		"DISTLOCK_PASSWORD=Zq1 status",
		"status --key k --node " + addr + " DISTLOCK_PASSWORD=Zq1",
	} {
		code, stdout, stderr := inProcess(strings.Fields(line)...)
		require.Equal(t, exit.Usage, code, line)
		require.NotContains(t, stdout+stderr, "Zq")
	}
}

func TestAPasswordInTheWrongPlaceIsNotRepeated(t *testing.T) {
	addr := redistest.ClosedAddr(t)
	requireHidden := func(more ...string) {
		code, stdout, stderr := inProcess(args("run", "--node", addr, "--key", "k", more)...)
		require.NotZero(t, code, more)
		require.NotContains(t, stdout+stderr, "Zq")
	}
	for _, secret := range []string{"app:Zq1@" + addr, "app:Zq1 Zq2/Zq3@Zq4@" + addr, "redis://" + addr + "?password=Zq1 Zq2"} {
		requireHidden("--listen", secret, "--", "go")
		requireHidden("--guard-prefix", secret, "--", "go")
		requireHidden("--", secret)
	}
	requireHidden("--", "DISTLOCK_PASSWORD=Zq1", "go")
	requireHidden("--", "redis-cli -a Zq1 ping")
}

func TestChaosDoesNotRepeatAPasswordInPlaceOfAName(t *testing.T) {
	for _, flag := range []string{"--faults", "--scenario"} {
		code, stdout, stderr := inProcess("chaos", flag, "redis://app:Zq1,Zq2@"+redistest.ClosedAddr(t))
		require.NotZero(t, code)
		require.Contains(t, stderr, "unknown")
		require.NotContains(t, stdout+stderr, "Zq")
	}
}
