package lease

import (
	"sync/atomic"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// This file adds early renewals to the schedule of timer.go. They come before the lease needs one, so that its holder
// learns sooner that the nodes have lost the key. Only one renewal is in flight at a time, early or not.

// MinInterval is the shortest interval that a caller may ask for. A shorter one is most likely a number without a unit.
const MinInterval = 10 * time.Millisecond

// earlyRate is the number of renewals a second that the leases of a Budget share. Renewals go before all other
// requests, so without a limit many leases would leave no turn for an attempt or a release.
const earlyRate = 400

// assuredRate is the part of earlyRate that is never left out. Even a slow server has room for it. Without it, a holder
// that wrongly assumes a backlog would leave out the renewals of the same leases each time.
const assuredRate = 10

// A Budget spaces the early renewals of the leases that share it. Its zero value is ready to use.
type Budget struct {
	leases atomic.Int64 // that are held, and have early renewals
}

// intervalAt returns the interval at which the leases of b make so many renewals a second together.
func (b *Budget) intervalAt(rate int) time.Duration {
	return time.Duration(b.leases.Load()) * time.Second / time.Duration(rate)
}

// early is the schedule of early renewals. Its zero value has none.
type early struct {
	every  time.Duration
	budget *Budget

	usualAt clock.Instant // the next renewal that returns from then on counts as a usual one: see CountRenewal
}

// RenewEvery adds early renewals: one begins d after the previous renewal began, whether that has succeeded or not.
// The interval is longer while b has too many leases for d. Call it at most once, before StartRenewal.
//
// If d is 0 or not shorter than the usual interval, RenewEvery does nothing, and the lease takes no share of b.
func (l *Lease) RenewEvery(d time.Duration, b *Budget) {
	if d == 0 || d >= l.renewalInterval() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.state == held {
		l.early = early{every: d, budget: b, usualAt: l.renewal.last.Add(l.renewalInterval())}
		b.leases.Add(1)
	}
}

// leaveBudget must be called once, when the lease ends.
func (e early) leaveBudget() {
	if e.budget != nil {
		e.budget.leases.Add(-1)
	}
}

// renewalTimeLocked returns when the next renewal begins, early or not. The timer asks at least once in each
// suspendCheck, so a lease soon follows a change in the number of leases.
func (l *Lease) renewalTimeLocked() clock.Instant {
	r, e := &l.renewal, l.early
	if e.budget == nil || r.next == never {
		return r.next
	}
	return min(r.next, r.began.Add(max(e.every, e.budget.intervalAt(earlyRate))))
}

// MayLeaveOutRenewal reports whether the renewal that is due is an early one which the holder may leave out.
func (l *Lease) MayLeaveOutRenewal() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	sent := max(l.renewal.last, l.extensions.latest) // A failure counts too, or a failing server would get the full rate.
	return l.isAheadLocked() && clock.Since(sent) < l.early.budget.intervalAt(assuredRate)
}

// isAheadLocked reports whether the lease has early renewals, and does not need a renewal yet. Meanwhile, a renewal that
// fails or is left out does not lengthen the backoff, which would otherwise be long when the lease does need one.
func (l *Lease) isAheadLocked() bool {
	return l.early.budget != nil && clock.Since(l.renewal.last) < l.renewalInterval()
}

// CountRenewal notes the result of the renewal that began at start, and reports whether to count it as an early one.
//
// About as many renewals count as usual ones as a lease without early renewals has: one in each usual interval, and
// one a second while those fail. An early success does not postpone the next one, or a server that keeps failing and
// recovering would never be reported.
func (l *Lease) CountRenewal(start clock.Instant, succeeded bool) (isEarly bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e, now := &l.early, clock.Now()
	switch {
	case e.budget == nil:
	case now.Before(e.usualAt):
		return true
	case succeeded:
		e.usualAt = start.Add(l.renewalInterval())
	default:
		e.usualAt = now.Add(min(l.renewalInterval(), maxRenewalDelay))
	}
	return false
}
