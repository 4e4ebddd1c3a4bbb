//go:build integration

package situations_test

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// marker is the key of the guard of guardedConfig, in stored format 4.
const marker = "{app}:distlock:guard:1"

// guardedConfig has a guard that ends only by ageMarker.
func guardedConfig() distlock.Config {
	cfg := patientConfig()
	cfg.KeyPrefix, cfg.MinReplicas, cfg.FailoverGuard = "{app}:", 1, cfg.TTL
	return cfg
}

// ageMarker makes the marker look as if it had been written that long ago.
func ageMarker(t *testing.T, master *redistest.Server, age time.Duration) {
	value := fmt.Sprint(master.Do("GET", marker))
	require.Regexp(t, `^[0-9a-f]{40} \d{13} 3600000$`, value)
	require.EqualValues(t, -1, master.Do("PTTL", marker))
	master.Do("SET", marker, fmt.Sprintf("%.40s %d 3600000", value, time.Now().Add(-age).UnixMilli()))
}

func requireGuarded(t *testing.T, err error, why string) {
	t.Helper()
	require.ErrorIs(t, err, distlock.ErrUnavailable)
	require.Regexp(t, "failover guard of 1h0m0s: .*"+why, err.Error())
}

// pastTheGuard returns a Locker whose guard is over.
func (d *deployment) pastTheGuard(t *testing.T, cfg distlock.Config) *distlock.Locker {
	l := d.locker(t, cfg, clientOptions{})
	requireGuarded(t, tryOnce(l, "first"), "locks resume in 1h0m0s")
	for _, master := range d.masters {
		if len(d.masters) > 1 { // An attempt that a majority has decided may be withdrawn from the last node.
			requireGuarded(t, tryOnce(newLocker(t, cfg, master.Client()), "first"), "locks resume in")
		}
		ageMarker(t, master, 3*time.Hour)
	}
	return l
}

func TestTheFailoverGuardStopsEveryKindOfLockAfterAFlush(t *testing.T) {
	inParallel(t, topologies, func(t *testing.T, kind string) {
		d := startDeployment(t, kind, true)
		l, now := d.pastTheGuard(t, guardedConfig()), distlock.WithWait(0)
		longer := guardedConfig()
		longer.FailoverGuard *= 2 // for an extension
		requireEachOperation(t, d, longer)
		calls := func() []error {
			return []error{
				l.Do(background, "k", noWork, now),
				l.Do(background, "reader", noWork, now, distlock.WithShared()),
				l.Do(background, "permit", noWork, now, distlock.WithPermits(3)),
				l.DoAll(background, []string{"a", "b"}, func(context.Context, *distlock.Group) error { return nil }, now),
				second(l.Once(background, "once", time.Hour, noWork, now)),
			}
		}
		require.Equal(t, make([]error, 5), calls())
		entries, err := l.List(background, "distlock")
		require.NoError(t, err)
		require.Empty(t, entries)

		d.do("FLUSHALL")
		for _, err := range calls() {
			requireGuarded(t, err, "locks resume in")
		}
	})
}

func TestTheFailoverGuardAddsNoRequest(t *testing.T) {
	t.Parallel()
	d, cfg := startDeployment(t, "plain", true), guardedConfig()
	requests := func(l *distlock.Locker) []int {
		require.NoError(t, lockOnce(l, "warm-up"))
		d.masters[0].ForgetRequests()
		require.NoError(t, lockOnce(l, "k"))
		sent := d.masters[0].Requests()
		return []int{sent["evalsha"], sent["eval"], sent["wait"]}
	}
	with := requests(d.pastTheGuard(t, cfg))
	cfg.FailoverGuard = 0
	require.Equal(t, requests(d.locker(t, cfg, clientOptions{})), with)
}

func TestLeasesGoOnDuringTheFailoverGuard(t *testing.T) {
	t.Parallel()
	d := startDeployment(t, "plain", true)
	l := d.pastTheGuard(t, guardedConfig())
	h := mustLock(t, l, "leader")
	d.do("DEL", marker)
	requireGuarded(t, tryOnce(l, "k"), "locks resume in")
	require.NoError(t, h.Extend(background, 0))
	require.ErrorContains(t, h.Extend(background, 2*time.Hour), "Config.FailoverGuard")
	require.NoError(t, h.Release(background))
}

func TestAWaiterForPermitsThatAreAllHeldStartsTheFailoverGuard(t *testing.T) {
	t.Parallel()
	d, cfg, two := startDeployment(t, "plain", true), guardedConfig(), distlock.WithPermits(2)
	l, waits := d.pastTheGuard(t, cfg), logWaits(&cfg)
	mustLock(t, l, "k", two)
	mustLock(t, l, "k", two)
	waiter := d.locker(t, cfg, clientOptions{})
	inBackground(func() error { return second(waiter.WaitForLock(t.Context(), "k", time.Hour, two)) })
	await(t, "the caller waits", func() bool { return waits.is("k", distlock.ErrHeld) })
	d.do("DEL", marker)
	await(t, "a new marker", func() bool { return copies(marker, d.masters...) == 1 })
}

func TestAMarkerFromTheFutureStartsTheGuardAgain(t *testing.T) {
	t.Parallel()
	d := startDeployment(t, "plain", true)
	l := d.pastTheGuard(t, guardedConfig())
	ageMarker(t, d.masters[0], -5*time.Hour)
	requireGuarded(t, tryOnce(l, "k"), "locks resume in 1h0m0s")
}

func TestADemotedMasterAnswersReadOnlyInsteadOfAbstaining(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	l := newLocker(t, guardedConfig(), s.Client())
	requireGuarded(t, tryOnce(l, "k"), "has 0 of 1 replicas")
	s.Demote()
	require.ErrorContains(t, tryOnce(l, "k"), "READONLY")

	master := redistest.Start(t)
	s.Follow(master)
	requireGuarded(t, tryOnce(newLocker(t, guardedConfig(), master.Client()), "k"), "locks resume in")
	master.AwaitReplica()
	require.ErrorContains(t, tryOnce(l, "k"), "READONLY")
}

func TestABackupToolIsNoReplicaForTheFailoverGuard(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	s.StartBackup()
	requireGuarded(t, tryOnce(newLocker(t, guardedConfig(), s.Client()), "k"), "has 0 of 1 replicas")
}

func TestAReplicaInAFullSyncCountsOnceForTheFailoverGuard(t *testing.T) {
	t.Parallel()
	servers, cfg, connections := redistest.StartN(t, 2), guardedConfig(), "connected_slaves:1"
	master, replica := servers[0], servers[1]
	for _, s := range servers {
		if s.Try("CONFIG", "SET", "dual-channel-replication-enabled", "yes") == nil { // Valkey
			connections = "connected_slaves:2"
		}
	}
	master.Do("SET", "slow", "")
	master.Do("CONFIG", "SET", "rdb-key-save-delay", time.Minute.Microseconds())
	master.Do("CONFIG", "SET", "repl-diskless-sync-delay", 0)
	host, port, _ := strings.Cut(master.Addr(), ":")
	replica.Do("REPLICAOF", host, port)
	defer master.Do("FLUSHALL") // ends the child process that writes the snapshot
	master.Await(func() bool { return master.Reports("replication", connections) })

	cfg.MinReplicas = 2
	requireGuarded(t, tryOnce(newLocker(t, cfg, master.Client()), "k"), "has 1 of 2 replicas")
}

// clientUnder returns a client of the user app, which may use only the locks under prefix.
func clientUnder(t *testing.T, s *redistest.Server, prefix string) *redis.Client {
	s.Do("ACL", "SETUSER", "app", "on", ">secret", "~"+prefix+"*", "~{"+prefix+"*", "&*", "+@all")
	client := redis.NewClient(&redis.Options{Addr: s.Addr(), Username: "app", Password: "secret"})
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func TestTheRemedyForAPermissionCoversTheMarkerOfTheFailoverGuard(t *testing.T) {
	t.Parallel()
	s, cfg := redistest.Start(t), guardedConfig()
	restricted := clientUnder(t, s, "myapp:")
	cfg.KeyPrefix = ""
	l := newLocker(t, cfg, restricted)
	err := tryOnce(l, "myapp:job")
	require.ErrorIs(t, err, distlock.ErrRejected)

	for _, pattern := range regexp.MustCompile(`~[^' ]+`).FindAllString(err.Error(), -1) {
		s.Do("ACL", "SETUSER", "app", pattern)
	}
	requireGuarded(t, tryOnce(l, "myapp:job"), "has 0 of 1 replicas")
}

func TestCheckReportsARunningFailoverGuardAlsoIfNoReplicaConfirms(t *testing.T) {
	t.Parallel()
	servers := redistest.StartN(t, 2)
	servers[1].Follow(servers[0])
	servers[1].Freeze()
	defer servers[1].Thaw()
	await(t, "the finding", func() bool {
		return strings.Contains(fmt.Sprint(check(t, guardedConfig(), servers[0].Client())), "locks resume in")
	})
}

func TestTheRemedyForTheMarkerOffersALongerPrefixFirst(t *testing.T) {
	t.Parallel()
	s, cfg := redistest.Start(t), guardedConfig()
	restricted := clientUnder(t, s, "myapp:locks:")
	cfg.KeyPrefix = "myapp:"
	require.Regexp(t, `such as "myapp:locks:".*give it as .*full names stay the same.*ACL SETUSER`,
		tryOnce(newLocker(t, cfg, restricted), "locks:job"))
	cfg.KeyPrefix = "myapp:locks:"
	requireGuarded(t, tryOnce(newLocker(t, cfg, restricted), "job"), "has 0 of 1 replicas")
}

func TestTheFailoverGuardChangesNoForeignData(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	l := newLocker(t, guardedConfig(), s.Client())
	for _, write := range []string{"RPUSH", "SET"} {
		s.Do(write, marker, "data")
		before, err := s.Do("DUMP", marker), tryOnce(l, "k")
		require.ErrorIs(t, err, distlock.ErrRejected)
		require.ErrorContains(t, err, "reserves this name")
		require.Equal(t, before, s.Do("DUMP", marker))
	}
}

func TestARestartGuardStillAppliesBesideTheFailoverGuard(t *testing.T) {
	t.Parallel()
	cfg := guardedConfig()
	cfg.RestartGuard = cfg.TTL
	require.ErrorContains(t, tryOnce(startDeployment(t, "plain", true).pastTheGuard(t, cfg), "k"), "restart guard of 1h0m0s")
}

func TestTheFailoverGuardCoversAMovingSlot(t *testing.T) {
	t.Parallel()
	c := redistest.StartCluster(t, 2, 2, clusterArgs...)
	c.Replicate(c.Nodes[2], c.Nodes[0])
	c.Replicate(c.Nodes[3], c.Nodes[1])
	l := (&deployment{topology: "Cluster", masters: c.Nodes[:1]}).pastTheGuard(t, guardedConfig())
	h := mustLock(t, l, "leader")
	move := c.StartMove(marker, c.Nodes[0], c.Nodes[1])
	requireGuarded(t, tryOnce(l, "k"), "moving the slot")
	require.Regexp(t, "risky: [^\\]]*moving the slot.*--cluster fix", check(t, guardedConfig(), c.Client(t)))
	move.MoveKeys(marker)
	requireGuarded(t, tryOnce(l, "k"), "moving the slot")
	move.Finish()
	requireGuarded(t, tryOnce(l, "k"), "locks resume in")
	require.NoError(t, whenAvailable(func() error { return h.Extend(background, 0) }))
	ageMarker(t, c.Nodes[1], 2*time.Hour)
	require.NoError(t, lockOnce(l, "k"))
}

func TestTheFailoverGuardAsksForAHashTagOnACluster(t *testing.T) {
	t.Parallel()
	c, cfg := redistest.StartCluster(t, 1, 0, clusterArgs...), guardedConfig()
	for _, cfg.KeyPrefix = range []string{"", "{}:", "{app", "app:"} {
		_, err := lockerOn(cfg, c.Client(t))
		require.ErrorIs(t, err, distlock.ErrInvalidArgument)
		require.ErrorContains(t, err, "as in {myapp}:")
	}
	require.ErrorContains(t, tryOnce(newLocker(t, cfg, c.Nodes[0].Client()), "k"), "as in {myapp}:")
}
