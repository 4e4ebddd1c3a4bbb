//go:build integration && long

package situations_test

import (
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

// This file follows the procedures of docs/operations.md for a master with replicas. The mistakes that the page warns of
// are tried too, which shows that the load would notice the harm.

// An operation is a master with two replicas and the failover guard, and the fleet that uses it.
type operation struct {
	*trialSite
	*fleet
	t *testing.T
}

var withReplicas = map[string]func(*operation){
	"replace a replica": func(o *operation) {
		o.removeReplica()
		o.worstFailover()
		o.addReplica()
	},
	"replace a master that is cut off": func(o *operation) {
		o.losingRecords(func() {
			missing := o.split()
			for _, server := range missing {
				server.Kill()
			}
			o.forget(missing...)
		})
		time.Sleep(fleetTTL)
		o.addReplica()
		o.requireProgress()
		o.addReplica()
	},
	"replace the side of a partition that has the new master": func(o *operation) {
		o.stopTheOtherSide()
		time.Sleep(fleetTTL)
		o.addReplica()
	},
	"add a replica": func(o *operation) {
		o.setMinReplicas(2, o.worstFailover)
		o.addReplica()
	},
	"add a replica, and fail over afterwards": func(o *operation) {
		o.setMinReplicas(2)
		o.addReplica()
		o.worstFailover()
	},
	"remove a replica": func(o *operation) {
		o.setMinReplicas(2)
		o.addReplica()
		o.removeReplica()
		o.setMinReplicas(1, o.worstFailover)
	},
	"a planned failover":  func(o *operation) { o.losingRecords(o.failOver) },
	"restart the servers": (*operation).restartOneByOne,
	"a backup": func(o *operation) {
		o.masters[0].StartBackup()
		o.requireProgress()
		o.worstFailover()
	},
	"raise the TTL": func(o *operation) {
		o.change(func(c *distlock.Config) { c.FailoverGuard *= 3 })
		o.change(func(c *distlock.Config) { c.TTL *= 3 }, o.worstFailover)
	},
	"raise the TTL, with a failover in the first step": func(o *operation) {
		o.change(func(c *distlock.Config) { c.FailoverGuard *= 3 }, o.worstFailover)
		o.change(func(c *distlock.Config) { c.TTL *= 3 })
	},
	"lower the TTL": func(o *operation) {
		o.change(func(c *distlock.Config) { c.TTL /= 2 })
		time.Sleep(fleetTTL)
		o.change(func(c *distlock.Config) { c.FailoverGuard /= 2 }, o.worstFailover)
	},
	"lower the TTL, with a failover in the first step": func(o *operation) {
		o.change(func(c *distlock.Config) { c.TTL /= 2 }, o.worstFailover)
		time.Sleep(fleetTTL)
		o.change(func(c *distlock.Config) { c.FailoverGuard /= 2 })
	},
	"turn the guard off": func(o *operation) {
		o.turnOnPersistence()
		o.setMinReplicas(2)
		time.Sleep(fleetTTL)
		o.change(func(c *distlock.Config) { c.FailoverGuard = 0 }, o.worstFailover)
		o.deleteMarker(2)
	},
	"turn the guard on": func(o *operation) {
		o.removeReplica()
		o.dropTheGuard()

		o.cfg.FailoverGuard = fleetTTL
		o.startTheGuard()
		o.rollOut(o.release(), o.worstFailover)
		o.addReplica()
	},
	"add and remove a replica without the guard": func(o *operation) {
		o.removeReplica()
		o.dropTheGuard()

		o.change(func(c *distlock.Config) { c.MinReplicas = 2 }, o.worstFailover)
		o.addReplica()
		o.requireProgress()
		o.removeReplica()
		o.change(func(c *distlock.Config) { c.MinReplicas = 1 })
	},
}

func TestTheRunbookChangesAMasterWithReplicasSafely(t *testing.T) {
	t.Parallel()
	for _, topology := range []string{"Sentinel", "Cluster"} {
		for name, procedure := range withReplicas {
			if topology == "Cluster" && (strings.Contains(name, "cut off") || strings.Contains(name, "partition")) {
				continue // No command cuts the bus of a Cluster.
			}
			t.Run(topology+"/"+name, func(t *testing.T) {
				t.Parallel()
				o := startOperation(t, topology)
				procedure(o)
				o.finish()
				o.requireNoHarm()
			})
		}
	}
}

func TestTheMistakesThatTheRunbookWarnsOfGiveTwoOwners(t *testing.T) {
	t.Parallel()
	for name, mistake := range map[string]func(*operation){
		"a replica before MinReplicas": func(o *operation) {
			o.addReplica()
			o.await("a warning", func() bool { return len(o.warnings.all()) > 0 })
			o.split()
		},
		"a replica while the old master runs": func(o *operation) {
			o.split()
			o.replicas = nil // They are missing.
			o.addReplica()
		},
		"a replica without the wait for the TTL": func(o *operation) {
			o.change(func(c *distlock.Config) { c.TTL, c.FailoverGuard = 4*fleetTTL, 4*fleetTTL }) // It outlasts a slow start.
			o.stopTheOtherSide()
			o.addReplica()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := startOperation(t, "Sentinel")
			mistake(o)
			o.await("a second owner", func() bool { return o.secondOwners.Load() > 0 })
		})
	}
}

func startOperation(t *testing.T, topology string) *operation {
	o := &operation{t: t, trialSite: startTrialSite(t, layout{topology: topology, masters: 1, replicas: 2})}
	o.cfg = distlock.Config{KeyPrefix: trialPrefix, TTL: fleetTTL, MinReplicas: 1, FailoverGuard: fleetTTL}
	o.startTheGuard()
	o.fleet = startFleet(t, o.release())
	return o
}

func (o *operation) release() release { return release{o.cfg, o.connect} }

// change rolls out a change of the Config.
func (o *operation) change(edit func(*distlock.Config), midway ...func()) {
	edit(&o.cfg)
	o.rollOut(o.release(), midway...)
}

// startTheGuard runs Check with the Config of the next release, until its guard is over.
func (o *operation) startTheGuard() {
	client := o.connect()[0]
	for began := time.Now(); strings.Contains(findingsOf(o.t, o.cfg, client), "locks resume"); time.Sleep(time.Second) {
		require.Less(o.t, time.Since(began), failoverTimeout, "the guard does not end")
	}
}

func (o *operation) setMinReplicas(n int, midway ...func()) {
	old := o.cfg.MinReplicas
	o.cfg.MinReplicas = n
	o.startTheGuard()
	o.rollOut(o.release(), midway...)
	o.deleteMarker(old)
}

// dropTheGuard leaves a deployment that is safe because its only replica confirms each write.
func (o *operation) dropTheGuard() {
	o.change(func(c *distlock.Config) { c.FailoverGuard = 0 })
	o.deleteMarker(1)
}

func (o *operation) deleteMarker(minReplicas int) {
	o.masters[0].Do("DEL", fmt.Sprint(trialPrefix, "distlock:guard:", minReplicas))
}

func (o *operation) addReplica() {
	master := o.masters[0]
	if o.topology != "Cluster" {
		o.replicas = append(o.replicas, redistest.Start(o.t, "--repl-diskless-sync-delay", "0"))
		o.replicas[len(o.replicas)-1].Follow(master)
		o.awaitReplicas()
		return
	}
	c := &redistest.Cluster{Nodes: o.servers}
	replica := c.Add(trialClusterArgs...)
	replica.Configure("cluster-replica-no-failover", "yes")
	c.Replicate(replica, master)
	o.servers, o.replicas = c.Nodes, append(o.replicas, replica)
	o.awaitReplicas()
}

func (o *operation) removeReplica() {
	last := o.replicas[len(o.replicas)-1]
	var id any
	if o.topology == "Cluster" {
		id = last.Do("CLUSTER", "MYID")
	}
	last.Kill()
	o.forget(last)
	for _, server := range o.servers {
		if id != nil {
			server.Do("CLUSTER", "FORGET", id)
		}
	}
}

// forget removes stopped servers from the site, and from the memory of its Sentinels.
func (o *operation) forget(stopped ...*redistest.Server) {
	isStopped := func(s *redistest.Server) bool { return slices.Contains(stopped, s) }
	o.servers, o.replicas = slices.DeleteFunc(o.servers, isStopped), slices.DeleteFunc(o.replicas, isStopped)
	for _, sentinel := range o.sentinels {
		sentinel.Do("SENTINEL", "RESET", redistest.MasterName)
		o.await("the Sentinel knows the others", func() bool {
			return sentinel.Reports("sentinel", fmt.Sprintf("slaves=%d,sentinels=%d", len(o.replicas), len(o.sentinels)))
		})
	}
}

func (o *operation) turnOnPersistence() {
	for _, server := range slices.Concat(o.masters, o.replicas) {
		server.Configure("appendonly", "yes")
		server.Configure("appendfsync", "always")
		server.Await(func() bool {
			return server.Reports("persistence", "aof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0")
		})
	}
}

// restartOneByOne restarts the replicas, fails over, and restarts the old master. Each comes back empty.
func (o *operation) restartOneByOne() {
	restart := func(replica *redistest.Server) {
		if replica.Kill(); o.topology == "Cluster" {
			replica.Restart()
		} else {
			replica.RestartAsReplica(o.masters[0])
		}
		o.awaitReplicas()
	}
	for _, replica := range o.replicas {
		restart(replica)
	}
	o.losingRecords(o.failOver)
	restart(o.replicas[0])
}

// worstFailover promotes a replica that lacks the latest leases, if the others are enough to confirm them. Behind
// Sentinel, the old master also goes on serving a process for longer than the guard.
func (o *operation) worstFailover() {
	failOver := func() {
		if o.topology == "Cluster" {
			restore := o.lagBehind()
			o.promote(false)
			restore()
		} else {
			staying := o.split()
			time.Sleep(o.cfg.FailoverGuard + 2*time.Second)
			for _, server := range staying {
				server.Do("ACL", "SETUSER", "default", "+@all")
			}
		}
		o.rejoin()
	}
	if allConfirm := o.cfg.FailoverGuard == 0 || len(o.replicas) == 1; allConfirm {
		failOver() // It may lose no completion record.
	} else {
		o.losingRecords(failOver)
	}
}

// stopTheOtherSide has both replicas leave in a partition, with a process that gets locks from them, and then stops them.
// The fleet stays with the former master, whose guard is long over.
func (o *operation) stopTheOtherSide() {
	o.topology = "plain"
	o.rollOut(o.release())
	for _, sentinel := range o.sentinels {
		sentinel.Kill()
	}
	o.losingRecords(func() {
		heir, follower := o.replicas[0], o.replicas[1]
		heir.Do("REPLICAOF", "NO", "ONE")
		follower.Follow(heir)
		o.strandAProcessOn(heir)
		o.requireProgress()
		heir.Kill()
		follower.Kill()
	})
	o.sentinels, o.replicas = nil, nil
}

// strandAProcessOn starts a busy process that reaches only the given server.
func (o *operation) strandAProcessOn(server *redistest.Server) {
	stranded := o.start(release{o.cfg, func() []redis.UniversalClient { return []redis.UniversalClient{server.Client()} }})
	o.keepBusy(func() *distlock.Locker { return stranded })
}

// lagBehind keeps new writes from the replica that will be promoted.
func (o *operation) lagBehind() (restore func()) {
	o.awaitReplicas()
	restore = o.replicas[0].CutReplication(o.masters[0])
	time.Sleep(2 * time.Second)
	return restore
}

// split fails over as in a partition. The old master keeps one process and its last replica, unless that is the only
// one. split returns those servers, which refuse to follow the new master.
func (o *operation) split() (staying []*redistest.Server) {
	old := o.masters[0]
	staying = []*redistest.Server{old}
	if len(o.replicas) > 1 {
		staying = append(staying, o.replicas[len(o.replicas)-1])
	}
	for _, server := range staying {
		server.Do("ACL", "SETUSER", "default", "-slaveof", "-replicaof")
	}
	o.preferFirstReplica()
	o.sentinels[0].Do("SENTINEL", "SET", redistest.MasterName, "parallel-syncs", 9) // Those that refuse must not delay the others.
	o.strandAProcessOn(old)
	restore := o.lagBehind()
	o.promote(false)
	restore()
	return staying
}
