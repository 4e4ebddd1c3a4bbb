package lease

import (
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// extensions is what a lease knows about the requests that extend it.
type extensions struct {
	confirmed int
	inFlight  int
	maxTTL    time.Duration // the longest TTL that any request may have sent to a node
	failure   error         // set while the latest extension is unanswered: see Apply

	latest      clock.Instant // start of the latest one
	tryingSince clock.Instant // start of the one from which an outage counts; valid while one is in flight or has failed
}

// BeginExtension starts an extension for ttl, or returns the error of a lease that has ended. The
// caller sends the request, calls FinishExtension when the request has returned, and then Apply.
//
// repairTTL is for a node that has lost the key. It covers the new term and the present one, which
// may end later.
func (l *Lease) BeginExtension(ttl time.Duration) (t Term, repairTTL time.Duration, err error) {
	_ = l.Err() // ends the lease if its term is over
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.state != held {
		return Term{}, 0, l.err
	}
	t = NewTerm(ttl, l.margin)
	repairTTL = max(ttl, l.margin.ttlFor(l.term.End.Sub(t.Start)))
	if l.extensions.inFlight == 0 && l.extensions.failure == nil {
		l.extensions.tryingSince = t.Start
	}
	l.extensions.latest = t.Start
	l.extensions.inFlight++
	l.extensions.maxTTL = max(l.extensions.maxTTL, repairTTL)
	return t, repairTTL, nil
}

// KeyTTL returns the TTL with which a key that is set now covers the rest of the lease and its grace.
func (l *Lease) KeyTTL() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.margin.ttlFor(max(l.term.End.Sub(clock.Now()), 0))
}

// FinishExtension records that the request of BeginExtension has returned.
func (l *Lease) FinishExtension() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.extensions.inFlight--
	l.changed.Broadcast()
}

// Outage returns for how long the holder has tried in vain to extend the lease. Call it for an extension that has failed.
func (l *Lease) Outage() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.outageLocked()
}

// outageLocked counts only until the end of the term, because a process that was paused notices that end late.
func (l *Lease) outageLocked() time.Duration {
	return max(min(clock.Now(), l.term.End).Sub(l.extensions.tryingSince), 0)
}

// An Answer is what the nodes said to an extension.
type Answer uint8

// The answers. The zero value confirms nothing.
const (
	Unknown   Answer = iota // too few nodes answered: the lease keeps its term
	Confirmed               // a majority has extended the key
	Refused                 // a majority has lost the key: the lease ends at once
)

// Apply applies the answer to the extension whose term is t. It may be called again for the same
// term, if late answers decide an Unknown one.
//
// After Refused, cause becomes the error of the lease. After Unknown it does so if the lease runs
// out before another extension is confirmed.
//
// Apply returns the error of the lease. If justLost is true, the caller must report the loss.
func (l *Lease) Apply(t Term, a Answer, cause error) (justLost bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	// Check the old term first. An answer that comes after its end must not revive the lease.
	justLost = l.expireLocked()
	endsLater := l.term.End.Before(t.End)
	switch {
	case l.state != held:
	case a == Confirmed:
		if endsLater {
			l.term = t
		}
		l.extensions.confirmed++
		l.extensions.failure = nil
		l.extensions.tryingSince = l.extensions.latest // A later extension may still be in flight.
	case a == Refused:
		l.endLocked(lost, cause)
		justLost = true
	case endsLater: // otherwise the lease does not depend on this extension
		l.extensions.failure = cause
	}
	return justLost, l.err
}

// FallBack makes t the term again if that ends earlier, because the later ones may not count. t may be the zero value. cause
// becomes the error of the lease if it runs out before another extension is confirmed. If justLost is true, the caller must
// report the loss.
func (l *Lease) FallBack(t Term, cause error) (justLost bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.state != held || !t.End.Before(l.term.End) {
		return false
	}
	l.extensions.failure = cause
	if now := clock.Now(); t.IsOver(now) {
		l.term.End = min(l.term.End, now) // The holder has relied on the lease until now.
	} else {
		l.term = t
		r := &l.renewal
		r.last = min(r.last, t.Start)
		if r.next != never {
			r.next = min(r.next, r.last.Add(l.renewalInterval()))
		}
		l.startTimerLocked()
	}
	return l.expireLocked()
}
