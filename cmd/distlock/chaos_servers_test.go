//go:build integration

package main

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/chaoscmd"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestChaosUsesTheServersOfTheEnvironmentOnlyIfAsked(t *testing.T) {
	server := miniredis.RunT(t)
	server.RequireAuth("s3cret")
	t.Setenv(connect.NodesEnv, "redis://"+server.Addr())
	t.Setenv(connect.PasswordEnv, "s3cret")
	brief := []string{"--ttl", "200ms", "--restart-guard", "0", "--duration", "1ms", "--clients", "1"}

	code, stdout, stderr, dir := chaosProcess(t, append(brief, "--nodes", "1", "--plain", "--no-scenarios")...)
	requireNoViolation(t, code, dir, stdout+stderr)
	require.Zero(t, server.TotalConnectionCount())
	require.Contains(t, strings.Join(strings.Fields(stdout), " "), "Faults were injected for less than two TTLs")

	code, stdout, stderr, dir = chaosProcess(t, append(brief, "--nodes-from-env")...)
	requireNoViolation(t, code, dir, stdout+stderr)
	require.Contains(t, strings.Join(strings.Fields(stdout), " "), "Keys do not expire on "+server.Addr())
	require.Contains(t, stdout, "servers: 1 node ("+server.Addr()+")")
	require.Contains(t, stdout, "--clients 1 --nodes-from-env --ttl 200ms\n")

	t.Setenv(connect.NodesEnv, " ")
	code, _, stderr, _ = chaosProcess(t, "--nodes-from-env")
	require.Equal(t, chaoscmd.ExitNoRun, code)
	require.Contains(t, stderr, "is empty")
}

func TestChaosReportsAnUnsafeServerWithTheUsersSettings(t *testing.T) {
	t.Parallel()
	const password = "s3cret/@ #%"
	s := redistest.Start(t, "--maxmemory", "100mb", "--maxmemory-policy", "allkeys-lru")
	s.Do("acl", "setuser", "app", "on", ">"+password, "~it's:*", "~{it's:*", "&*", "+@all")
	file := filepath.Join(t.TempDir(), "password")
	require.NoError(t, os.WriteFile(file, []byte("\ufeff"+password+"\r\n"), 0o600))

	code, stdout, stderr, dir := chaosProcess(t, "--node", "redis://app@"+s.Addr(), "--password-file", file, "--seed", "3",
		"--prefix", "it's:", "--ttl", "500ms", "--node-timeout", "150ms", "--restart-guard", "500ms", "--duration", "1s",
		"--no-scenarios")
	require.Equal(t, chaoscmd.ExitNoRun, code, "%s%s", stdout, stderr)
	require.Regexp(t, `(?s)unsafe: .*\nstarting.*Inconclusive: A setting of the servers is unsafe.*noeviction`, stdout)
	require.Regexp(t, "TTL 500ms, NodeTimeout 150ms, RetryDelay 6.25ms, MaxRetryDelay 50ms, RestartGuard 500ms",
		strings.Join(strings.Fields(stdout), " "))
	report := readReport(t, dir)
	require.Equal(t, "distlock chaos --seed 3 --duration 1s --no-scenarios --node redis://app@"+s.Addr()+
		` --ttl 500ms --node-timeout 150ms --restart-guard 500ms --prefix 'it'\''s:' --password-file `+file, report.Command)
	require.Positive(t, report.Counts["acquired"])
	var json strings.Builder
	require.NoError(t, report.WriteJSON(&json))
	require.NotContains(t, stdout+stderr+json.String(), "s3cret")
}

func TestChaosAdvisesInItsOwnFlags(t *testing.T) {
	t.Parallel()
	replica := redistest.Start(t)
	replica.Follow(redistest.Start(t))
	cluster := redistest.StartCluster(t, 2, 0)
	for want, nodes := range map[string]string{
		"use --cluster instead of --node": cluster.Nodes[0].Addr() + "," + cluster.Nodes[1].Addr(),
		"use the address of its master":   replica.Addr(),
	} {
		code, stdout, stderr, _ := chaosProcess(t, "--node", nodes)
		require.Equal(t, chaoscmd.ExitNoRun, code)
		require.Contains(t, stdout+stderr, want)
		require.NotContains(t, stdout+stderr, "redis.New")
	}
}

func TestChaosRunsWithoutFencingOnAServerThatRefusesTime(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t, "--rename-command", "TIME", "hidden-time")
	brief := []string{"--node", s.Addr(), "--restart-guard", "0", "--ttl", "400ms", "--duration", "1s", "--no-scenarios"}
	code, stdout, stderr, _ := chaosProcess(t, brief...)
	require.Equal(t, chaoscmd.ExitNoRun, code, "%s%s", stdout, stderr)
	require.Contains(t, stderr, "set --no-fencing")

	code, stdout, stderr, dir := chaosProcess(t, append(brief, "--no-fencing")...)
	requireNoViolation(t, code, dir, stdout+stderr)
	requireKnownFlags(t, "chaos", stdout)
	report := readReport(t, dir)
	require.Contains(t, report.Command, " --no-fencing")
	require.Contains(t, slices.Collect(maps.Values(report.Unchecked)), "NoFencing is set")
}

func TestChaosHasNoGuardUnlessItIsGivenOne(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t, "--rename-command", "INFO", "hidden-info") // A guard needs INFO.
	brief := []string{"--node", s.Addr(), "--ttl", "400ms", "--duration", "1s", "--no-scenarios"}
	code, stdout, stderr, dir := chaosProcess(t, brief...)
	requireNoViolation(t, code, dir, stdout+stderr)
	require.Zero(t, readReport(t, dir).Guard)
	require.NotContains(t, stdout, "MinReplicas")

	code, _, stderr, _ = chaosProcess(t, append(brief, "--restart-guard", "1s")...)
	require.Equal(t, chaoscmd.ExitNoRun, code)
	require.Contains(t, stderr, "leave the guard out")
}
