package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/cmd/distlock/internal/chaoscmd"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestChaosUsageErrorsNameTheOption(t *testing.T) {
	addr := redistest.ClosedAddr(t)
	for name, c := range map[string]struct {
		args []string
		want string
	}{
		"an argument":              {[]string{"now"}, "no arguments"},
		"an unknown option":        {[]string{"--harder"}, "--harder"},
		"two modes":                {[]string{"--processes", "--simulate"}, "exclude one another"},
		"servers and their number": {[]string{"--node", "redis://" + addr, "--nodes", "3"}, "--nodes"},
		"destructive, own nodes":   {[]string{"--allow-destructive"}, "--node"},
		"seeds in real time":       {[]string{"--seeds", "3"}, "--simulate"},
		"months in real time":      {[]string{"--months"}, "--simulate"},
		"faults in simulation":     {[]string{"--simulate", "--faults", "slow"}, "--faults"},
		"an unknown fault":         {[]string{"--faults", "slow,sloth"}, `"sloth"`},
		"an unknown scenario":      {[]string{"--scenario", "once,twice"}, `"twice"; the scenarios are minority-down`},
		"faults in quotes":         {[]string{"--faults", "\"slow, sloth\"\r"}, `"sloth"`},
		"scenarios in quotes":      {[]string{"--scenario", "'once,twice'\r"}, `"twice"`},
		"an empty scenario":        {[]string{"--scenario", ""}, "unknown scenario"},
		"a scenario and faults":    {[]string{"--scenario", "once", "--faults", "slow"}, "--faults is for the random faults"},
		"a simulated scenario":     {[]string{"--scenario", "once", "--simulate"}, "--simulate"},
		"no nodes":                 {[]string{"--nodes", "0"}, "--nodes"},
		"negative clients":         {[]string{"--clients", "-1"}, "--clients"},
		"zero time":                {[]string{"--duration", "0s"}, "--duration"},
		"an invalid time":          {[]string{"--duration", "long"}, "--duration"},
		"a short TTL":              {[]string{"--ttl", "1ms"}, "--ttl is 1ms"},
		"a guard below the TTL":    {[]string{"--ttl", "5s", "--restart-guard", "4s"}, "--restart-guard is 4s"},
		"a negative guard":         {[]string{"--restart-guard", "-1s"}, "--restart-guard is -1s"},
		"a timeout above the TTL":  {[]string{"--node-timeout", "1s"}, "--node-timeout is 1s"},
		"a huge prefix":            {[]string{"--prefix", strings.Repeat("p", 1025)}, "--prefix has 1025 bytes"},
		"settings in simulation":   {[]string{"--simulate", "--ttl", "1s"}, "--ttl cannot"},
		"no fencing in simulation": {[]string{"--simulate", "--no-fencing"}, "--no-fencing cannot"},
		"a simulated recovery":     {[]string{"--simulate", "--no-recovery"}, "--no-recovery cannot"},
		"Sentinels without a name": {[]string{"--sentinel", "redis://" + addr}, "master_name"},
		"an empty Cluster":         {[]string{"--cluster", ""}, "--cluster: it is empty"},
		"a password, own nodes":    {[]string{"--password-file", "f"}, "--node"},
		"an invalid URL":           {[]string{"--node", "cache"}, "--node: it is not host:port"},
		"an unreachable server":    {[]string{"--node", "redis://" + addr}, addr},
	} {
		t.Run(name, func(t *testing.T) {
			code, _, stderr := inProcess(args("chaos", "--report", "", c.args)...)
			require.Equal(t, chaoscmd.ExitNoRun, code, stderr)
			require.Contains(t, stderr, c.want)
			require.Contains(t, stderr, "distlock: ")
		})
	}
}

func TestChaosWarnsBeforeItUsesExistingServers(t *testing.T) {
	t.Parallel()
	onServer := args("chaos", "--report", "", "--node", redistest.ClosedAddr(t))
	_, stdout, _ := inProcess(onServer...)
	require.Contains(t, stdout, "keys named distlock-chaos:*")
	require.Contains(t, stdout, "No other key, script or setting is touched")
	_, stdout, _ = inProcess(args(onServer, "--allow-destructive")...)
	require.Contains(t, stdout, "keys named distlock-chaos:*")
	require.Contains(t, stdout, "FLUSHALL destroys ALL data")
}

func TestChaosWarnsBeforeALargeRun(t *testing.T) {
	t.Parallel()
	unplayable := args("chaos", "--report", "", "--scenario", "twice") // so that no node is started
	_, stdout, _ := inProcess(args(unplayable, "--nodes", "64")...)
	require.Regexp(t, `large run: 6 clients on 64 nodes .* MB of memory`, stdout)
	_, stdout, _ = inProcess(args(unplayable, "--nodes", "9")...)
	require.Empty(t, stdout)
}

func TestChaosHelpNamesEveryFaultAndExitCode(t *testing.T) {
	code, stdout, stderr := inProcess("chaos", "--help")
	require.Zero(t, code, stderr)
	for _, r := range history.Rows() {
		require.Contains(t, stdout, r.String())
	}
	for _, name := range chaos.Scenarios() {
		require.Regexp(t, `(?m)^  `+name+`  +[A-Z]`, stdout, "each scenario has its question")
	}
	for _, code := range []string{"0  Passed", "1  Violated", "2  Inconclusive"} {
		require.Contains(t, stdout, code)
	}
	require.Greater(t, strings.Index(stdout, "--simulate"), strings.Index(stdout, "Exit codes"), "maintainers come last")
}

func TestChaosChecksTheReportFileBeforeTheRun(t *testing.T) {
	for _, name := range []string{t.TempDir(), filepath.Join(t.TempDir(), "missing", "r.html")} {
		code, stdout, stderr := inProcess("chaos", "--report", name, "--duration", "1h")
		require.Equal(t, chaoscmd.ExitNoRun, code)
		require.Contains(t, stderr, "--report")
		require.Empty(t, stdout, "the run has not started")
	}
}
