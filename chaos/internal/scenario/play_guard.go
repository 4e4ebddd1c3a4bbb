package scenario

import (
	"fmt"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/internal/phrase"
)

// guardedFailover promotes a replica that lacks a lease, which the other replicas have confirmed. The old master
// stays dead. A rival without the failover guard shows that the lease is lost, and one with it must wait.
func (s *stage) guardedFailover() {
	guard := s.setup.FailoverGuard * (s.ttl / s.setup.Config.TTL) // as stretched as the TTL
	s.cfg.RestartGuard, s.cfg.MinReplicas = 0, s.setup.MinReplicas
	s.startReplicated(1 + 2*s.cfg.MinReplicas)
	careless := s.enter("a rival without the guard", span{newMaster, newMaster + 1}, 0)
	s.cfg.FailoverGuard = guard
	holder, rival := s.enter("holder", span{oldMaster, oldMaster + 1}, 0), s.enter("rival", span{newMaster, newMaster + 1}, 0)
	_, err := holder.WaitForLock(s.ctx, "warm-up", guard+s.patience())
	s.must(err, "an acquisition without a fault")
	s.step("the guard of the first use is over")

	s.promote()
	h, control := holder.take("lock"), holder.take("control")
	s.kill(span{oldMaster, oldMaster + 1})
	died := time.Now()
	for i := newMaster + 1; i < len(s.cluster.Nodes); i++ {
		s.must(s.cluster.Follow(s.ctx, i, newMaster), "the replication")
	}
	s.step("the other replicas follow the new master")
	if _, err = rival.TryAcquire(s.ctx, "lock"); err != nil { // That has started the guard.
		careless.take("control")
		s.stillHeld(control)
		s.step("both hold %q now", "control")
		_, err = rival.Acquire(s.ctx, "lock", distlock.WithWait(guard+s.patience()))
	} else {
		s.stillHeld(h) // A grant after the lease would show nothing about the guard.
	}
	if err != nil {
		s.late("I9", s.patience(), "locks did not come back after the failover guard")
	}
	if h.IsHeld() {
		s.violated("I1", "two holders at once: the new master granted the lock in spite of the failover guard")
	}
	s.step("rival gets %q after the lease of holder, while the old master is dead", "lock")
	s.result.cost = fmt.Sprintf("with FailoverGuard %v, which stopped locks for %v", guard, phrase.Duration(time.Since(died)))
	s.pass("one holder %s; two without it", s.result.cost)
}

// withFailoverGuard returns the setup of the recipe, with a short lease because the play lasts for two guards.
func (setup *Setup) withFailoverGuard() *Setup {
	guarded := setup.withShortLease()
	guarded.MinReplicas, guarded.FailoverGuard = 1, guarded.Config.TTL
	return guarded
}

func (setup *Setup) withShortLease() *Setup {
	short := *setup
	short.Config.TTL = min(short.Config.TTL, time.Second)
	short.Config.NodeTimeout = min(short.Config.NodeTimeout, short.Config.TTL/2)
	return &short
}
