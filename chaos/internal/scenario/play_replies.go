package scenario

import (
	"context"
	"errors"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/internal/phrase"
	"github.com/lilith/distlock/chaos/internal/proxy"
)

// Scenarios in which nodes execute a request, and the client learns of it late or never.

// repliesLost is S12, S22 and S13.
func repliesLost(s *stage) {
	s.describe("replies of the nodes are lost")
	holder, rival := s.actor("holder"), s.actor("rival")
	loseReplies := func() {
		holder.trouble(proxy.Faults{LoseReplies: 1})
		s.step("the next reply of each node to holder is lost")
	}
	loseReplies()
	began := time.Now()
	h, err := holder.try("lock")
	if errors.Is(err, distlock.ErrHeld) {
		s.violated("I12", "a free lock was called held after a lost reply")
	}
	s.must(err, "the acquisition whose replies were lost")
	holder.checkTerm(h, began, s.ttl, 0)
	holder.awaitKeys(h)
	rival.isRefused(h)

	loseReplies()
	end := h.ValidUntil()
	if err := h.Release(s.ctx); errors.Is(err, distlock.ErrLost) && time.Until(end) > lead {
		s.violated("I12", "a release whose replies were lost reported the lease as lost")
	}
	s.step("holder releases %q", "lock")
	rival.findsFree("lock")

	holder.trouble(proxy.Faults{})
	holder.stall(true)
	ctx, cancel := context.WithTimeout(s.ctx, s.cfg.NodeTimeout/2)
	defer cancel()
	if _, err := holder.TryAcquire(ctx, "given up"); err == nil {
		s.violated("I1", "a lock was granted without a reply")
	}
	holder.stall(false)
	s.step("holder gives up an acquisition, and then its requests arrive")
	s.sleep(s.ttl / 8)
	rival.findsFree("given up")
	s.pass("no key was left behind, no free lock called held")
}

// findsFree checks that the actor gets a key long before a lease on it would expire.
func (a *actor) findsFree(key string) {
	s, within := a.s, a.s.ttl/2
	h, err := a.WaitForLock(s.ctx, key, within)
	if errors.Is(err, distlock.ErrHeld) {
		s.late("I4", within, "%q was left on the nodes without a holder", key)
	}
	s.must(err, "the acquisition of a free key")
	a.granted(h)
}

// repliesLate is S6 and S8. A lease counts from its request, so a late reply shortens it or makes it void.
func repliesLate(s *stage) {
	s.describe("replies come after the lease has ended")
	holder := s.actor("holder")
	delay := func(d time.Duration) {
		holder.trouble(proxy.Faults{Delay: d})
		s.step("replies to holder take %v", phrase.Duration(d))
	}
	delay(min(s.cfg.NodeTimeout/2, s.ttl/8))
	began := time.Now()
	h := holder.take("slow")
	holder.checkTerm(h, began, s.ttl, 0)
	s.sleep(s.ttl / 8) // for the requests that were not needed
	began = time.Now()
	holder.extend(h, s.ttl)
	holder.checkTerm(h, began, s.ttl, 0)

	// The longest grace makes leases so short that a client may still wait for a reply at their end.
	// An actor waits less for a node that has been silent, so each call has an actor of its own.
	half := s.ttl / 2
	late, grace := proxy.Faults{Delay: half}, distlock.WithGrace(half)
	a := s.actor("acquirer")
	a.trouble(late)
	if _, err := a.TryAcquire(s.ctx, "granted", grace); err == nil {
		s.violated("I7", "a grant counted although it came after the end of its lease")
	}
	s.step("acquirer refuses a grant that comes after the end of its lease")

	a = s.actor("extender")
	h = a.takeEverywhere("extended", grace)
	a.trouble(late)
	if h.Extend(s.ctx, 0) == nil || h.IsHeld() {
		s.violated("I6", "an extension revived a lease although it was confirmed after the end")
	}
	s.step("extender does not count an extension that is confirmed after the end of its lease")

	a = s.actor("runner")
	_, err := a.Once(s.ctx, "job", time.Minute, func(context.Context) error {
		a.trouble(late)
		return nil
	}, grace)
	if err == nil {
		s.violated("I14", "a success counted although it was confirmed after the end of its lease")
	}
	s.step("runner does not count a success that is confirmed after the end of its lease")
	s.pass("none counted, and no lease outlasted its keys")
}
