package distlock

import (
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/lease"
)

// This file ends the leases of a master that has been replaced, in time for its successor. That has only what the old master had
// copied to it, so a lease may rely on no later term.

// copiedTerms has the latest term of a lease that the replicas have acknowledged, and the one that they are getting.
type copiedTerms struct {
	copied, next lease.Term
	nextBy       clock.Instant // next was confirmed by then; 0 if there is none
}

// advance records that the lease has the term current, and that the replicas have what was confirmed before copiedBefore.
func (t *copiedTerms) advance(current lease.Term, copiedBefore clock.Instant) {
	if t.nextBy != 0 && t.nextBy.Before(copiedBefore) {
		t.copied, t.nextBy = t.next, 0
	}
	if t.nextBy == 0 && current != t.copied {
		t.next, t.nextBy = current, clock.Now()
	}
}

// noteStanding is called at each turn of the watch: see backend.WatchRequest.
func (h *Handle) noteStanding(copiedBefore clock.Instant, replaced error) {
	term, _ := h.lease.Term()
	r := &h.restoration
	r.mu.Lock()
	if r.copies == nil {
		r.copies = new(copiedTerms)
	}
	r.copies.advance(term, copiedBefore)
	copied := r.copies.copied
	r.mu.Unlock()
	if replaced == nil || !copied.End.Before(term.End) {
		return
	}
	cause := h.invalid("hold", ErrLost, nil)
	cause.replaced, cause.servers = replaced, h.l.serversOf(h.key)
	if h.lease.FallBack(copied, cause) {
		go h.traceLost(h.background()) // A slow hook must not delay the other leases.
	}
}
