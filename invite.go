package distlock

import "github.com/lilith/distlock/internal/clock"

// This file is the part of a queue that serves permits and shared leases. Several callers can get such
// a lock at once, so the head invites followers to make one attempt each, instead of letting them ask
// one after the other. They keep their places in the queue meanwhile.

// A mode is the kind of lease that a call asks for. Callers share a queue only if it is the same.
type mode struct {
	permits int // 1 for a plain lock
	shared  bool
}

// admitsSeveral reports whether a holder may leave room for the next caller.
func (m mode) admitsSeveral() bool { return m.permits > 1 || m.shared }

// admit lets a, which has just joined q as a follower, ask at once if nothing was refused so far.
func (q *queue) admit(a *acquisition) {
	if q.open {
		a.state = invited
	} else {
		a.queued = true
	}
}

// inviteBehind tells the queue that its head has got a lease that leaves room for others.
func (q *queue) inviteBehind(head *acquisition, now clock.Instant) {
	q.spent.discard() // followers give up only after a refusal
	if head.state == received {
		return // a hand-over says nothing about the other permits
	}
	q.nextAttempt = now
	spare := head.candidates
	for _, f := range q.followers {
		if len(spare) == 0 {
			break
		}
		if f.state == waiting {
			f.state, f.candidates, spare = invited, spare[:1:1], spare[1:]
			f.wake()
		}
	}
}

// decline returns a to its place after the attempt to which it was invited has failed.
func (qs *queues) decline(a *acquisition) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	a.state, a.queued = waiting, true
}
