package distlock

import (
	"slices"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/lease"
)

// This file ends the leases of a master that has been replaced, in time for its successor. That has only what the old master had
// copied to it, so a lease may rely on no later term.

// A termLog has the latest term of a lease that any successor has, and the later ones, oldest first.
type termLog []loggedTerm

type loggedTerm struct {
	lease.Term
	by clock.Instant // it was confirmed by then
}

// maxLoggedTerms covers the seconds between a promotion and its verdict, even if the term changes at each turn of the watch.
const maxLoggedTerms = 16

// advance adds current, the term of the lease, and returns the latest term that was confirmed before copiedBefore. That is
// the zero value if there is none.
func (t *termLog) advance(current lease.Term, copiedBefore clock.Instant) (copied lease.Term) {
	log := *t
	if len(log) == 0 || log[len(log)-1].Term != current {
		log = append(log, loggedTerm{current, clock.Now()})
	}
	for len(log) > 1 && log[1].by.Before(copiedBefore) {
		log = log[1:]
	}
	if len(log) > maxLoggedTerms {
		log = slices.Delete(log, 1, 2)
	}
	*t = log
	if log[0].by.Before(copiedBefore) {
		copied = log[0].Term
	}
	return copied
}

// noteStanding is called at each turn of the watch: see backend.WatchRequest.
func (h *Handle) noteStanding(copiedBefore clock.Instant, replaced error) {
	term, _ := h.lease.Term()
	r := &h.restoration
	r.mu.Lock()
	copied := r.terms.advance(term, copiedBefore)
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
