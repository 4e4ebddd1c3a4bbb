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
	Cause      Cause
	Start, End clock.Instant
	Remaining  time.Duration // until the nodes can grant the lock; 0 if unknown
	Jitter     Jitter

	TimedOut     bool // Unanswered after a wait, and not because of errors such as a refused connection
	InGuard      bool // Unanswered, and a failover guard keeps a node from voting
	SilentHolder bool // the holder will not notify of its release
	MetReaders   bool // readers have the lock, or a reservation
	ByAnother    bool // the call has not chosen to make it, as with a hand-over, so it uses up no retry
}

// A History is what the failed attempts of one call add up to. The zero value has none.
type History struct {
	Last     Attempt
	Failures int // attempts that count against Limit.Retries

	// OutageSince is when the first of the latest attempts in a row that timed out began, or 0. These attempts
	// share one Limit.Patience. Otherwise each would wait for a hung node as long as the first did.
	OutageSince clock.Instant

	splitSince clock.Instant // start of the first of the latest split votes in a row, or 0
	splitUntil clock.Instant // end of their window, as the latest one has set it
}

// Callers that start together can split the vote, which leaves the lock free. So for a limited time, the split
// window, they ask again after short pauses, and these attempts use up no retries. The window lasts for one node
// timeout. A long node timeout is cut to the longer of these two, because a vote that is still split by then is
// so for another reason, such as the keys of a dead process.
const (
	enoughSplitTime     = 500 * time.Millisecond
	enoughSplitAttempts = 10 // for nodes that are so distant that few attempts fit into enoughSplitTime
)

// Record adds a failed attempt of a call with the given node timeout.
func (h *History) Record(a Attempt, nodeTimeout time.Duration) {
	h.Last = a
	if a.Cause == Split {
		window := min(nodeTimeout, max(enoughSplitTime, enoughSplitAttempts*a.End.Sub(a.Start)))
		h.splitSince = cmp.Or(h.splitSince, a.Start)
		h.splitUntil = h.splitSince.Add(window - MinDelay)
	} else {
		h.splitSince = 0
	}
	if a.TimedOut {
		h.OutageSince = cmp.Or(h.OutageSince, a.Start)
	} else {
		h.OutageSince = 0
	}
	if h.lastCounts() {
		h.Failures++
	}
}

// ShareOutage makes the outage of the call's queue that of the call, unless the call's own last attempt has timed out.
// since is when that outage began, or 0 if there is none. The time before the call does not count.
func (h *History) ShareOutage(since, called clock.Instant) {
	switch {
	case h.Last.TimedOut:
	case since == 0:
		h.OutageSince = 0
	default:
		h.OutageSince = max(since, called)
	}
}

// isInSplitWindow reports whether the last attempt was a split vote that ended within the window.
func (h *History) isInSplitWindow() bool {
	return h.Last.Cause == Split && h.Last.End.Before(h.splitUntil)
}

// lastCounts reports whether the last attempt has used up a retry.
func (h *History) lastCounts() bool {
	return h.Last.Cause != None && !h.Last.ByAnother && !h.isInSplitWindow()
}
