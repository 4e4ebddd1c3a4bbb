package scenario

import (
	"fmt"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/chaos/phrase"
	"github.com/lilith/distlock/internal/recovery"
)

// failoverWithRecovery is failover for actors that have the recovery and no MinReplicas. The address of one holder comes to
// lead to the new master, and that holder must keep its leases. Another stays with the old master, and overlaps with a rival.
//
// Both holders take their locks on the old master after the promotion. No lock may be granted
// during the pause, and the first holder must restore a lock, a shared lease, and a term that it
// has extended. The second must be told once it reaches the new master.
func (s *stage) failoverWithRecovery() {
	holder, absent := s.enter("holder", onlyOldMaster, 0), s.enter("absent holder", onlyOldMaster, 0)
	rivals := []*actor{s.enter("rival", onlyOldMaster, 0), s.enter("newcomer", onlyNewMaster, 0)}
	extended := holder.take("extended")
	rivals[0].take("warm-up") // It has known the old master.
	s.followAll(oldMaster)    // so that the new master has this key, with its first term
	s.promote()
	kept, shared, stranded := holder.take("kept"), holder.take("shared", distlock.WithShared()), absent.take("stranded")
	holder.extend(extended, 2*s.cfg.TTL)

	moved := time.Now() // The pause begins with the first request to the new master.
	holder.moveTo(newMaster)
	rivals[0].moveTo(newMaster)
	s.step("holder and rival now reach the new master; absent holder stays with the old one")
	grants := s.askUntil(moved.Add(recovery.PromotionPause+recovery.WatchInterval/2), rivals,
		wish{key: kept.Key()}, wish{key: shared.Key()}, wish{key: stranded.Key()},
		wish{wantedByReaders, []distlock.Option{distlock.WithShared()}})
	s.checkPause(moved, recovery.PromotionPause, grants)
	for _, h := range []*distlock.Handle{kept, shared, extended} {
		s.checkRestored(onlyNewMaster, h)
	}
	if left := s.left(newMaster, s.keyOf(extended), extended.Token()); time.Now().Add(left).Before(extended.ValidUntil()) {
		s.late(invariant.EndsBeforeKeys, recovery.WatchInterval, "the holder did not re-create %q with its extended TTL", extended.Key())
	}
	s.step("holder has re-created its keys with their TTLs, and no rival got them")

	second := grants[stranded.Key()]
	if second == nil {
		s.miss("no rival got the lock that the new master lacked")
	}
	s.stillHeld(stranded)
	s.step("a rival gets %q after the delay of new locks, so it has two holders", stranded.Key())
	s.fence(stranded, second.Handle)
	absent.moveTo(newMaster)
	if !s.await(recovery.PromotionPause+s.patience(), func() bool { return !stranded.IsHeld() }) {
		s.late(invariant.TimelySignal, s.patience(),
			"a holder that reached the new master after the delay of new locks was not told of its loss")
	}
	s.step("absent holder reaches the new master, and is told that it has lost the lock")
	s.needsReplicas(fmt.Sprintf("%s, but two holders at once if it does not reach the new master in %v",
		phrase.KeptItsLock, recovery.PromotionPause))
}

// moveTo makes the address of an actor with one node lead to another, and resets its connections.
func (a *actor) moveTo(node int) {
	a.movedTo.Store(&a.s.cluster.Logins[node].Addr)
	a.links[0].ResetAll()
}
