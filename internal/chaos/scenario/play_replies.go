package scenario

import (
	"context"
	"errors"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/chaos/proxy"
	"github.com/lilith/distlock/internal/lease"
)

// Scenarios in which nodes execute a request, and the client learns of it late or never.

// repliesLost loses the replies to an acquisition and to a release. [aimedFaults] loses those to all other requests.
func repliesLost(s *stage) {
	s.describe("replies of the nodes are lost")
	holder, rival := s.actor("holder"), s.actor("rival")
	loseReplies := func() {
		holder.trouble(proxy.Faults{LoseReplies: 1})
		s.step("the next reply of each node to holder is lost")
	}
	loseReplies()
	h, err := holder.try("lock")
	if errors.Is(err, distlock.ErrHeld) {
		s.violated(invariant.TrueResults, "a free lock was reported as held after a lost reply")
	}
	s.must(err, "the acquisition whose replies were lost")
	holder.awaitKeys(h)
	rival.isRefused(h)

	loseReplies()
	end := h.ValidUntil()
	if err := h.Release(s.ctx); errors.Is(err, distlock.ErrLost) && time.Until(end) > signalLead {
		s.violated(invariant.TrueResults, "a release whose replies were lost reported the lease as lost")
	}
	s.step("holder releases %q", "lock")
	if _, err = rival.WaitForLock(s.ctx, "lock", s.ttl/2); errors.Is(err, distlock.ErrHeld) {
		s.late(invariant.NoLeftovers, s.ttl/2, "%q was left on the nodes without a holder", "lock")
	}
	s.must(err, "the acquisition of a free key")
	s.pass("no key was left behind, and no free lock was reported as held")
}

// repliesLate delays the replies to an acquisition, an extension and a success until the lease has ended.
// [aimedFaults] checks that a reply that is less late shortens the lease.
func repliesLate(s *stage) {
	s.describe("replies come after the lease has ended")
	if assemble.MajorityTimeout(s.cfg) > 0 { // an extension would give up halfway through the rest of its lease
		s.cfg.NodeTimeout += time.Millisecond
		s.step("the clients set a NodeTimeout of %v", s.cfg.NodeTimeout)
	}
	// A client gives up after a few NodeTimeouts, so only a short lease ends while it waits for a reply.
	// It waits less for a node that has been silent, so each call has an actor of its own.
	half := max(min(s.ttl/2, 2*s.cfg.NodeTimeout), 10*time.Millisecond).Truncate(time.Millisecond)
	late, short := proxy.Faults{Delay: half}, []distlock.Option{distlock.WithTTL(2 * half), distlock.WithGrace(half)}
	s.step("replies to the clients take %v, and their leases are shorter than that", half)
	validity := half - time.Duration(float64(2*half)*s.cfg.DriftFactor) - lease.DriftMargin
	requireWaited := func(since time.Time) {
		if time.Since(since) < validity-signalLead {
			s.miss("a call gave up before its lease had ended")
		}
	}

	a := s.actor("acquirer")
	a.trouble(late)
	began := time.Now()
	if _, err := a.TryAcquire(s.ctx, "granted", short...); err == nil {
		s.violated(invariant.EndsBeforeKeys, "an acquisition was accepted although it came after the end of its lease")
	}
	requireWaited(began)
	s.step("acquirer discards the late acquisition")

	a = s.actor("extender")
	began = time.Now()
	h := a.take("extended", short...)
	a.trouble(late)
	end := h.ValidUntil()
	s.stillHeld(h)
	if h.Extend(s.ctx, 0) == nil || h.ValidUntil().After(end) {
		s.violated(invariant.SafeExtension, "an extension revived a lease although it was confirmed after the end")
	}
	requireWaited(began)
	s.step("extender discards the late extension")

	a = s.actor("runner")
	began = time.Now()
	ran, err := a.Once(s.ctx, "job", time.Minute, func(context.Context) error {
		a.trouble(late)
		return nil
	}, distlock.WithTTL(half), distlock.WithGrace(0), distlock.WithWait(s.patience())) // A record may still come in a grace.
	switch {
	case !ran:
		s.miss("the job did not start")
	case err == nil:
		s.violated(invariant.OneSuccess, "a completion was accepted although it was confirmed after the end of its lease")
	}
	requireWaited(began)
	s.pass("no late acquisition, extension or completion was accepted")
}
