package queue

import (
	"cmp"
	"time"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/retry"
)

// overload notices that more callers arrive than a lock can serve: their waits keep running out.
//
// Two habits would then take the lock's capacity away. Each caller that gives up makes a last attempt, and
// on a quorum those attempts split the vote. And the oldest caller goes first, although its time ends during
// the attempt or the work. So in overload, followers leave with the head's result, and the head is the oldest
// caller that has time left.
type overload struct {
	expired int           // waits that have run out, each within overloadMemory of the one before
	until   clock.Instant // the overload is forgotten then
	margin  time.Duration // the time that a head should have left
}

const (
	overloadMemory = time.Second
	fewExpiries    = 2 // may be chance
	maxMargin      = 500 * time.Millisecond
)

// noteExpiry records a caller whose time is over after it has waited for so long.
func (o *overload) noteExpiry(now clock.Instant, waited time.Duration) {
	if !now.Before(o.until) {
		o.expired = 0
	}
	o.expired++
	o.until, o.margin = now.Add(overloadMemory), min(waited/2, maxMargin)
}

func (o *overload) isActive(now clock.Instant) bool {
	return o.expired > fewExpiries && now.Before(o.until)
}

// end returns when the wait or the context of c runs out.
func (c *Caller) end(now clock.Instant) clock.Instant {
	end := cmp.Or(c.Until, never)
	if deadline, ok := c.Context.Deadline(); ok {
		end = min(end, now.Add(min(time.Until(deadline), retry.Forever)))
	}
	return end
}

// preferTimeLeft replaces a head whose time is nearly over, if the queue is overloaded. In an outage
// preferLongerTimeout chooses the head instead, or the two would replace it in turn without a backoff.
func (q *queue[C, R]) preferTimeLeft(now clock.Instant) {
	hasTime := func(w *Waiter[C, R]) bool { return w.end.Sub(now) >= q.overload.margin }
	if q.overload.isActive(now) && q.last.Cause != retry.Unanswered && !hasTime(q.head) {
		q.replaceHead(hasTime)
	}
}

// sharesLastAttempt reports whether the follower w, whose time is over, takes the head's latest result
// instead of making a last attempt. Readers never do, because a lock that is free would admit all of them.
func (w *Waiter[C, R]) sharesLastAttempt(now clock.Instant) bool {
	q, mode := w.queue, w.caller.Mode
	isFresh := now.Sub(cmp.Or(q.spent.askingSince(), q.spent.endedAt)) < 4*w.caller.NodeTimeout
	hasResult := q.last.Cause != retry.None && q.last.Cause != retry.Completed && isFresh
	return hasResult && q.head != w && !mode.Shared && q.overload.expired > max(mode.Permits, fewExpiries)
}
