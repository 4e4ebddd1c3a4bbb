package scenario

import (
	"cmp"
	"fmt"
	"sync"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/chaos/phrase"
	"github.com/lilith/distlock/internal/chaos/proxy"
	"github.com/lilith/distlock/internal/chaos/wait"
	"github.com/lilith/distlock/internal/recovery"
)

// restartWithRecovery is restartWithoutData for actors that have the recovery. One holder reaches its nodes, and must keep
// its lock. Another is cut off. It is safe while only a minority restarts, and overlaps with a rival once all of its nodes do.
//
// The TTL is at least a minute, because a lease that ends within the pause shows nothing. On a
// quorum, the nodes that two majorities have in common restart first, and neither lock may get a
// second holder. Then all nodes of the holders restart. No lock may be granted during the pause.
// The rival's grant makes the outcome needs-setting, and the holder that was cut off must be told
// once it is back.
func (s *stage) restartWithRecovery() {
	if s.n > 1 {
		s.describe("the holder's nodes restart empty")
	}
	s.cfg.TTL = max(s.ttl, time.Minute) // A lease that ends within the pause would show nothing.
	s.step("this attempt has a TTL of %v", s.cfg.TTL)
	rivals := []*actor{s.actor("rival"), s.newcomer("newcomer")}
	holder, absent := s.actor("holder"), s.actor("absent holder")
	kept, stranded := holder.reachOnly(s.low()).takeEverywhere(), absent.reachOnly(s.low()).take("stranded")
	absent.awaitKeys(stranded)
	absent.awaitKeys(absent.take(wantedByReaders))
	absent.trouble(proxy.Faults{Refuse: true})
	s.step("absent holder is partitioned")

	if s.pivot().len() < s.quorum {
		if s.contestAfterRestart(s.pivot(), rivals, kept, stranded) != nil {
			s.stillHeld(stranded)
			s.violated(invariant.OneHolder, "two holders at once: a restarted minority has completed a second majority")
		}
		s.step("nobody gets %q: the restarted minority completes no majority", stranded.Key())
	}
	hazards := s.hazards()
	s.sleep(recovery.WatchInterval) // Their holders begin to watch.
	s.awaitEndOfSecond()
	for _, h := range hazards {
		h.begin()
	}
	second := s.contestAfterRestart(s.low(), rivals, kept, stranded)
	if second == nil {
		s.miss("no rival got the lock that the nodes had lost")
	}
	s.stillHeld(stranded)
	s.step("a rival gets %q after the delay of new locks, so it has two holders", stranded.Key())
	s.fence(stranded, second)

	absent.trouble(proxy.Faults{})
	if !s.await(recovery.Pause+s.patience(), func() bool { return !stranded.IsHeld() }) {
		s.late(invariant.TimelySignal, s.patience(), "a holder that came back after the delay of new locks was not told of its loss")
	}
	s.step("absent holder is back, and is told that it has lost the lock")
	s.awaitAge(recovery.Pause)
	for _, h := range hazards {
		h.check()
	}
	s.needsGuard(fmt.Sprintf("%s, but two holders at once if it is partitioned for %v", phrase.KeptItsLock, recovery.Pause))
}

// wantedByReaders is a second key of the holder that is cut off.
const wantedByReaders = "read"

// contestAfterRestart restarts the nodes, and lets the rivals ask for the locks until the pause is over. It checks that
// kept is restored, and returns the lease that a rival has got on the key of stranded, or nil.
func (s *stage) contestAfterRestart(nodes span, rivals []*actor, kept, stranded *distlock.Handle) *distlock.Handle {
	restarted := s.restart(nodes)
	grants := s.askUntil(time.Now().Add(recovery.Pause+recovery.WatchInterval/2), rivals,
		wish{key: kept.Key()}, wish{key: stranded.Key()}, wish{wantedByReaders, []distlock.Option{distlock.WithShared()}})
	s.checkPause(restarted, recovery.Pause, grants)
	if grants[kept.Key()] != nil {
		s.late(invariant.OneHolder, recovery.WatchInterval, "a holder that reached its nodes has lost its lock in the restart")
	}
	s.checkRestored(nodes, kept)
	s.step("holder has re-created %q, and no rival got it", kept.Key())
	if g := grants[stranded.Key()]; g != nil {
		return g.Handle
	}
	return nil
}

// checkPause checks that none of the grants came within a pause that began after the given time.
func (s *stage) checkPause(after time.Time, pause time.Duration, grants map[string]*grant) {
	for _, g := range grants {
		if g.at.Sub(after) < pause-tolerance(pause) {
			s.violated(invariant.OneHolder, "two holders at once: %q was granted during a new server's delay of new locks", g.Key())
		}
	}
}

// checkRestored checks that the lease has outlasted the restart or the promotion of the nodes.
func (s *stage) checkRestored(nodes span, h *distlock.Handle) {
	if !h.IsHeld() {
		s.late(invariant.OneHolder, recovery.WatchInterval, "a holder that reached its nodes has lost its lock on %q", h.Key())
	}
	for i := range nodes.all {
		if !s.has(i, h) {
			s.late(invariant.EndsBeforeKeys, recovery.WatchInterval, "the holder did not re-create %q on node %d", h.Key(), i)
		}
	}
}

// A wish is what a rival asks for.
type wish struct {
	key  string
	opts []distlock.Option
}

// A grant is a lease, with the time at which its call returned.
type grant struct {
	*distlock.Handle
	at time.Time
}

// askUntil lets each rival ask for each key, side by side because a call sits out a pause. Their last calls begin after
// the deadline. It returns the first grant of each key.
func (s *stage) askUntil(deadline time.Time, rivals []*actor, wishes ...wish) map[string]*grant {
	const interval = 100 * time.Millisecond
	var mu sync.Mutex
	var asking sync.WaitGroup
	grants := make(map[string]*grant)
	ask := func(a *actor, w wish) {
		for isLast := false; !isLast && wait.For(s.ctx, interval); {
			isLast = time.Now().After(deadline)
			h, err := a.TryAcquire(s.ctx, w.key, w.opts...)
			mu.Lock()
			if err == nil {
				a.leases = append(a.leases, h)
				grants[w.key] = cmp.Or(grants[w.key], &grant{h, time.Now()})
			}
			mu.Unlock()
		}
	}
	for _, a := range rivals {
		for _, w := range wishes {
			asking.Go(func() { ask(a, w) })
		}
	}
	asking.Wait()
	return grants
}
