//go:build integration && unix

package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

// jobOn returns the flags for the key "job" on the servers. The timeout is long for busy machines.
func jobOn(servers ...*redistest.Server) []string {
	flags := []string{"--key", "job", "--node-timeout", "4s"}
	for _, server := range servers {
		flags = append(flags, "--node", server.Addr())
	}
	return flags
}

func TestAJobKeepsItsLockThroughAnEmptyRestart(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	s := runUnderLock(t, jobOn(server), `echo "$DISTLOCK_TOKEN"; read wait; exit 0`)
	token := s.line()
	server.Kill()
	server.Restart()
	server.Await(func() bool { return server.Do("GET", "job") == token })
	stdout, _ := runUnderLock(t, jobOn(server), "echo ran").endsWith(exit.Held)
	require.Empty(t, stdout)
	require.NoError(t, s.stdin.Close())
	_, stderr := s.endsWith(0)
	require.Empty(t, stderr)
	require.Nil(t, server.Do("GET", "job"))
}

func TestAJobThatLosesItsLockInARestartIsNotToldToRaiseTheTTL(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	s := runUnderLock(t, jobOn(server), `echo held; while :; do sleep 0.05; done`)
	require.Equal(t, "held", s.line())
	s.signal(syscall.SIGSTOP)
	server.Kill()
	server.Restart()
	server.Do("SET", "job", "another owner")
	s.signal(syscall.SIGCONT)
	_, stderr := s.endsWith(exit.Lost)
	require.Contains(t, stderr, "lease lost")
	require.NotContains(t, stderr, "--ttl")
}

func TestThePauseOfANewServerIsNoOutage(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"--quiet", "--wait=100ms", "--once=1h"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			addr := redistest.ClosedAddr(t)
			s := runUnderLock(t, args(jobOn(redistest.Start(t)), "--listen", addr, mode), `echo held; read wait; exit 0`)
			awaitProbe(t, addr, "/livez", "")
			require.Equal(t, "held", s.line())
			awaitProbe(t, addr, "/readyz", "")
			require.NoError(t, s.stdin.Close())
			_, stderr := s.endsWith(0)
			require.Empty(t, stderr)
		})
	}
}

func TestAVerboseRunSaysOnceThatItWaitsOutAPause(t *testing.T) {
	t.Parallel()
	// The pause after a promotion begins with the first process, however late that comes.
	_, stderr := runUnderLock(t, args(jobOn(promoted(t)), "--verbose"), "true").endsWith(0)
	require.Regexp(t, `^distlock: waiting for job, because new locks are delayed: .*the server has just .*\n$`, stderr)
}

func TestARunWithoutTheRecoveryAsksForNoRestart(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	runUnderLock(t, args(jobOn(server), "--no-recovery"), "true").endsWith(0)
	nested := args(connect.NoRecoveryEnv+"=1", binary, "run", jobOn(server), "--shared", "--", binary, "run", jobOn(server), "--shared")
	startSession(t, "env", args(nested, "--", "true")...).endsWith(0)
	require.False(t, server.Reports("commandstats", "cmdstat_lastsave"))

	checkFeaturesOf(t, "--node", server.Addr(), "--no-recovery").requireResults(t, results{"recovery": "not-tried"})
	require.False(t, server.Reports("commandstats", "cmdstat_lastsave"))
	require.Equal(t, "works", checkFeaturesOf(t, "--node", server.Addr()).results["recovery"])
	require.True(t, server.Reports("commandstats", "cmdstat_lastsave"))
}

func TestOnlyARunThatExplainsItselfWarnsOfAServerWithoutTheRecovery(t *testing.T) {
	t.Parallel()
	flags := jobOn(redistest.Start(t, "--rename-command", "INFO", ""))
	_, stderr := runUnderLock(t, flags, "true").endsWith(0)
	require.Empty(t, stderr)
	_, stderr = runUnderLock(t, args(flags, "--verbose"), "true").endsWith(0)
	require.Regexp(t, `^distlock: warning: .*recovery.*--no-recovery.*\n$`, stderr)
	_, stderr = runUnderLock(t, args(flags, "--verbose", "--no-recovery"), "true").endsWith(0)
	require.Empty(t, stderr)
}

func TestARunWarnsOfEvictionsUnlessItIsQuiet(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--maxmemory-policy", "volatile-lru")
	server.Do("SET", "page", "of a cache", "EX", 3600)
	server.Do("CONFIG", "SET", "maxmemory", 1)
	server.Await(func() bool { return server.Do("DBSIZE") == int64(0) })
	server.Do("CONFIG", "SET", "maxmemory", "1gb")
	_, stderr := runUnderLock(t, jobOn(server), "true").endsWith(0)
	require.Regexp(t, `^distlock: warning: .*evicted keys.*volatile-lru.*noeviction.*\n$`, stderr)
	_, stderr = runUnderLock(t, args(jobOn(server), "--quiet"), "true").endsWith(0)
	require.Empty(t, stderr)
}

func TestTheRowOfTheRecoverySaysWhatTheServersLack(t *testing.T) {
	t.Parallel()
	usual := redistest.StartN(t, 2)
	noLastSave, noInfo := redistest.Start(t, "--rename-command", "LASTSAVE", ""), redistest.Start(t, "--rename-command", "INFO", "")
	for _, c := range []struct{ nodes, result, detail string }{
		{usual[0].Addr(), "works", "uptime and LASTSAVE"},
		{noLastSave.Addr(), "works", "INFO replication"},
		{noInfo.Addr(), "fails", "locks work, but none is re-created"},
		{usual[0].Addr() + "," + usual[1].Addr() + "," + noInfo.Addr(), "limited", "on 1 of 3 nodes"},
	} {
		got := checkFeaturesOf(t, "--node", c.nodes)
		got.requireResults(t, results{"recovery": c.result})
		require.Contains(t, got.details["recovery"], c.detail)
	}
	requireNoKeys(t, usual[0], usual[1], noLastSave, noInfo)
}

func TestStatusSaysThatAFreeKeyIsOnAServerThatHasJustStarted(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	statusAt := func(uptime string, more ...string) string {
		addr := withInfo(t, server.Addr(), `uptime_in_seconds:\d+`, "uptime_in_seconds:"+uptime)
		code, stdout, stderr := inProcess(args("status", "--key", "job", "--node-timeout", "4s", "--node", addr, more)...)
		require.Zero(t, code, stderr)
		return stdout
	}
	require.Regexp(t, `state +free\njust started +\S+: up for 29s: `, statusAt("29"))
	var report statusReport
	require.NoError(t, json.Unmarshal([]byte(statusAt("1", "--json")), &report))
	require.Contains(t, report.Nodes[0].JustStarted, "up for 1s")
	require.Contains(t, report.Nodes[0].Pause, "after a start")
	require.Regexp(t, `pause +\S+: .* 2s after a start`, statusAt("1"))
	require.NotContains(t, statusAt("3"), "pause")
	require.NotContains(t, statusAt("30"), "just started")
	require.NotContains(t, statusAt("1800000000"), "just started")
	server.Do("SET", "job", "another")
	require.NotContains(t, statusAt("1"), "just started")
}

// promoted returns a master that has been a replica, and has one of its own.
func promoted(t *testing.T) *redistest.Server {
	servers := redistest.StartN(t, 2)
	servers[1].Follow(servers[0])
	servers[1].Do("REPLICAOF", "NO", "ONE")
	servers[0].Follow(servers[1])
	servers[1].Do("FLUSHALL") // Follow leaves a key.
	return servers[1]
}

func TestStatusSaysThatAFreeKeyIsOnAMasterThatWasJustPromoted(t *testing.T) {
	t.Parallel()
	server := promoted(t)
	status := func() string {
		code, stdout, stderr := inProcess("status", "--key", "app:job", "--node-timeout", "4s", "--node", server.Addr())
		require.Zero(t, code, stderr)
		return stdout
	}
	require.NotContains(t, status(), "just promoted", "nothing dates the promotion")
	requireNoKeys(t, server)

	const marker = "app:{0}:distlock:promotion"
	inProcess("check", "--prefix", "app:", "--node-timeout", "4s", "--node", server.Addr())
	id := strings.Fields(server.Do("GET", marker).(string))[1]
	date := func(id string, age time.Duration) {
		server.Do("SET", marker, fmt.Sprint("promotion ", id, " ", time.Now().Add(-age).UnixMilli()), "EX", 3600)
	}
	date(id, 0)
	require.Regexp(t, `just promoted +\S+: noticed \d+s ago: `, status())
	date(id, recentStart)
	require.NotContains(t, status(), "just promoted")
	date("0"+id, 0)
	require.NotContains(t, status(), "just promoted", "the marker is that of an earlier master")
	date(id, 0)
	server.Do("SET", "app:job", "another")
	require.NotContains(t, status(), "just promoted")
}

func TestTheRowOfTheRecoveryCoversAFailover(t *testing.T) {
	t.Parallel()
	server := promoted(t)
	got := checkFeaturesOf(t, "--node", server.Addr())
	got.requireResults(t, results{"recovery": "works"})
	require.Contains(t, got.details["recovery"], "a restart or a failover")
	require.Len(t, server.Do("KEYS", "*"), 1, "the trials share the marker of Check")

	server.Do("ACL", "SETUSER", "default", "-time")
	require.Equal(t, "limited", checkFeaturesOf(t, "--node", server.Addr(), "--no-fencing").results["recovery"])
}

func TestStatusFindsTheMarkerOfAPromotionOnTheMasterOfTheKey(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 2, 1, "--repl-diskless-sync-delay", "0")
	old, master := cluster.Nodes[1], cluster.Nodes[2] // They have only the last slot.
	cluster.Replicate(master, old)
	master.Await(func() bool { return master.Reports("replication", "master_link_status:up") })
	master.Do("CLUSTER", "FAILOVER", "TAKEOVER")
	old.Await(func() bool { return old.Reports("replication", "role:slave") })
	cluster.AwaitFailover(master)
	key := scripts.SlotKeys()[16383]
	flags := []string{"--cluster", master.Addr(), "--key", key, "--node-timeout", "4s"}
	runUnderLock(t, flags, "true").endsWith(0)
	marker := master.Do("KEYS", "*:distlock:promotion").([]any)[0]
	id := strings.Fields(master.Do("GET", marker).(string))[1]
	master.Do("SET", marker, fmt.Sprint("promotion ", id, " ", time.Now().UnixMilli()), "EX", 3600) // The machine may be slow.
	_, stdout, stderr := inProcess(args("status", flags)...)
	require.Contains(t, stdout, "just promoted", stderr)
}
