//go:build integration

package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestCheckReportsASoundServer(t *testing.T) {
	server := redistest.Start(t, "--appendonly", "yes", "--appendfsync", "always")
	code, stdout, stderr := inProcess("check", "--node-timeout", "5s", "--node", "redis://"+server.Addr())
	require.Zero(t, code, stdout)
	require.Equal(t, "sound: nothing to change\n", stdout)
	require.Empty(t, stderr)
	code, stdout, _ = inProcess("check", "--json", "--node-timeout", "5s", "--node", "redis://"+server.Addr())
	require.Zero(t, code)
	require.Equal(t, "[]\n", stdout)
}

func TestCheckExitsWith1ForAnUnsafeServer(t *testing.T) {
	server := redistest.Start(t, "--maxmemory", "100mb", "--maxmemory-policy", "allkeys-lru")
	flags := []string{"check", "--node-timeout", "5s", "--node", "redis://" + server.Addr()}
	code, stdout, stderr := inProcess(flags...)
	require.Equal(t, exit.False, code, stderr)
	require.Empty(t, stderr)
	require.Contains(t, stdout, "unsafe  "+server.Addr()+": maxmemory-policy is allkeys-lru")
	require.Contains(t, stdout, "\n        set maxmemory-policy to noeviction.\n        Make that change ")
	require.NotContains(t, stdout, "service", "this server lets its settings be changed")
	require.Contains(t, stdout, "completion records of --once", "a finding names the flag")

	code, stdout, _ = inProcess(append(flags, "--json", "--restart-guard", "30s")...)
	require.Equal(t, exit.False, code)
	var findings []map[string]any
	require.NoError(t, json.Unmarshal([]byte(stdout), &findings), stdout)
	require.Len(t, findings, 2, "the guard keeps no success")
	require.Equal(t, "unsafe", findings[0]["severity"])
	require.Equal(t, server.Addr(), findings[0]["node"])
	require.Contains(t, findings[0]["remedy"], "set maxmemory-policy to noeviction")
}

func TestCheckExitsWith0ForARiskAnd69WithoutAServer(t *testing.T) {
	server := redistest.Start(t)
	flags := []string{"check", "--node-timeout", "5s", "--node", "redis://" + server.Addr()}
	code, stdout, _ := inProcess(flags...)
	require.Zero(t, code)
	require.Contains(t, stdout, "risky   "+server.Addr()+": appendonly is no")
	server.Kill()
	code, stdout, stderr := inProcess(flags...)
	require.Equal(t, exit.Unavailable, code)
	require.Empty(t, stdout)
	require.Contains(t, stderr, server.Addr())
	require.Contains(t, stderr, "(no server listens there: check the address and that Redis is running)")
}

func TestCheckExitsWith69IfItsTrialLockFails(t *testing.T) {
	t.Parallel()
	servers := redistest.StartN(t, 3)
	requireCode := func(want int, options ...string) {
		t.Helper()
		for _, format := range []string{"", "--json", "--features"} {
			code, stdout, stderr := inProcess(args("check", "--node-timeout", "5s", options, strings.Fields(format))...)
			require.Equal(t, want, code, "%q %s: %s%s", options, format, stdout, stderr)
		}
	}
	one, quorum := servers[0].Addr(), servers[0].Addr()+","+servers[1].Addr()+","+servers[2].Addr()
	requireCode(0, "--node", one, "--restart-guard", "1h")

	servers[0].Do("CONFIG", "SET", "min-replicas-to-write", "1")
	requireCode(exit.Unavailable, "--node", one)
	requireCode(exit.False, "--node", one, "--strict")
	requireCode(0, "--node", one, "--accept", "server-fails")
	requireCode(0, "--node", quorum)

	servers[1].Do("CONFIG", "SET", "maxmemory", "1")
	requireCode(exit.Unavailable, "--node", servers[1].Addr())
	requireCode(exit.Unavailable, "--node", servers[1].Addr(), "--restart-guard", "1h")
	requireCode(exit.Unavailable, "--node", quorum)
}

func TestCheckExitsWith69IfAShardIsDown(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 2, 0)
	cluster.Nodes[1].Kill()
	code, stdout, stderr := inProcess("check", "--node-timeout", "5s", "--cluster", cluster.Nodes[0].Addr())
	require.Equal(t, exit.Unavailable, code, "%s%s", stdout, stderr)
	require.Contains(t, stdout, "[server-unreachable]")
}

func TestCheckAcceptsOnlyTheRisksThatItIsGiven(t *testing.T) {
	server := redistest.Start(t, "--maxmemory", "1gb")
	redistest.Start(t).Follow(server)
	check := func(more string) (int, string) {
		code, stdout, stderr := inProcess(strings.Fields("check --strict --node-timeout 5s --node " + server.Addr() + " " + more)...)
		require.Equal(t, strings.Contains(more, "eviction"), stderr != "", stderr)
		return code, stdout
	}
	const both = "--accept no-persistence --accept failover-loses-locks"
	code, stdout := check("--accept no-persistence")
	require.Equal(t, exit.False, code)
	require.Regexp(t, `(?m)^risky .* \[no-persistence\] \(accepted\)$`, stdout)
	require.Regexp(t, `(?m)^risky .* \[failover-loses-locks\]\n.*fencing tokens.* --accept failover-loses-locks`, stdout)
	code, stdout = check(both)
	require.Zero(t, code, stdout)

	server.Do("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
	code, stdout = check(both + " --accept eviction --json")
	require.Equal(t, exit.False, code)
	type finding struct {
		ID       string
		Accepted bool
	}
	var findings []finding
	require.NoError(t, json.Unmarshal([]byte(stdout), &findings), stdout)
	require.Equal(t, []finding{{"eviction", false}, {"no-persistence", true}, {"failover-loses-locks", true}}, findings)
}

func TestCheckSaysThatOnlyARiskCanBeAccepted(t *testing.T) {
	addr := redistest.Start(t).Addr()
	for id, reason := range map[string]string{"eviction": "unsafe", "fsync-unknown": "advice"} {
		code, _, stderr := inProcess("check", "--node-timeout", "5s", "--node", addr, "--accept", id)
		require.Zero(t, code)
		require.Contains(t, stderr, "--accept "+id+" has no effect: that finding is "+reason)
	}
}

func TestCheckAcceptsTheFailureOfANodeButNotThatOfAMajority(t *testing.T) {
	servers := redistest.StartN(t, 3, "--appendonly", "yes", "--appendfsync", "always")
	nodes := servers[0].Addr() + "," + servers[1].Addr() + "," + servers[2].Addr()
	for i, want := range []int{0, exit.False} {
		servers[i].Kill()
		code, stdout, _ := inProcess("check", "--strict", "--accept", "node-unreachable", "--node-timeout", "5s", "--node", nodes)
		require.Equal(t, want, code, stdout)
		require.Equal(t, want != 0, strings.Contains(stdout, "[no-majority]"), stdout)
	}
	_, stdout, _ := inProcess("status", "--key", "job", "--node-timeout", "5s", "--node", nodes)
	require.Contains(t, stdout, "wait for the longest TTL before you start it", "two empty nodes would grant a held lock")
}

func TestCheckAcceptsEveryFormOfAnID(t *testing.T) {
	addr := redistest.Start(t).Addr()
	for _, id := range spoilt("no-persistence") {
		code, _, stderr := inProcess("check", "--strict", "--node-timeout", "5s", "--node", addr, "--accept", id)
		require.Zero(t, code, "%q: %s", id, stderr)
	}
}

func TestCheckRefusesAnIDThatDoesNotExist(t *testing.T) {
	server := redistest.Start(t)
	for _, id := range []string{"no-persistance", "", "no-persistence,no-fsync", "redis://:secret@" + server.Addr()} {
		code, stdout, stderr := inProcess("check", "--node", server.Addr(), "--accept", id)
		require.Equal(t, exit.Usage, code, id)
		require.Empty(t, stdout)
		require.Contains(t, stderr, "--accept")
		require.NotContains(t, stderr, "secret")
	}
}

func TestCheckReportsOnlyTheSentinelTimeoutsOfTheURL(t *testing.T) {
	master := redistest.Start(t)
	config := filepath.Join(t.TempDir(), "sentinel.conf")
	monitor := "sentinel monitor main " + strings.Replace(master.Addr(), ":", " ", 1) + " 1\n"
	require.NoError(t, os.WriteFile(config, []byte(monitor), 0o600))
	url := "redis://" + redistest.StartSentinel(t, config).Addr() + "?master_name=main"
	for flags, reported := range map[string]bool{"": false, " --node-timeout 5s": false, "&read_timeout=30s": true} {
		code, stdout, stderr := inProcess(strings.Fields("check --sentinel " + url + flags)...)
		require.Zero(t, code, stderr)
		require.Equal(t, reported, strings.Contains(stdout, "read_timeout is"), stdout)
	}
}

func TestCheckGivesOneRemedyForOneFaultInTermsOfTheCommand(t *testing.T) {
	servers := redistest.StartN(t, 3, "--appendonly", "yes", "--appendfsync", "always")
	servers[0].Do("ACL", "SETUSER", "app", "on", ">secret", "~app:*", "~{app:*", "resetchannels", "+@all")
	servers[2].Follow(servers[1])
	addr, replica := servers[0].Addr(), servers[2].Addr()
	sentinel := redistest.StartSentinels(t, 1, servers[0], time.Hour).Addrs()[0]
	for _, c := range []struct{ flags, remedy string }{
		{"--node redis://" + addr + "/99", "lower DB"},
		{"--cluster redis://" + addr, "use --node"},
		{"--node redis://" + sentinel, "use --sentinel"},
		{"--sentinel redis://" + sentinel + "?master_name=typo", "no such master: compare the client's master_name"},
		{"--node redis://app:secret@" + addr, "^if the user is restricted to a prefix, give it as --prefix"},
		{"--prefix app: --node redis://app:secret@" + addr, "ACL SETUSER app"},
		{"--key app: --node redis://app:secret@" + addr, "ACL SETUSER app"},
		{"--min-replicas 1 --node redis://" + replica, "address of its master"},
	} {
		t.Run(c.remedy, func(t *testing.T) {
			_, stdout, stderr := inProcess(strings.Fields("check --json --node-timeout 5s " + c.flags)...)
			var findings []map[string]any
			require.NoError(t, json.Unmarshal([]byte(stdout), &findings), stderr)
			require.Len(t, findings, 1)
			require.Regexp(t, c.remedy, findings[0]["remedy"])
		})
	}
}

func TestCheckTakesItsPrefixFromOneFlag(t *testing.T) {
	code, _, stderr := inProcess(args("check", flags(startNodes(t, 1)), "--prefix", "app:")...)
	require.Equal(t, exit.Usage, code)
	require.Contains(t, stderr, "give only --prefix")
}

func TestCheckWarnsOfAPatternAsItsPrefix(t *testing.T) {
	_, _, stderr := inProcess("check", "--node", "redis://"+startNodes(t, 1)[0].Addr(), "--prefix", "app:*")
	require.Contains(t, stderr, "not a pattern")
}

func TestStrictFailsARiskButNoAdvice(t *testing.T) {
	flags := args("check", "--strict", "--node-timeout", "5s", "--node", redistest.Start(t).Addr())
	for _, format := range [][]string{nil, {"--json"}} {
		code, stdout, _ := inProcess(args(flags, format)...)
		require.Equal(t, exit.False, code)
		require.Contains(t, stdout, "risky")
		code, stdout, _ = inProcess(args(flags, format, "--restart-guard", "30s")...)
		require.Zero(t, code, stdout)
		require.Contains(t, stdout, "advice")
	}
}

// The TTL is long, so that no node comes of age during the test. A node with data shows that the quorum is not new.
func TestCheckSaysWhetherANodeOfAQuorumMayBeStopped(t *testing.T) {
	t.Parallel()
	servers := redistest.StartN(t, 3)
	check := func(options ...string) (code int, stdout string) {
		args := []string{"check", "--node-timeout", "5s", "--ttl", "5m", "--accept", "no-persistence"}
		for _, s := range servers {
			args = append(args, "--node", s.Addr())
		}
		code, stdout, _ = inProcess(append(args, options...)...)
		return code, stdout
	}
	code, stdout := check("--strict")
	require.Zero(t, code, "a new quorum: %s", stdout)
	require.Equal(t, 1, strings.Count(stdout, "[no-persistence]"), stdout)
	require.Contains(t, stdout, servers[0].Addr()+", "+servers[1].Addr()+", "+servers[2].Addr()+": appendonly is no")

	code, stdout = check("--strict", "--restart-guard", "5m")
	require.Equal(t, exit.False, code, stdout)
	require.Contains(t, stdout, "no lock can be acquired [node-restarted]")

	servers[0].Do("SET", "data", "any")
	servers[0].Do("SAVE")
	servers[0].Kill()
	restarted := time.Now()
	servers[0].Restart()
	code, stdout = check("--strict")
	require.Zero(t, code, "a node is back with its data: %s", stdout)
	require.Greater(t, time.Since(restarted), 1900*time.Millisecond, "check sits out the pause")

	servers[1].Kill()
	servers[1].Restart()
	code, stdout = check("--strict")
	require.Equal(t, exit.False, code, stdout)
	require.Contains(t, stdout, servers[1].Addr()+": it has just started without data")
	require.Contains(t, stdout, "locks would stop if another node did [node-restarted]")
	code, stdout = check()
	require.Zero(t, code, "locks work while all nodes are up: %s", stdout)

	servers[2].Kill()
	code, stdout = check()
	require.Equal(t, exit.Unavailable, code, stdout)
	require.Contains(t, stdout, "no lock can be acquired [no-majority]")
}
