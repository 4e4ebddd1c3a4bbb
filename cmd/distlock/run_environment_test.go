//go:build integration && unix

package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestTheCommandInheritsNoPasswordOfRedis(t *testing.T) {
	t.Parallel()
	node := startNodes(t, 1)[0]
	node.RequireAuth("Zq1")
	addr := node.Addr()
	for variables, want := range map[string]string{
		"DISTLOCK_NODES=" + addr + " DISTLOCK_PASSWORD=Zq1": "DISTLOCK_NODES=" + addr,
		"DISTLOCK_NODES=redis://:Zq1@" + addr + "/1":        "DISTLOCK_NODES=redis://" + addr + "/1",
	} {
		// The second line prints the environment of the watchdog, which leads the command's group.
		const script = `env
			if test -r /proc/$$/stat; then tr '\0' '\n' </proc/$(cut -d ' ' -f 5 /proc/$$/stat)/environ; fi`
		stdout, _ := startSession(t, "env", args("REGION=north", strings.Fields(variables),
			binary, "run", flags(nil), "--", "sh", "-c", script)...).endsWith(0)
		require.Subset(t, stdout, []string{"REGION=north", want})
		require.NotContains(t, strings.Join(stdout, "\n"), "Zq1")
	}
}

func TestARunWhoseCommandIsDistlockPassesItsPasswordOn(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	nodes[0].RequireAuth("Zq1")
	stdout, _ := startSession(t, "env", args("DISTLOCK_PASSWORD=Zq1", "DISTLOCK_NODES="+nodes[0].Addr(),
		binary, "run", flags(nil), "--", binary, "run", "--key", "inner", "--node-timeout", "10s", "--", "env")...).endsWith(0)
	require.Contains(t, stdout, "DISTLOCK_KEY=inner")
	require.NotContains(t, strings.Join(stdout, "\n"), "Zq1")
}

func TestAScriptThatCallsDistlockIsToldHowToGiveThePassword(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Do("ACL", "SETUSER", "app", "on", ">Zq1", "~*", "&*", "+@all")
	sentinel := redistest.StartSentinels(t, 1, server, testTimeout).Addrs()[0]
	server.Do("CONFIG", "SET", "requirepass", "Zq1")
	file := fileWith(t, "Zq1")
	for _, variables := range []string{
		"DISTLOCK_NODES=" + server.Addr() + " DISTLOCK_PASSWORD=Zq1",
		"DISTLOCK_NODES=redis://:Zq1@" + server.Addr(),
		"DISTLOCK_NODES=redis://app:Zq1@" + server.Addr(),
		"DISTLOCK_SENTINEL=redis://:@" + sentinel + "?password=Zq1&master_name=" + redistest.MasterName,
	} {
		script := func(call string) *session {
			return startSession(t, "env", args(strings.Fields(variables), binary, "run", flags(nil), "--",
				"sh", "-c", `"$0" `+call+` 2>&1`, binary, file)...)
		}
		for call, code := range map[string]int{
			"run --key inner --node-timeout 10s --once 1h -- true": exit.Unavailable,
			"status --key job --node-timeout 10s":                  exit.Unavailable,
			"check --node-timeout 10s":                             exit.False,
		} {
			stdout, _ := script(call).endsWith(code)
			output := strings.Join(stdout, " ")
			require.Regexp(t, "distlock run does not pass .* --password-file", output, "%s: %s", variables, call)
		}
		stdout, _ := script(`status --key job --node-timeout 10s --password-file "$1"`).endsWith(0)
		require.Regexp(t, `state +held`, strings.Join(stdout, "\n"), variables)
	}
}
