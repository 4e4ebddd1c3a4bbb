package scenario

import (
	"time"

	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/chaos/proxy"
	"github.com/lilith/distlock/internal/recovery"
)

// What else can meet the restart of restartWithRecovery. Each hazard has its own actors and key, so that they share one restart.

// A hazard is set up before the restart. begin is called just before that, and check after the pause.
type hazard struct{ begin, check func() }

// deadConnections has a holder that gets no sign of the restart on its connections, as when the server's machine reboots.
func (s *stage) deadConnections() hazard {
	holder := s.actor("holder with dead connections")
	h := holder.take("rebooted")
	holder.awaitKeys(h)
	return hazard{
		begin: func() { holder.trouble(proxy.Faults{HalfOpen: true}) },
		check: func() {
			s.checkRestored(s.low(), h)
			s.step("%s has re-created %q", holder.name, h.Key())
		},
	}
}

// formerHolder has a holder whose key was deleted unnoticed. It puts that back before the later holder can, and must then be told.
func (s *stage) formerHolder() hazard {
	former, later := s.actor("former holder"), s.actor("later holder")
	first := former.take("deleted")
	former.awaitKeys(first)
	s.delete(first.Key(), s.everyNode())
	second := later.take(first.Key())
	later.awaitKeys(second)
	return hazard{
		begin: func() { later.cutOffFor(recovery.WatchInterval) },
		check: func() {
			s.checkRestored(s.low(), second)
			if !s.await(recovery.WatchInterval+s.patience(), func() bool { return !first.IsHeld() }) {
				s.late(invariant.TimelySignal, s.patience(), "a holder whose re-created key was replaced was not told of its loss")
			}
			s.step("%s has re-created %q, and %s is told that it has lost it", later.name, second.Key(), former.name)
		},
	}
}

// slowElders has a lock that only the nodes which did not restart still know. A new process must wait for their answers.
func (s *stage) slowElders() hazard {
	holder := s.actor("holder on all nodes")
	h := holder.take("everywhere")
	holder.awaitKeys(h)
	return hazard{
		begin: func() { holder.trouble(proxy.Faults{Refuse: true}) },
		check: func() {
			rival, delay := s.newcomer("hasty newcomer"), min(s.cfg.NodeTimeout/8, 100*time.Millisecond)
			letGo := rival.hold(func(r request) bool { return r.node >= s.quorum })
			time.AfterFunc(delay, letGo)
			if _, err := rival.try(h.Key()); err == nil {
				s.stillHeld(h)
				s.late(invariant.OneHolder, s.cfg.NodeTimeout-delay, "two holders at once: a new process did not wait for the older nodes")
			}
			s.step("%s does not get %q: the older nodes still have it", rival.name, h.Key())
		},
	}
}

// lateNetwork has a rival that reaches the new servers only when they are older than the pause. It must pause nevertheless, because
// the holders may have been away for as long. It has a prefix of its own: the marker of the other actors would prove that
// the servers have been within reach.
func (s *stage) lateNetwork() hazard {
	prefix := s.cfg.KeyPrefix
	s.cfg.KeyPrefix += "late:"
	rival := s.newcomer("late rival")
	s.cfg.KeyPrefix = prefix
	rival.trouble(proxy.Faults{Refuse: true})
	_, _ = rival.try("late") // Its request has failed long before the check, even if the call gives it up sooner.
	return hazard{
		begin: func() {},
		check: func() {
			back := time.Now()
			rival.trouble(proxy.Faults{})
			// Its first calls may still fail because of the outage.
			s.checkPause(back, recovery.Pause, s.askUntil(back.Add(recovery.Pause), []*actor{rival}, wish{key: "late"}))
			s.step("%s reaches the nodes after their delay of new locks, and waits for a delay of its own", rival.name)
		},
	}
}

// hazards sets up those that the nodes and the settings allow.
func (s *stage) hazards() []hazard {
	all := []hazard{s.deadConnections()}
	if !s.cfg.NoFencing { // Without fencing tokens, nothing tells which holder was the later one.
		all = append(all, s.formerHolder())
	}
	if s.n > s.quorum {
		all = append(all, s.slowElders())
	}
	return append(all, s.lateNetwork())
}

// cutOffFor disconnects the actor, and returns at once.
func (a *actor) cutOffFor(d time.Duration) {
	a.trouble(proxy.Faults{Refuse: true})
	time.AfterFunc(d, func() { a.trouble(proxy.Faults{}) })
}
