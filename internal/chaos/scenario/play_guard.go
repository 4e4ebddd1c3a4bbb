package scenario

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/chaos/phrase"
)

// guardedFailover promotes a replica that lacks a lease, which the other replicas have confirmed. The old master
// stays dead. A rival without the failover guard shows that the lease is lost, and one with it must wait.
//
// There are twice as many replicas as confirm. No lock may be granted early: on the first use, to a
// reader, to a process with a shorter guard, or because the new master was asked while it had no
// replica. The promotion takes no time here, so a real failover stops locks for longer than the
// report says.
func (s *stage) guardedFailover() {
	guard := s.setup.FailoverGuard * (s.ttl / s.setup.Config.TTL) // as stretched as the TTL
	s.cfg.RestartGuard, s.cfg.MinReplicas = 0, s.setup.MinReplicas
	s.startReplicated(1 + 2*s.cfg.MinReplicas)
	s.cfg.NoRecovery = true // The guard replaces it for the others, and its pause would outlast the lease.
	careless := s.enter("a rival without FailoverGuard", onlyNewMaster, 0)
	s.cfg.FailoverGuard, s.cfg.NoRecovery = guard, s.setup.Config.NoRecovery
	holder, rival := s.enter("holder", onlyOldMaster, 0), s.enter("rival", onlyNewMaster, 0)
	holder.meetsGuardOfFirstUse(guard)
	if _, err := holder.TryAcquire(s.ctx, "long", distlock.WithTTL(2*guard)); err == nil {
		s.violated(invariant.OneHolder, "a lease was granted that can outlast the failover guard")
	}

	s.followAll(oldMaster) // so that the new master has the marker of the old one
	s.promote()
	// This attempt must not start the guard: the old master still confirms leases.
	if _, err := rival.TryAcquire(s.ctx, "early"); err == nil {
		s.violated(invariant.OneHolder, "the new master granted a lock while it had no replica")
	}
	s.sleep(s.ttl/4 + tolerance(guard)) // so that such a guard would end too early
	h, control := holder.take("lock"), holder.take("control")
	s.kill(onlyOldMaster)
	died := time.Now()
	for i := newMaster + 1; i < len(s.cluster.Nodes); i++ {
		s.must(s.cluster.Follow(s.ctx, i, newMaster), "the replication")
	}
	s.step("the other replicas follow the new master")
	careless.take("control")
	s.stillHeld(control)
	s.step("both hold %q now", "control")
	if !s.awaitEndOfGuard(died, guard, claim{rival, "read", []distlock.Option{distlock.WithShared()}}, claim{rival, "lock", nil}) {
		s.late(invariant.Recovery, s.patience(), "locks did not come back after the failover guard")
	}
	if h.IsHeld() && elapsedSince(died) < s.ttl {
		s.violated(invariant.OneHolder, "two holders at once: the new master granted the lock in spite of the failover guard")
	}
	s.step("rival gets %q after the lease of holder, while the old master is dead", "lock")
	s.result.cost = fmt.Sprintf("with FailoverGuard %v, which stopped locks for %v", guard, phrase.Duration(time.Since(died)))
	s.pass("one holder %s; two without it", s.result.cost)
}

// meetsGuardOfFirstUse waits for a master that has no marker, as after a flush. A process with a shorter guard
// asks first, and must then wait for the longer one too.
func (a *actor) meetsGuardOfFirstUse(guard time.Duration) {
	s, cfg := a.s, a.s.cfg
	s.cfg.FailoverGuard, s.cfg.TTL, s.cfg.NodeTimeout = guard/2, cfg.TTL/3, cfg.NodeTimeout/3
	hasty := claim{s.enter("a process with a shorter guard", a.reaches, 0), "hasty", nil}
	s.cfg = cfg

	began, claims := time.Now(), []claim{{a, "warm-up", nil}}
	mustWait := func(c claim, ownGuard time.Duration) error {
		err := c.try()
		if err == nil && elapsedSince(began) < ownGuard-tolerance(ownGuard) {
			s.violated(invariant.OneHolder, "a master without the marker of the failover guard has granted a lock at once")
		}
		return err
	}
	_ = mustWait(hasty, guard/2)
	err := mustWait(claims[0], guard)
	var refusal *distlock.AcquisitionError
	hasAsked := errors.As(err, &refusal) && slices.ContainsFunc(refusal.Votes, hasAbstained)
	if hasAsked && elapsedSince(began) < guard/2 {
		claims = slices.Insert(claims, 0, hasty)
	}
	if !s.awaitEndOfGuard(began, guard, claims...) {
		s.miss("the failover guard did not end after its first use")
	}
	s.step("the failover guard of the first use is over")
}

func hasAbstained(v distlock.Vote) bool { return v.Outcome == distlock.Abstained }

// A claim is an attempt that can be repeated.
type claim struct {
	by   *actor
	key  string
	opts []distlock.Option
}

func (c claim) try() error {
	_, err := c.by.TryAcquire(c.by.s.ctx, c.key, c.opts...)
	return err
}

// awaitEndOfGuard repeats the claims until the last one succeeds, and reports whether it did in time. The guard
// has begun no earlier than began, so no delay can make a grant look early.
func (s *stage) awaitEndOfGuard(began time.Time, guard time.Duration, claims ...claim) bool {
	earliest := guard - tolerance(guard)
	ask := func() (granted bool) {
		for _, c := range claims {
			granted = c.try() == nil
			if granted && elapsedSince(began) < earliest {
				s.violated(invariant.OneHolder,
					"%s got %q during the failover guard, while a lost lease may still be held", c.by.name, c.key)
			}
		}
		return granted
	}
	// The pauses of a wait grow with the TTL, so the patience gets a wait of its own.
	return s.await(guard, ask) || s.await(s.patience(), ask)
}

// tolerance allows for the rate of the server's clock.
func tolerance(guard time.Duration) time.Duration { return guard / 50 }

// elapsedSince also counts a suspend or a forward step of the wall clock, on which a server's guard runs.
func elapsedSince(t time.Time) time.Duration { return max(time.Since(t), time.Since(t.Round(0))) }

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
