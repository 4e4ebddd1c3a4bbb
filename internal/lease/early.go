package lease

import (
	"sync/atomic"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// This file adds early renewals to the schedule of timer.go. They come before the lease needs one, so that its holder
// learns sooner that the nodes have lost the key. Only one renewal is in flight at a time, early or not.
//
// If an early renewal is still waiting when the usual one is due, it gives up, and that counts as
// no failure. Early renewals also go on between the retries of a failed renewal, whose backoff
// begins only when the usual renewal is due.
//
// They have these costs besides their writes:
//
//   - If Redis cannot run that many, they keep it busy. Other calls go first, but still become
//     slower. Behind a proxy, such a lasting load can even cost leases.
//   - While Redis does not answer, they cause one or two failures a second in the client, which a
//     circuit breaker counts. Error replies such as LOADING come at the full rate.
//   - The key always has nearly its whole TTL left. So with the defaults, a dead holder blocks
//     others for 30 s, instead of 20 to 30 s.
//   - Trace.Extended, Trace.Vote and the hooks of go-redis see each one that did not have to give
//     way. A tracing hook such as redisotel records a span for each, in the trace of the call that
//     took the lock. Some early renewals fail in even the shortest interruption, so sloglock and
//     otellock ignore those failures.
//
// In return, work whose key was lost in an outage is told to stop within two seconds after Redis
// answers again. If Redis has kept its data, early renewals cancel no work, unless they open a
// circuit breaker. The news of a lost key comes later in these cases:
//
//   - The master of a Cluster hangs and is replaced. That takes a few seconds more, and less with a
//     short ReadTimeout.
//   - A failover has moved a nearby master more than 130 ms away. That adds half a round trip for
//     each lease.
//   - With MinReplicas, a renewal is waiting for a replica that hangs. That adds up to about five
//     seconds.
//   - Redis is overloaded, or with NoPipelining the program's calls always wait for a connection.
//     Early renewals give way then, so it may take until the usual renewal.
//   - The Locker has NoPipelining. That adds half a round trip for each lease, including that to a
//     replica, and up to four seconds after a long network outage.
//   - On a quorum, the key is lost on some nodes, and a node that hangs has the deciding vote. The
//     news comes when that node answers, or when the lease ends.

// MinInterval is the shortest interval that a caller may ask for. A shorter one is most likely a number without a unit.
const MinInterval = 10 * time.Millisecond

// EarlyRate is the number of renewals a second that the leases of a Budget share. Without a limit, many leases would
// keep the server and this process busy.
const EarlyRate = 400

// A Budget spaces the early renewals of the leases that share it. Its zero value is ready to use.
type Budget struct {
	leases atomic.Int64 // that are held, and have early renewals
}

// interval returns the interval at which the leases of b reach EarlyRate together.
func (b *Budget) interval() time.Duration {
	return time.Duration(b.leases.Load()) * time.Second / EarlyRate
}

// early is the schedule of early renewals. Its zero value has none.
type early struct {
	every  time.Duration
	budget *Budget

	usualAt clock.Instant // the next renewal that returns from then on counts as a usual one: see CountRenewal

	urgentAt clock.Instant // from then on, one renewal gets no slack: see turnLocked
}

// RenewEvery adds early renewals: one begins d after the previous renewal began, whether that has succeeded or not.
// The interval is longer while b has too many leases for d. Call it at most once, before StartRenewal.
//
// If d is 0 or not shorter than the usual interval, RenewEvery does nothing, and the lease takes no part of b.
func (l *Lease) RenewEvery(d time.Duration, b *Budget) {
	if d == 0 || d >= l.renewalInterval() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.state == held {
		first := l.renewal.last.Add(l.renewalInterval())
		l.early = early{every: d, budget: b, usualAt: first, urgentAt: first}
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
	return min(r.next, r.began.Add(max(e.every, e.budget.interval())))
}

// A renewalTurn describes a renewal that begins.
type renewalTurn struct {
	start   clock.Instant
	due     clock.Instant // when the usual renewal or its retry is due
	isUsual bool          // This is that renewal, so its failure lengthens the backoff.
	slack   time.Duration // see Renew
}

// turnLocked describes the renewal that begins now. An early one has slack until the usual one is due.
func (l *Lease) turnLocked(now clock.Instant) renewalTurn {
	r, e := &l.renewal, &l.early
	turn := renewalTurn{start: now, due: r.next, isUsual: !now.Before(r.next), slack: max(r.next.Sub(now), 0)}
	switch {
	case r.failures > 0 && turn.slack < e.every:
		// The last early renewal before a retry takes its place, so a failing server gets no more than a healthy one.
		turn.isUsual, turn.slack = true, 0
	case l.extensions.failure == nil && !now.Before(e.urgentAt):
		// Each success postpones the usual renewal. If all others gave way, a slow node of a quorum might get none, and
		// would lose the key. So one in each usual interval does not.
		e.urgentAt, turn.slack = now.Add(l.renewalInterval()), 0
	}
	return turn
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
