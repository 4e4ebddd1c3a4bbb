//go:build integration && unix

package main

import (
	"encoding/json"
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/test/redistest"
)

// startManagedPair starts a master with TLS and a user, whose replica announces an address that accepts connections and
// never answers. The user is denied CONFIG, or the master lacks it. It returns a command line for check.
func startManagedPair(t *testing.T, lacksConfig bool, settings ...string) []string {
	rules := "--user app on >secret ~* &* +@all -config"
	if lacksConfig {
		rules, settings = strings.TrimSuffix(rules, " -config"), append(settings, "--rename-command", "CONFIG", "")
	}
	a := newAuthority(t, "service")
	master, port := a.startServer(args(settings, strings.Fields(rules+" --tls-auth-clients no --repl-diskless-sync-delay 0"))...)
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = silent.Close() })
	_, announced, _ := net.SplitHostPort(silent.Addr().String())
	host, plainPort, _ := net.SplitHostPort(master.Addr())
	redistest.Start(t, "--replicaof", host, plainPort, "--replica-announce-port", announced)
	master.AwaitReplicas(1)
	return args("check", "--prefix", "shop:", "--node", "rediss://app:secret@127.0.0.1:"+port, "--cacert", a.file)
}

// checkCalmly repeats a check until it has none of the findings that a busy machine causes.
func checkCalmly(command ...string) (code int, stdout string) {
	busy := regexp.MustCompile(`slow-round-trip|unanswered|unreachable|no-confirmation|no-notifications`)
	for range 10 {
		if code, stdout, _ = inProcess(command...); stdout != "" && !busy.MatchString(stdout) {
			break
		}
	}
	return code, stdout
}

func TestCheckOfAHealthyManagedPairIsShortAndAsksForNoRepair(t *testing.T) {
	t.Parallel()
	const accepted = "--strict --accept no-persistence --accept failover-loses-locks"
	for _, c := range []struct {
		lacksConfig          bool
		settings, flags, ids string
		code, remedies       int
	}{
		{true, "", "", "no-persistence failover-loses-locks", 0, 2},
		{true, "", "--strict", "no-persistence failover-loses-locks", exit.False, 2},
		{true, "", accepted, "no-persistence failover-loses-locks", 0, 0},
		{true, "", "--min-replicas 1", "no-persistence", 0, 1},
		{true, "--appendonly yes", "", "failover-loses-locks fsync-unknown", 0, 2},
		{true, "--maxmemory 1gb --maxmemory-policy volatile-lru", "", "eviction no-persistence failover-loses-locks", exit.False, 3},
		{false, "", "", "no-persistence failover-loses-locks", 0, 2},
		{false, "--appendonly yes", "", "failover-loses-locks fsync-unknown", 0, 2},
	} {
		t.Run(fmt.Sprint(c.lacksConfig, " ", c.settings, " ", c.flags), func(t *testing.T) {
			t.Parallel()
			command := startManagedPair(t, c.lacksConfig, strings.Fields(c.settings)...)
			code, stdout := checkCalmly(args(command, strings.Fields(c.flags))...)
			t.Log("\n" + stdout)
			require.Equal(t, c.code, code)
			require.Equal(t, "["+strings.ReplaceAll(c.ids, " ", "] [")+"]",
				strings.Join(regexp.MustCompile(`\[[a-z-]+\]`).FindAllString(stdout, -1), " "))
			require.LessOrEqual(t, len(strings.Fields(stdout)), 200)
			require.Equal(t, c.remedies, strings.Count(stdout, "\n "), "each remedy is one sentence")
			require.NotRegexp(t, `CONFIG SET|enable CONFIG|\+config|missing server|replicas to|within 5`, stdout)
		})
	}
}

func TestAPairWithAGuardIsNotToldThatAServerIsMissing(t *testing.T) {
	t.Parallel()
	_, stdout := checkCalmly(args(startManagedPair(t, true), "--min-replicas", "1", "--failover-guard", "30s", "--json")...)
	require.True(t, json.Valid([]byte(stdout)), stdout)
	require.Contains(t, stdout, "no-spare-replica")
	require.NotRegexp(t, "missing server|CONFIG SET", stdout)
}
