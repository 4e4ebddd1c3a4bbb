package scenario

import (
	"errors"
	"fmt"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/advice/deployment"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/chaos/phrase"
	"github.com/lilith/distlock/internal/chaos/server"
)

// Scenarios in which nodes lose a lease that still runs.

// Why a scenario is not played on existing servers, and what to do.
const (
	neverRestarts = "a run never restarts your servers"
	withProcesses = "run it with your settings and --processes instead of --node"
)

// restartWithoutData restarts the pivot. The restart guard has two ways to notice that, so there are two
// rivals: one that knew the node before, and one that has only the node's uptime.
func restartWithoutData(s *stage) {
	switch {
	case s.n == 1:
		s.describe("the node restarts empty")
	case s.pivot().len() == 1:
		s.describe("one of the holder's nodes restarts empty")
	default:
		s.describe("two of the holder's nodes restart empty")
	}
	if s.setup.Existing && s.setup.FailoverGuard > 0 {
		s.skip(neverRestarts + "; to FailoverGuard, a restart is like a failover")
	} else if s.setup.Existing {
		s.conclude(report.NotRun, neverRestarts, withProcesses)
	}
	if server.HasRecovery(s.cfg) {
		s.restartWithRecovery()
	}
	rivals := []*actor{s.actor("rival"), s.newcomer("newcomer")}
	holder := s.actor("holder").reachOnly(s.low())
	s.awaitEndOfSecond()
	h := holder.takeEverywhere()
	restarted := s.restart(s.pivot())
	abstentions := make(map[*actor]int)
	for ; h.IsHeld(); s.sleep(s.ttl / 20) {
		for _, a := range rivals {
			second, err := a.TryAcquire(s.ctx, "lock")
			switch left := time.Until(h.ValidUntil()); {
			case !h.IsHeld():
			case err == nil && s.cfg.RestartGuard > 0:
				s.violated(invariant.OneHolder, "two holders at once: the restarted node voted in spite of the restart guard")
			case err == nil:
				s.fence(h, second)
				s.needsGuard(fmt.Sprintf("two holders at once, for %v", phrase.Duration(left)))
			case abstained(err, s.pivot().from):
				if abstentions[a]++; abstentions[a] == 1 {
					s.step("%s does not get %q: the restarted node abstains", a.name, "lock")
				}
			}
		}
		if s.cfg.RestartGuard > 0 {
			rivals[0].getsNoVote(restarted.Add(s.cfg.RestartGuard))
		}
	}
	if len(abstentions) < len(rivals) {
		s.miss("the lease ended before the rivals had asked the restarted node")
	}
	s.pass("one holder: with RestartGuard, the node did not vote during the lease")
}

// awaitEndOfSecond waits for the worst moment for a restart. The uptime counts whole seconds of the clock, so it is
// furthest ahead if the node starts just before one ends.
func (s *stage) awaitEndOfSecond() {
	s.sleep(time.Until(time.Now().Add(time.Second / 4).Truncate(time.Second).Add(time.Second * 3 / 4)))
}

// restart restarts the nodes without their data, and returns a time before any of them has started.
func (s *stage) restart(nodes span) time.Time {
	s.kill(nodes)
	restarted := time.Now()
	for i := range nodes.all {
		s.must(s.cluster.Restart(s.ctx, i, false), "the restart")
	}
	s.step("restart of %v without data", nodes)
	return restarted
}

// needsGuard ends a play in which a restart has given a lock two holders.
func (s *stage) needsGuard(harm string) {
	guarded := s.setup.withShortLease() // the play lasts for a lease
	guarded.Config.RestartGuard = guarded.Config.TTL
	s.result.remedied, s.result.setting = []*Setup{guarded}, "RestartGuard" // these nodes have no persistence
	s.conclude(report.NeedsSetting, harm, phrase.AgainstRestart(deployment.Server{InQuorum: s.n > 1}.Kind(), s.setup.UsersTTL))
}

// getsNoVote checks that the pivot stores no lease of any kind before its restart guard ends: neither a new
// one, nor one whose key an extension restores.
func (a *actor) getsNoVote(guardEnds time.Time) {
	s := a.s
	for key, kind := range map[string]distlock.Option{"writer": distlock.WithPermits(1), "reader": distlock.WithShared()} {
		h, err := a.TryAcquire(s.ctx, key, kind)
		if err != nil {
			continue // the other nodes may be too few
		}
		_ = h.Extend(s.ctx, 0) // only its effect on the pivot matters
		s.sleep(s.ttl / 100)
		if s.has(s.pivot().from, h) && time.Now().Before(guardEnds) {
			s.violated(invariant.OneHolder, "the restarted node stored the lease of a %s in spite of the restart guard", key)
		}
		_ = h.Release(s.ctx) // otherwise the key expires
	}
}

// abstained reports whether a node abstained in the attempt that failed with err.
func abstained(err error, node int) bool {
	failure, ok := errors.AsType[*distlock.AcquisitionError](err)
	return ok && node < len(failure.Votes) && failure.Votes[node].Outcome == distlock.Abstained
}

// clockJump sets the clock of the pivot forward. A node ends a lease by its own clock.
func clockJump(s *stage) {
	s.describe("%s", s.words("a node's clock jumps forward", "keys expire early on a node, as in a clock jump"))
	holder, rival := s.actor("holder"), s.actor("rival")
	h := holder.reachOnly(s.low()).takeEverywhere() // it needs the pivot for its majority
	s.jump(s.pivot(), s.ttl+time.Second)
	second := rival.take("lock")
	s.stillHeld(h)
	s.fence(h, second)
	s.needsFencing("two holders at once")
}

// keyDeleted lets a rival in while the holder does not know of its loss. [aimedFaults] checks what each call makes of it.
func keyDeleted(s *stage) {
	s.describe("the holder's key is deleted or evicted")
	holder, rival := s.actor("holder"), s.actor("rival")
	h := holder.takeEverywhere()
	s.delete("lock", s.everyNode())
	second := rival.take("lock", distlock.WithAutoExtend())
	s.stillHeld(h)
	s.fence(h, second)
	holder.findsLost(h, second)
	holder.renewalFindsLost("renewed")
	s.needsFencing("two holders until the next renewal")
}

// renewalFindsLost checks that a lease with automatic renewals does not outlast its deleted key by more than a TTL.
func (a *actor) renewalFindsLost(key string) {
	const timeoutsPerLease = 8 // The scenario must not wait for the renewal of a long lease.
	s := a.s
	ttl := min(s.ttl, timeoutsPerLease*s.cfg.NodeTimeout)
	h := a.take(key, distlock.WithTTL(ttl), distlock.WithAutoExtend())
	a.awaitKeys(h)
	s.delete(key, s.everyNode())
	if s.await(ttl+ttl/4, func() bool { return !h.IsHeld() }) {
		s.step("a renewal tells %s that it has lost %q", a.name, key)
		return
	}
	for i := range s.n {
		if s.has(i, h) {
			s.miss("a renewal re-created %q while it was being deleted", key)
		}
	}
	s.violated(invariant.SafeExtension, "renewals kept the lease on %q, whose key was deleted", key)
}

// extension checks that the keys outlast a lease that is extended by more and by less.
func extension(s *stage) {
	s.describe("a lease is extended by a long and by a short TTL")
	holder, grace := s.actor("holder"), s.ttl/8
	h := holder.take("lock", distlock.WithGrace(grace))
	s.sleep(s.ttl / 8)
	holder.extend(h, s.ttl)
	end := h.ValidUntil()
	if time.Until(end) > s.ttl-s.drift(s.ttl)-grace {
		s.violated(invariant.EndsBeforeKeys, "the lease leaves no allowance for drift and its grace period")
	}
	if holder.extend(h, s.ttl/2); h.ValidUntil().Before(end) {
		s.violated(invariant.SafeExtension, "a short extension shortened the lease")
	}
	s.checkKeys(invariant.EndsBeforeKeys, h, grace)
	s.pass("the keys outlasted the lease and its grace period")
}
