//go:build integration && long

package situations_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

const failoverGuard = 9 * time.Second

// A guardTrial has two loads on one site with two replicas and no persistence. The control has neither the guard
// nor the recovery.
type guardTrial struct {
	*trialSite
	guarded, control *load
}

var guardEvents = []struct {
	name        string
	happen      func(*guardTrial)
	losesLeases bool // in each run, so the control must show two owners
	keepsLeader bool // the new master has its key
}{
	{"the master dies and a lagging replica is promoted", (*guardTrial).masterDies, true, true},
	{"the master is cut off", (*guardTrial).masterIsCutOff, true, true},
	{"the master is paused", (*guardTrial).masterIsPaused, true, true},
	{"a planned failover", func(g *guardTrial) { g.promote(false) }, false, true},
	{"an empty restart", func(g *guardTrial) { g.restart(g.masters...) }, true, false},
	{"an empty restart and a failover", func(g *guardTrial) { g.restart(g.masters...); g.promote(false) }, true, false},
	{"a flush", func(g *guardTrial) { g.masters[0].Do("FLUSHALL") }, true, false},
	{"a replica dies", (*guardTrial).replicaDies, false, true},
}

func TestTheFailoverGuardKeepsOneOwner(t *testing.T) {
	for range 5 {
		for _, topology := range []string{"Sentinel", "Cluster"} {
			for _, event := range guardEvents {
				t.Run(topology+"/"+event.name, func(t *testing.T) {
					t.Parallel()
					g := startGuardTrial(t, topology)
					leader := mustLock(t, g.guarded.first, "leader", distlock.WithAutoExtend())
					defer func() { _ = leader.Release(background) }()
					g.awaitReplicas()
					leaseEnds := leader.ValidUntil()

					began := time.Now()
					hasReplica := g.untilAReplica(event.happen)
					g.masters[0].AwaitReplica()
					outlasts := event.keepsLeader && time.Until(leaseEnds) > 3*time.Second
					_, err := g.guarded.second.WaitForLock(background, "afterwards", failoverTimeout)
					require.NoError(t, err)
					t.Logf("a lock %.2f s after the event, %.2f s after a replica", time.Since(began).Seconds(), time.Since(hasReplica).Seconds())
					time.Sleep(2 * time.Second) // for the other waiters

					t.Logf("still the leader: %t; %d grants; second owners without the guard: %d",
						leader.IsHeld(), g.guarded.grants.Load(), g.control.overlaps.Load())
					require.Zero(t, g.guarded.overlaps.Load(), "second owners")
					require.Zero(t, g.guarded.smallerTokens.Load(), "smaller fencing tokens")
					require.True(t, g.control.overlaps.Load() > 0 || !event.losesLeases, "the control shows no second owner")
					require.True(t, leader.IsHeld() || !outlasts, "the leader: %v", leader.Err())
				})
			}
		}
	}
}

func startGuardTrial(t *testing.T, topology string) *guardTrial {
	g := &guardTrial{trialSite: startTrialSite(t, layout{topology: topology, masters: 1, replicas: 2})}
	g.preferFirstReplica()
	g.guarded, g.control = g.startLoad("guarded:", failoverGuard), g.startLoad("control:", 0)
	return g
}

// untilAReplica makes the event, and returns when the master was first seen with a replica afterwards. The Sentinels
// report a new master only some time later, so it watches the heir meanwhile.
func (g *guardTrial) untilAReplica(happen func(*guardTrial)) time.Time {
	hasReplica := func(server *redis.Client) bool {
		info := server.Info(g.t.Context(), "replication").Val()
		return strings.Contains(info, "role:master") && !strings.Contains(info, "connected_slaves:0")
	}
	old, heir, promoted := g.masters[0], g.replicas[0].Client(), make(chan time.Time, 1)
	go func() {
		for g.t.Context().Err() == nil && !hasReplica(heir) {
			time.Sleep(50 * time.Millisecond)
		}
		promoted <- time.Now()
	}()
	happen(g)
	master := g.masters[0].Client()
	if g.await("a replica", func() bool { return hasReplica(master) }); g.masters[0] != old {
		return <-promoted
	}
	return time.Now()
}

// lag keeps new leases from the replica that will be promoted.
func (g *guardTrial) lag() {
	g.replicas[0].CutReplication(g.masters[0])
	g.masters[0].AwaitReplica()
	for _, l := range []*load{g.guarded, g.control} {
		g.await("a lease", func() bool { return l.holdNewKey(l.first) })
	}
}

func (g *guardTrial) masterDies() {
	g.lag()
	g.promote(true)
}

func (g *guardTrial) masterIsPaused() {
	old := g.masters[0]
	defer old.Thaw()
	g.lag()
	g.promoteAfter(old.Freeze)
}

// masterIsCutOff leaves the master with some clients, and at first with one replica. It refuses the commands of the
// Sentinels. No command cuts the bus of a Cluster, so there the master learns of its successor at once.
func (g *guardTrial) masterIsCutOff() {
	old := g.masters[0]
	for _, l := range []*load{g.guarded, g.control} {
		stays := newLocker(g.t, l.cfg, old.Client())
		l.every(time.Second/2, func() { l.holdNewKey(stays) })
	}
	if g.lag(); g.topology == "Cluster" {
		g.promote(false)
	} else {
		g.promoteAfter(func() { old.Do("ACL", "SETUSER", "default", "-ping", "-slaveof", "-replicaof") })
	}
}

func (g *guardTrial) replicaDies() {
	g.replicas[0].Kill()
	time.Sleep(4 * time.Second)
	require.Zero(g.t, g.guarded.failures.Load(), "calls that have failed")
}

// A load is two processes. They take turns on one key. The first one also holds new keys for a whole lease, without
// a renewal that would show it a loss, and the second one waits for each.
type load struct {
	cfg           distlock.Config
	first, second *distlock.Locker
	ctx           context.Context
	running       sync.WaitGroup
	latest        sync.Map // the newest *distlock.Handle of each key

	keys, grants, failures, overlaps, smallerTokens atomic.Int64
}

func (g *guardTrial) startLoad(prefix string, guard time.Duration) *load {
	l := &load{ctx: g.t.Context()}
	l.cfg = distlock.Config{KeyPrefix: trialPrefix + prefix, TTL: failoverGuard, MinReplicas: 1, FailoverGuard: guard, NoRecovery: guard == 0}
	l.first, l.second = newLocker(g.t, l.cfg, g.connect()...), newLocker(g.t, l.cfg, g.connect()...)
	g.t.Cleanup(l.running.Wait)
	for _, process := range []*distlock.Locker{l.first, l.second} {
		require.NoError(g.t, mustLock(g.t, process, "warm-up").Release(background))
		l.every(50*time.Millisecond, func() {
			if h := l.take(process, "turns", time.Hour); h != nil {
				time.Sleep(50 * time.Millisecond)
				_ = h.Release(l.ctx) // If it fails, the key expires.
			}
		})
	}
	g.await("a lease", func() bool { return l.holdNewKey(l.first) })
	l.every(time.Second/2, func() { l.holdNewKey(l.first) })
	return l
}

func (l *load) every(pause time.Duration, do func()) {
	l.running.Go(func() {
		for ; l.ctx.Err() == nil; time.Sleep(pause) {
			do()
		}
	})
}

func (l *load) holdNewKey(process *distlock.Locker) bool {
	key := fmt.Sprint("key-", l.keys.Add(1))
	if l.take(process, key, 0) == nil {
		return false
	}
	l.running.Go(func() { l.take(l.second, key, time.Hour) })
	return true
}

// take returns a lease or nil, and compares it with the previous one of its key.
func (l *load) take(process *distlock.Locker, key string, wait time.Duration) *distlock.Handle {
	h, err := process.Acquire(l.ctx, key, distlock.WithWait(wait))
	if err != nil {
		l.failures.Add(1)
		return nil
	}
	l.grants.Add(1)
	if previous, has := l.latest.Swap(key, h); has {
		if previous.(*distlock.Handle).IsHeld() {
			l.overlaps.Add(1)
		}
		if h.FencingToken() <= previous.(*distlock.Handle).FencingToken() {
			l.smallerTokens.Add(1)
		}
	}
	return h
}
