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
//
// Overload begins once three waits have run out in quick succession. A caller has time left if it
// has half of such a wait, or 500 ms if that is less.
type overload struct {
	expired int           // waits that have run out, each within overloadMemory of the one before
	until   clock.Instant // the overload is forgotten then
	margin  time.Duration // the time that a head should have left
}

const (
	overloadMemory = time.Second // longer than the time between two expiries in any overload that matters
	fewExpiries    = 2           // may be chance

	// A head should have half of a typical wait left, for its attempt and its work. With long waits, maxMargin is enough.
	maxMargin = 500 * time.Millisecond
)

// noteExpiry records a caller whose time is over after it has waited for so long.
func (o *overload) noteExpiry(now clock.Instant, waited time.Duration) {
	if !now.Before(o.until) {
		o.expired = 0
	}
	o.expired++
	o.until, o.margin = now.Add(overloadMemory), min(waited/2, maxMargin)
}

// hasSeen reports whether at least n waits have run out in a row, the last one a short time ago.
func (o *overload) hasSeen(n int, now clock.Instant) bool {
	return o.expired >= n && now.Before(o.until)
}

// skipsLastTry reports whether w is a follower whose time is over, and that takes the head's latest result instead of
// making a last try. Readers never do, because a lock that is free would admit all of them. Nor does a result count that
// is older than a request may take, because the nodes may have failed since.
func (w *Waiter[C, R]) skipsLastTry(now clock.Instant) bool {
	q, mode := w.queue, w.caller.Mode
	isOneOfMany := !now.Before(w.caller.Deadline) && q.overload.hasSeen(max(mode.Permits, fewExpiries), now)
	isFresh := now.Sub(cmp.Or(q.spent.unansweredSince(), q.spent.endedAt)) < retry.TimeoutsOnHungNode*w.caller.NodeTimeout
	hasResult := q.last.Cause != retry.None && q.last.Cause != retry.Completed && isFresh
	return isOneOfMany && hasResult && q.head != w && !mode.Shared
}
