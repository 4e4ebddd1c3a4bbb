//go:build integration

package situations_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// This file has the deployments on which remedies are tried, and the events that happen to them.

// trialPrefix keeps the keys of a Cluster on its first master, the only one with replicas.
const trialPrefix = "{app}:"

var trialClusterArgs = slices.Concat(clusterArgs,
	[]string{"--cluster-node-timeout", "1000", "--cluster-replica-validity-factor", "0", "--cluster-migration-barrier", "9"})

// A layout is the shape of a deployment, and the way in which its clients reach it.
type layout struct {
	name              string
	topology          string // of the clients; "plain" follows a failover as a host name does
	masters, replicas int    // only a lone master has replicas
}

// A trialSite is a running deployment. It fails over only in an event, however busy the machine is.
type trialSite struct {
	deployment
	t       *testing.T
	servers []*redistest.Server // all but the Sentinels
	cfg     distlock.Config

	downAfter time.Duration     // of the Sentinels, in an event; 0 means 3 s
	announced map[string]string // the relays by which the Sentinels know servers, by the address of each server

	// What the first process was told that it has.
	keys   int
	leases []*distlock.Handle
	jobs   []string
}

func startTrialSite(t *testing.T, l layout, args ...string) *trialSite {
	s := &trialSite{t: t, cfg: distlock.Config{KeyPrefix: trialPrefix, TTL: time.Hour, NodeTimeout: time.Second}}
	s.topology = l.topology
	if l.topology == "Cluster" {
		c := redistest.StartCluster(t, 3, l.replicas, slices.Concat(args, trialClusterArgs)...)
		for _, replica := range c.Nodes[3:] {
			c.Replicate(replica, c.Nodes[0])
		}
		for _, node := range c.Nodes {
			node.Configure("cluster-replica-no-failover", "yes")
		}
		s.servers, s.masters, s.replicas = c.Nodes, []*redistest.Server{c.Nodes[0]}, slices.Clone(c.Nodes[3:])
		s.awaitReplicas()
		return s
	}
	s.servers = redistest.StartN(t, l.masters+l.replicas, slices.Concat(args, []string{"--repl-diskless-sync-delay", "0"})...)
	s.masters, s.replicas = slices.Clone(s.servers[:l.masters]), slices.Clone(s.servers[l.masters:])
	if l.replicas > 0 {
		s.rejoin()
		s.sentinels = redistest.StartSentinels(t, 3, s.masters[0], never)
		s.sentinels[0].Do("SENTINEL", "SET", redistest.MasterName, "failover-timeout", 10000)
		s.awaitSentinels(fmt.Sprint("slaves=", l.replicas))
	}
	return s
}

func (s *trialSite) await(what string, condition func() bool) {
	s.t.Helper()
	require.Eventually(s.t, condition, failoverTimeout, 50*time.Millisecond, what)
}

func (s *trialSite) awaitSentinels(report string) {
	for _, sentinel := range s.sentinels {
		s.await("the Sentinels report "+report, func() bool { return sentinel.Reports("sentinel", report) })
	}
}

// awaitReplicas waits until each replica has the master's data, whatever the master has lost.
func (s *trialSite) awaitReplicas() {
	if len(s.replicas) > 0 {
		s.masters[0].AwaitReplicas(len(s.replicas))
	}
}

// rejoin makes the replicas follow the master. The Sentinels would wait for some seconds first.
func (s *trialSite) rejoin() {
	if s.topology != "Cluster" {
		for _, replica := range s.replicas {
			replica.Follow(s.masters[0])
		}
	}
	s.awaitReplicas()
}

// connect returns new clients, with the timeouts that Check advises behind Sentinel.
func (s *trialSite) connect() []redis.UniversalClient {
	return s.clients(s.t, clientOptions{ReadTimeout: time.Second, DialTimeout: 5 * time.Second})
}

// process returns a Locker that knows nothing of earlier ones. The first process restores no key, like a holder that is
// cut off during the pause, because the remedies are for what the recovery leaves.
func (s *trialSite) process(owner string, clients ...redis.UniversalClient) *distlock.Locker {
	cfg := s.cfg
	cfg.Owner, cfg.NoRecovery = owner, owner == "first"
	return newLocker(s.t, cfg, clients...)
}

// write tries to run a new job and to take a new lock, and records each that succeeds. The lease
// is not renewed, so its holder cannot notice a loss.
func (s *trialSite) write(l *distlock.Locker) (both bool) {
	s.keys++
	job := fmt.Sprint("job-", s.keys)
	ran, err := l.Once(s.t.Context(), job, time.Hour, succeed, distlock.WithWait(s.cfg.NodeTimeout))
	if ran = ran && err == nil; ran {
		s.jobs = append(s.jobs, job)
	}
	h, err := l.TryAcquire(s.t.Context(), fmt.Sprint("lock-", s.keys))
	if err == nil {
		s.leases = append(s.leases, h)
	}
	return ran && err == nil
}

// hold writes until a job and a lock have succeeded.
func (s *trialSite) hold(l *distlock.Locker) {
	s.await("a success and a lease", func() bool { return s.write(l) })
}

// writeWithoutOneReplica writes to a master that has lost a replica. If too few are left, one attempt
// is enough: whatever it is granted is audited like the rest.
func (s *trialSite) writeWithoutOneReplica(l *distlock.Locker) {
	if s.cfg.MinReplicas < len(s.replicas) {
		s.hold(l)
	} else {
		s.write(l)
	}
}

// restart kills the servers together, and starts them again at once.
func (s *trialSite) restart(servers ...*redistest.Server) {
	for _, server := range servers {
		server.Kill()
	}
	for _, server := range servers {
		server.Restart()
	}
	s.awaitReplicas()
}

// promote has the Sentinels or the Cluster promote the first replica: on an operator's command, or
// because the master crashes.
func (s *trialSite) promote(crash bool) {
	if crash {
		s.promoteAfter(s.masters[0].Kill)
	} else {
		s.promoteAfter(nil)
	}
}

// preferFirstReplica keeps the Sentinels from preferring a replica that has more.
func (s *trialSite) preferFirstReplica() {
	if s.topology == "Cluster" {
		return
	}
	for i, other := range s.replicas[1:] {
		other.Do("CONFIG", "SET", "replica-priority", 0)
		s.await("the Sentinel knows the priority", func() bool {
			replicas := s.sentinels[0].Do("SENTINEL", "REPLICAS", redistest.MasterName)
			return strings.Count(fmt.Sprint(replicas), "slave-priority:0") > i
		})
	}
}

// promoteAfter is promote for any fault of the master. Without one, an operator gives the command.
func (s *trialSite) promoteAfter(fault func()) {
	old, heir := s.masters[0], s.replicas[0]
	if s.preferFirstReplica(); fault != nil {
		fault()
		defer s.allowFailover()()
	}
	var accepted time.Time // a failover may be refused or time out
	s.await("the promotion", func() bool {
		if heir.Reports("replication", "role:master") {
			return true
		}
		if fault == nil && time.Since(accepted) > 5*time.Second && s.requestFailover() == nil {
			accepted = time.Now()
		}
		return false
	})
	s.masters[0], s.replicas[0] = heir, old
	s.awaitSentinels("address=" + cmp.Or(s.announced[heir.Addr()], heir.Addr()))
}

func (s *trialSite) requestFailover() error {
	if s.topology == "Cluster" {
		return s.replicas[0].Try("CLUSTER", "FAILOVER", "FORCE") // without FORCE, the replica would catch up first
	}
	return s.sentinels[0].Try("SENTINEL", "FAILOVER", redistest.MasterName)
}

// allowFailover turns automatic failover on. Only one Sentinel stands for election, so no vote is split.
func (s *trialSite) allowFailover() (forbid func()) {
	if heir := s.replicas[0]; s.topology == "Cluster" {
		heir.Do("CONFIG", "SET", "cluster-replica-no-failover", "no")
		return func() { heir.Do("CONFIG", "SET", "cluster-replica-no-failover", "yes") }
	}
	downAfter := func(d time.Duration) {
		s.sentinels[0].Do("SENTINEL", "SET", redistest.MasterName, "quorum", 1, "down-after-milliseconds", d.Milliseconds())
	}
	downAfter(cmp.Or(s.downAfter, 3*time.Second))
	return func() { downAfter(never) }
}

// failOver exchanges the master for a replica that has all its data.
func (s *trialSite) failOver() {
	s.awaitReplicas()
	s.promote(false)
	s.rejoin()
}

// The events follow. Each begins with a process that takes a lock and runs a job.

func (s *trialSite) begin() *distlock.Locker {
	l := s.process("first", s.connect()...)
	s.hold(l)
	s.awaitReplicas()
	return l
}

func (s *trialSite) allMastersRestart() {
	s.begin()
	s.restart(s.masters...)
}

func (s *trialSite) aNodeOfABareMajorityRestarts() {
	clients := s.connect()
	clients[2] = redistest.NewClient(s.t, redistest.ClosedAddr(s.t))
	s.hold(s.process("first", clients...))
	s.restart(s.masters[1])
}

func (s *trialSite) restartThenFailover() {
	s.allMastersRestart()
	s.failOver()
}

func (s *trialSite) failoverThenRestart() {
	s.begin()
	s.failOver()
	s.restart(s.masters...)
}

func (s *trialSite) aLaggingReplicaIsPromoted(crash bool) {
	l, old := s.begin(), s.masters[0]
	restore := s.replicas[0].CutReplication(old)
	s.writeWithoutOneReplica(l)
	s.promote(crash)
	restore()
	if crash && s.topology == "Cluster" {
		old.Restart()
	} else if crash {
		old.RestartAsReplica(s.masters[0])
	}
	s.rejoin()
}

func (s *trialSite) crashWithLag() { s.aLaggingReplicaIsPromoted(true) }

func (s *trialSite) plannedFailoverWithLag() { s.aLaggingReplicaIsPromoted(false) }

// The old master answers for about a second after a planned failover. Here it refuses the Sentinels'
// command, so that the writes fall into that time on any machine.
func (s *trialSite) theOldMasterStillAnswers() {
	s.begin()
	old := s.masters[0]
	l := s.process("first", old.Client())
	staying := []*redistest.Server{old}
	if s.cfg.FailoverGuard > 0 { // The other replica confirms the writes of the old master.
		staying = append(staying, s.replicas[1])
	}
	for _, server := range staying {
		server.Do("ACL", "SETUSER", "default", "-slaveof", "-replicaof")
	}
	s.promote(false)
	s.writeWithoutOneReplica(l)
	for _, server := range staying {
		server.Do("ACL", "SETUSER", "default", "+@all")
	}
	s.rejoin()
}

// fillMemory writes until each master refuses, which it does only when it has nothing left to evict.
// It then makes room again, so that no lock is refused for lack of memory.
func (s *trialSite) fillMemory() {
	for _, master := range s.masters {
		client, ballast := master.Client(), []string{}
		s.await("the memory is full", func() bool {
			ballast = append(ballast, fmt.Sprint(trialPrefix, "ballast-", len(ballast)))
			return redis.IsOOMError(client.SetRange(background, ballast[len(ballast)-1], 1<<20, "x").Err())
		})
		s.await("there is room again", func() bool { return client.Del(background, ballast...).Err() == nil })
	}
}

func (s *trialSite) theMemoryFills() {
	s.begin()
	s.fillMemory()
}

func (s *trialSite) failoverThenTheMemoryFills() {
	s.begin()
	s.failOver()
	s.fillMemory()
}
