//go:build integration

package situations_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

// rewriting returns the address of a proxy that replaces texts in the source of each script. The server stores a
// changed script under another hash, so the library sends its source each time.
func rewriting(t *testing.T, server *redistest.Server, oldnew ...string) string {
	replacer := strings.NewReplacer(oldnew...)
	return redistest.NewFilter(t, server.Addr(), func(request []string, forward func([]string) string) string {
		if request[0] == "eval" {
			request[1] = replacer.Replace(request[1])
		}
		return forward(request)
	})
}

func TestReplicasThatInfoDoesNotListStartTheFailoverGuardOnlyIfTheyConfirm(t *testing.T) {
	const info = "redis.call('INFO', 'replication')"
	options := map[string]distlock.Option{
		"lock": distlock.WithPermits(1), "reader": distlock.WithShared(), "permit": distlock.WithPermits(3),
	}
	inParallel(t, []string{"lock", "reader", "permit"}, func(t *testing.T, kind string) {
		master, cfg := redistest.Start(t), guardedConfig()
		addr := rewriting(t, master, info, "(string.gsub("+info+", 'connected_slaves.*master_replid:', 'connected_slaves:2 master_replid:'))")
		l := newLocker(t, cfg, redistest.NewClient(t, addr))
		try := func() error { return second(l.TryAcquire(background, "k", options[kind])) }
		requireGuarded(t, try(), "has 0 of 1 replicas")
		require.Regexp(t, "^none ", master.Do("GET", marker))

		addReplica(t, master)
		await(t, "the guard starts", func() bool { return strings.Contains(fmt.Sprint(try()), "locks resume in") })
		ageMarker(t, master, time.Hour/2+time.Second)
		requireGuarded(t, try(), "locks resume in 29m")
		ageMarker(t, master, 2*time.Hour)
		require.NoError(t, whenAvailable(try))
	})
}

func TestTheReplicasOfAnotherMasterDoNotStartTheFailoverGuard(t *testing.T) {
	t.Parallel()
	former, successor := redistest.Start(t), redistest.Start(t)
	start := func(on *redistest.Server, id any) any {
		return on.Do("EVAL", scripts.StartGuard.Source(), 1, marker, id)
	}
	successor.Do("SET", marker, "none 1 3600000")
	require.EqualValues(t, 0, start(successor, start(former, scripts.None)))
	require.Equal(t, "none 1 3600000", successor.Do("GET", marker))
	require.EqualValues(t, 1, start(successor, start(successor, scripts.None)))
	require.Regexp(t, `^\w{40} \d{13} 3600000$`, successor.Do("GET", marker))
}

// startAtomicMigration starts to move a slot other than the marker's, so slowly that it outlasts the test.
func startAtomicMigration(t *testing.T, source, target *redistest.Server) {
	source.Do("CONFIG", "SET", "rdb-key-save-delay", 500_000)
	source.Do("EVAL", "for i = 1, 200 do redis.call('SET', KEYS[1] .. i, '') end", 1, "{other}")
	t.Cleanup(func() { _ = source.Try("SHUTDOWN", "NOSAVE", "NOW") }) // Unlike a kill, this also ends the forked process.
	slot := scripts.Slot("other")
	if target.Try("CLUSTER", "MIGRATION", "IMPORT", slot, slot) == nil {
		source.Await(func() bool { return source.Reports("persistence", "rdb_bgsave_in_progress:1") })
		return
	}
	source.Do("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", target.Do("CLUSTER", "MYID"))
	source.Await(func() bool { return source.Reports("persistence", "slot_migration_fork_in_progress:1") })
}

func TestAnAtomicSlotMigrationIsNoReplicaForTheFailoverGuard(t *testing.T) {
	t.Parallel()
	if !redistest.Start(t).Reports("memory", "mem_cluster_slot_") {
		t.Skip("this server has no atomic slot migration: see the parts guard-8 and guard-9 of .ci/long")
	}
	c := redistest.StartCluster(t, 2, 2, "--cluster-announce-ip", "127.0.0.1", "--repl-diskless-sync-delay", "0",
		"--cluster-allow-replica-migration", "no")
	master, replicas := c.Nodes[0], c.Nodes[2:]
	for i, replica := range replicas {
		c.Replicate(replica, master)
		master.AwaitReplicas(i + 1)
	}
	startAtomicMigration(t, master, c.Nodes[1])
	cfg, warnings := guardedConfig(), new(warningLog)
	cfg.Trace = warnings.trace()
	l := newLocker(t, cfg, c.Client(t))
	requireGuarded(t, tryOnce(l, "k"), "locks resume in")
	ageMarker(t, master, 2*time.Hour)
	require.NoError(t, mustLock(t, l, "k").Extend(background, 0))
	require.Empty(t, warnings.all())
	require.NotContains(t, findingsOf(t, cfg, c.Client(t)), "no majority")

	for _, replica := range replicas {
		replica.Kill()
	}
	master.Await(func() bool { return !master.Reports("replication", "slave0:") })
	master.Do("DEL", marker)
	requireGuarded(t, tryOnce(l, "next"), "has 0 of 1 replicas")
	require.Regexp(t, "^none ", master.Do("GET", marker))
}
