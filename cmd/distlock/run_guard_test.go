//go:build integration && unix

package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestCheckStartsTheFailoverGuardForRunAndStatusShowsIt(t *testing.T) {
	t.Parallel()
	const marker = "myapp:distlock:guard:1"
	master := redistest.Start(t)
	server, guard := args("--node", master.Addr()), args("--min-replicas", "1", "--failover-guard", "1h")
	job := args(server, "--key", "myapp:report:daily")
	says := func(words ...any) string {
		stdout, _ := startSession(t, binary, args(words...)...).endsWith(0)
		return fmt.Sprint(stdout)
	}
	require.NotContains(t, says("status", job), "guard")
	require.Contains(t, says("status", job, guard), "has 0 of 1 replicas")
	redistest.Start(t).Follow(master)
	require.Contains(t, says("status", job, guard), "locks resume 1h0m0s after the next attempt")
	require.Nil(t, master.Do("GET", marker))

	master.Do("SET", marker, "none 0 0") // as check leaves it on a master without replicas
	require.Regexp(t, "note .*give --failover-guard", says("status", job))
	require.Contains(t, says("check", server, guard, "--prefix", "myapp:"), "locks resume in")
	require.Regexp(t, "note .*check has used a failover guard.*give --failover-guard", says("status", job))
	require.Regexp(t, "no new locks .*failover guard of 1h0m0s: .*locks resume in 5", says("status", job, guard))
	_, stderr := runUnderLock(t, args(job, guard), "echo ran").endsWith(exit.Unavailable)
	require.Regexp(t, "(?s)within its failover guard.*locks resume in.*--wait", stderr)
	require.Regexp(t, "no new locks .*failover guard of 1h0m0s: .*locks resume in 5", says("status", job))
	require.Regexp(t, `"failover_guard": {.*"remaining_ms": 3\d{6}`, says("status", job, "--json"))

	master.Do("SET", marker, fmt.Sprintf("%.40s 1 3600000", master.Do("GET", marker)))
	require.NotContains(t, says("status", job), "guard")
	require.NotContains(t, says("check", job, guard), "locks resume")
	stdout, _ := runUnderLock(t, args(job, guard, "--wait", "1m"), `echo "$DISTLOCK_KEY"`).endsWith(0)
	require.Equal(t, []string{"myapp:report:daily"}, stdout)
	runUnderLock(t, args(job, guard, "--guard-prefix", "myapp:report:"), "echo ran").endsWith(exit.Unavailable)
	runUnderLock(t, args(job, guard, "--guard-prefix", "other:"), "echo ran").endsWith(exit.Usage)
}

func TestTheFailoverGuardOfARunIsInTheSlotOfItsKey(t *testing.T) {
	t.Parallel()
	master := redistest.StartCluster(t, 1, 0, "--cluster-announce-ip", "127.0.0.1").Nodes[0]
	flags := args("--cluster", master.Addr(), "--min-replicas", "1", "--failover-guard", "1h", "--key")
	for key, prefix := range map[string]string{"{a}:b:c": "{a}:", "{a}job": "{a}", "app:{a}:job": "app:{a}:", "{a:b}": "{a:b}"} {
		runUnderLock(t, args(flags, key), "echo ran").endsWith(exit.Unavailable)
		require.NotNil(t, master.Do("GET", prefix+"distlock:guard:1"), key)
	}
	for _, key := range []string{"job", "myapp:job"} {
		_, stderr := runUnderLock(t, args(flags, key), "echo ran").endsWith(exit.Usage)
		require.Contains(t, stderr, "--key has no hash tag")
	}
}

func TestStatusShowsMissingReplicasAndNamesTheMaster(t *testing.T) {
	t.Parallel()
	master, replica := redistest.Start(t), redistest.Start(t)
	sentinel := redistest.StartSentinels(t, 1, master, time.Hour)[0]
	job := args("--sentinel", "redis://"+sentinel.Addr()+"?master_name="+redistest.MasterName, "--key", "myapp:job")
	status := func(flags ...any) string {
		stdout, _ := startSession(t, binary, args("status", job, args(flags...))...).endsWith(0)
		return fmt.Sprint(stdout)
	}
	const missing = "0 of 1 replicas, which must"
	require.NotContains(t, status(), "no new locks")
	require.Regexp(t, "no new locks .*"+master.Addr()+".*"+redistest.MasterName+".*"+missing, status("--min-replicas", "1"))
	require.Regexp(t, `"node": "node 1".*"server": "`+master.Addr()+`.*"missing_replicas"`, status("--min-replicas", "1", "--json"))

	replica.Follow(master)
	runUnderLock(t, args(job, "--min-replicas", "1", "--failover-guard", "1h"), "echo ran").endsWith(exit.Unavailable)
	const marker = "myapp:distlock:guard:1"
	master.Do("SET", marker, fmt.Sprintf("%.40s 1 3600000", master.Do("GET", marker))) // The guard is over.
	master.Await(func() bool { return !strings.Contains(status(), "no new locks") })
	ofReplica, _ := startSession(t, binary, "status", "--node", replica.Addr(), "--key", "job", "--min-replicas", "1").endsWith(0)
	require.NotContains(t, fmt.Sprint(ofReplica), missing)
	replica.Freeze() // It stays connected.
	master.Await(func() bool { return strings.Contains(status(), missing) })
	require.Regexp(t, "no new locks .*for processes with --min-replicas 1: .*"+missing, status())
	require.Contains(t, status("--json"), `"condition": "for processes with --min-replicas 1"`)
}

// A guardedJob is a key under a failover guard of an hour.
type guardedJob struct {
	t           *testing.T
	where, with []string // the flags that name the key, and those of the guard
}

func newGuardedJob(t *testing.T, where ...any) guardedJob {
	return guardedJob{t, args(where...), args("--min-replicas", "1", "--failover-guard", "1h")}
}

func (j guardedJob) status(flags ...any) string {
	stdout, _ := startSession(j.t, binary, args("status", j.where, args(flags...))...).endsWith(0)
	return fmt.Sprint(stdout)
}

// passTheGuard starts the guard on master, and makes it look long over.
func (j guardedJob) passTheGuard(master *redistest.Server, marker string) {
	runUnderLock(j.t, args(j.where, j.with), "true").endsWith(exit.Unavailable)
	master.Do("SET", marker, fmt.Sprintf("%.40s 1 3600000", master.Do("GET", marker)))
}

func TestRunAndStatusWarnOfAThirdReplicaButNotOfABackup(t *testing.T) {
	t.Parallel()
	servers := redistest.StartN(t, 4)
	master, job := servers[0], newGuardedJob(t, "--node", servers[0].Addr(), "--key", "myapp:job")
	servers[1].Follow(master)
	servers[2].Follow(master)
	master.AwaitReplicas(2)
	job.passTheGuard(master, "myapp:distlock:guard:1")
	master.StartBackup()
	_, stderr := runUnderLock(t, args(job.where, job.with, "--wait", "1m"), "true").endsWith(0)
	require.NotContains(t, stderr+job.status(job.with), "warning")

	servers[3].Follow(master)
	master.AwaitReplicas(3)
	const warning = ".*has 3 replicas, and --min-replicas is 1: that is no majority.*set --min-replicas to 2"
	_, stderr = runUnderLock(t, args(job.where, job.with, "--wait", "1m"), "true").endsWith(0)
	require.Regexp(t, "^distlock: warning: "+master.Addr()+warning, stderr)
	require.Regexp(t, "warning +"+master.Addr()+warning, job.status(job.with))
	require.Regexp(t, "warning .*for processes with --min-replicas 1"+warning, job.status())
	require.Regexp(t, "warning .*for processes with the guard"+warning, job.status("--min-replicas", "1"))
	require.Regexp(t, `"warning": "`+warning, job.status(job.with, "--json"))
	require.NotContains(t, job.status("--min-replicas", "2", "--failover-guard", "1h"), "warning")
}

func TestStatusDoesNotTakeTheMarkerOfAnEarlierMasterForAGuard(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t)
	job := newGuardedJob(t, "--node", master.Addr(), "--key", "myapp:job")
	requireOnlyANote := func() {
		for _, id := range []string{"c0ffee", "none"} {
			master.Do("SET", "myapp:distlock:guard:1", id+" 1 3600000")
			require.NotContains(t, job.status(), "no new locks")
			require.NotContains(t, job.status("--json"), "failover_guard")
			require.Regexp(t, "note .*if your locks still use the guard whose marker is .myapp:distlock:guard:1", job.status())
			require.Regexp(t, "no new locks .*failover guard of 1h0m0s", job.status(job.with))
		}
	}
	requireOnlyANote()
	runUnderLock(t, args(job.where, job.with), "true").endsWith(exit.Unavailable)
	require.Regexp(t, "no new locks .*has 0 of 1 replicas; locks resume", job.status(), "an attempt has just used the guard")
	redistest.Start(t).Follow(master)
	requireOnlyANote()
}

func TestStatusReadsTheGuardWithThePermissionsOfALock(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t)
	master.Do("ACL", "SETUSER", "app", "on", ">secret", "~{m}:locks:*", "~{m}:distlock:guard:1", "+@all")
	job := newGuardedJob(t, "--node", "redis://app:secret@"+master.Addr(), "--key", "{m}:locks:job")
	require.Regexp(t, "no new locks .*failover guard of 1h0m0s", job.status(job.with))
	master.Do("SET", "{m}:distlock:guard:1", "data")
	require.Regexp(t, "note .*the failover guard cannot be read.*reserves this name", job.status(job.with))
	master.Do("ACL", "SETUSER", "app", "-info")
	require.Regexp(t, "note .*the failover guard cannot be read", job.status(job.with))
}

func TestStatusSaysThatTheGuardStopsLocksWhileTheSlotMoves(t *testing.T) {
	t.Parallel()
	const marker = "{myapp}:distlock:guard:1"
	c := redistest.StartCluster(t, 2, 1, "--cluster-announce-ip", "127.0.0.1", "--repl-diskless-sync-delay", "0")
	c.Replicate(c.Nodes[2], c.Nodes[0])
	job := newGuardedJob(t, "--cluster", c.Nodes[0].Addr(), "--key", "{myapp}:job")
	job.passTheGuard(c.Nodes[0], marker)
	require.NotContains(t, job.status(job.with), "moving")

	const moving = "no new locks .*failover guard of 1h0m0s: the Cluster is moving the slot"
	move := c.StartMove(marker, c.Nodes[0], c.Nodes[1])
	require.Regexp(t, moving, job.status(job.with))
	require.Regexp(t, moving, job.status())
	move.MoveKeys(marker)
	require.Regexp(t, moving, job.status(job.with))
	unguarded := newGuardedJob(t, "--cluster", c.Nodes[0].Addr(), "--key", "{myapp}job")
	require.NotContains(t, unguarded.status(), "guard")
}
