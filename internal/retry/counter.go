package retry

import (
	"cmp"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// A Cause says why an attempt has failed.
type Cause uint8

// The causes.
const (
	None       Cause = iota // the nodes agreed, or no attempt was made
	Held                    // another owner has the lock
	Completed               // the key is kept because a run of Once has succeeded
	Yielded                 // the lock was free, and is left to processes that have waited longer
	Split                   // the nodes refused, but no owner has a majority
	Unanswered              // too few nodes answered in time
	Rejected                // the nodes answered with a permanent error
	Closed                  // too few of the clients are still open
)

// IsHeld reports whether the key belongs to another owner, or is about to.
func (c Cause) IsHeld() bool { return c == Held || c == Completed || c == Yielded }

// An Attempt describes a failed attempt.
type Attempt struct {
	Cause       Cause
	Start       clock.Instant
	NodeTimeout time.Duration
	Remaining   time.Duration // until the nodes can grant the lock; 0 if unknown
	Jitter      Jitter
	FailedFast  bool // Unanswered, because of errors and not of a timeout
	Unchosen    bool // a hand-over, or another request that is not one of the call's own tries
}

// A Counter counts the failed attempts of one call. The zero value has counted none.
//
// Callers that start together can split the vote, which leaves the lock free. They retry after
// short random pauses for a limited time, the split window, and these attempts are not counted.
//
// Attempts in a row that time out are an outage. They share one patience, or each retry would wait for a
// hung node as long as the first attempt did. Attempts that fail fast use up retries, but no patience.
type Counter struct {
	Failures int // attempts that count against Config.MaxRetries

	splitSince  clock.Instant // start of the first of consecutive split votes, or 0
	outageSince clock.Instant // start of the first attempt of the outage, or 0
	inWindow    bool          // the latest attempt ended within the split window
	unanswered  bool          // the latest attempt that the call made itself has timed out
}

// Record notes the failed attempt a, and reports whether it counts as a failure.
func (c *Counter) Record(a Attempt) (counts bool) {
	if a.Cause != Split {
		c.splitSince = 0
	} else if c.splitSince == 0 {
		c.splitSince = a.Start
	}
	if c.unanswered = a.Cause == Unanswered && !a.FailedFast; c.unanswered {
		c.outageSince = cmp.Or(c.outageSince, a.Start)
	} else {
		c.outageSince = 0
	}
	if c.inWindow = c.splitWindow(a, clock.Now()) > 0; a.Unchosen || c.inWindow {
		return false
	}
	c.Failures++
	return true
}

// Share makes the outage of the call's queue its own, unless it has one. start is when that began, or 0
// if there is none. The time before the call does not count.
func (c *Counter) Share(start, called clock.Instant) {
	switch {
	case c.unanswered:
	case start == 0:
		c.outageSince = 0
	default:
		c.outageSince = max(start, called)
	}
}

// Outage returns how long the outage has lasted, or 0 if the latest attempt was answered.
func (c *Counter) Outage() time.Duration {
	if c.outageSince == 0 {
		return 0
	}
	return clock.Since(c.outageSince)
}

// Delay returns how long to wait after a, which was recorded last. In the split window the delay is
// short. Otherwise it is the backoff, but it ends when the lease of the present owner does.
func (c *Counter) Delay(b Backoff, a Attempt) time.Duration {
	now := clock.Now()
	if c.inWindow { // also if the window has ended since, because a was not counted
		left := max(c.splitWindow(a, now), 0)
		// The range grows with the time since the first split, so that one of the callers is soon
		// alone for a round trip.
		return a.Jitter.UpTo(min(max(4*now.Sub(c.splitSince), MinDelay), left))
	}
	delay := a.Jitter.Shorten(b.Delay(c.Failures))
	if a.Remaining > 0 {
		// Redis rounds the remaining time to 1 ms, so add that. Waiters in several processes see
		// the same expiry, so spread them over another millisecond.
		free := a.Remaining + time.Millisecond + a.Jitter.UpTo(time.Millisecond)
		if free <= delay {
			delay, c.splitSince = free, 0 // a split vote at the expiry gets a new window
		}
	}
	return max(delay, MinDelay)
}

// splitWindow returns the rest of the split window, which is not positive outside it. The window
// lasts for one node timeout, but at most for 500 ms or ten times the duration of a, whichever is
// longer.
func (c *Counter) splitWindow(a Attempt, now clock.Instant) time.Duration {
	if c.splitSince == 0 {
		return 0
	}
	enough := max(500*time.Millisecond, 10*now.Sub(a.Start))
	return min(a.NodeTimeout, enough) - now.Sub(c.splitSince) - MinDelay
}
