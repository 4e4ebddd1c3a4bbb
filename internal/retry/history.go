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
	Held                    // another holder has the lock
	Completed               // the key is kept because a run of Once has succeeded
	Yielded                 // the lock was free, and is left to processes that have waited longer
	Split                   // the nodes did not grant the lock, but no token has a majority
	Unanswered              // too few nodes gave a usable answer, because of timeouts or of errors
	Rejected                // the nodes answered with a permanent error
	Closed                  // too few of the clients are still open
)

// IsHeld reports whether the key belongs to another holder, or is about to.
func (c Cause) IsHeld() bool { return c == Held || c == Completed || c == Yielded }

// An Attempt describes a failed attempt.
type Attempt struct {
	Cause      Cause
	Start, End clock.Instant
	Remaining  time.Duration // until the nodes can grant the lock; 0 if unknown
	Jitter     Jitter

	TimedOut         bool // Unanswered because nodes hang, and not because of errors such as a failed dial
	InGuard          bool // Unanswered, and a failover guard keeps a node from voting
	HolderWontNotify bool // the holder will not notify of its release
	MetReaders       bool // readers have the lock, or a reservation
	Unrequested      bool // the call has not chosen to make it, as with a hand-over, so it uses up no retry
	SeeksHolder      bool // the call must find out whether a holder is behind a split vote

	// StaysSince, with SeeksHolder, is the start of the earliest attempt that has met the same token, if that may be a
	// holder's. It is 0 if no token has stayed since the previous attempt.
	StaysSince clock.Instant
}

// A History is what the failed attempts of one call add up to. The zero value has none.
type History struct {
	Last     Attempt
	Failures int // attempts that count against Limit.Retries

	// HungSince is since when the attempts have been timing out, or 0 if the last one has not.
	HungSince clock.Instant

	splitSince clock.Instant // start of the first of the latest split votes in a row, or 0
	splitFrom  clock.Instant // start of their tiebreak
	splitUntil clock.Instant // end of their tiebreak, as the latest one has set it
	proofAt    clock.Instant // from when one more attempt can show that the token which stays is a holder's, or 0
}

// Callers that start together can split the vote, which leaves the lock free. So for a limited time, the
// tiebreak, they ask again after short pauses, and these attempts use up no retries. The tiebreak lasts
//
//	min(node timeout, max(enoughSplitTime, enoughSplitAttempts × the time of an attempt))
//
// A vote that is split for longer has another cause, such as the keys of a dead process.
//
// The tiebreak begins with the first split attempt. For a call that seeks a holder it begins at the end of that attempt,
// which may have used up a node timeout: one attempt alone cannot show that a token stays.
const (
	enoughSplitTime     = 500 * time.Millisecond
	enoughSplitAttempts = 10 // for nodes that are so distant that few attempts fit into enoughSplitTime
)

// tiebreakTime returns the length of the tiebreak after a.
func (a *Attempt) tiebreakTime(nodeTimeout time.Duration) time.Duration {
	length := min(nodeTimeout, max(enoughSplitTime, enoughSplitAttempts*a.End.Sub(a.Start)))
	return length - MinDelay // A shorter rest would only allow a hot loop.
}

// rivalsEnd returns when the token that stays would be gone if it were a rival's. A rival keeps its token while it waits
// for a hung node. The tiebreak stands in for the node timeout, so that a long one does not delay the call.
func (a *Attempt) rivalsEnd(nodeTimeout time.Duration) clock.Instant {
	return a.StaysSince.Add(TimeoutsOnHungNode * a.tiebreakTime(nodeTimeout))
}

// ShowsHolder reports whether a token has stayed for longer than that of a rival's attempt.
func (a *Attempt) ShowsHolder(nodeTimeout time.Duration) bool {
	return a.StaysSince != 0 && !a.Start.Before(a.rivalsEnd(nodeTimeout))
}

// Record adds a failed attempt of a call with the given node timeout.
func (h *History) Record(a Attempt, nodeTimeout time.Duration) {
	h.Last, h.proofAt = a, 0
	if a.Cause == Split {
		h.recordSplit(nodeTimeout)
	} else {
		h.splitSince = 0
	}
	if a.TimedOut {
		h.HungSince = cmp.Or(h.HungSince, a.Start)
	} else {
		h.HungSince = 0
	}
	if h.lastUsedRetry() {
		h.Failures++
	}
}

// recordSplit is the part of Record for a split vote.
func (h *History) recordSplit(nodeTimeout time.Duration) {
	a := &h.Last
	if h.splitSince == 0 {
		h.splitSince, h.splitFrom = a.Start, a.Start
		if a.SeeksHolder {
			h.splitFrom = a.End
		}
	}
	h.splitUntil = h.splitFrom.Add(a.tiebreakTime(nodeTimeout))
	if a.ShowsHolder(nodeTimeout) { // so no further attempt can win
		h.splitUntil = min(h.splitUntil, a.End)
	}
	// Only a token from within the tiebreak is awaited, or one rival after the other could prolong the call.
	if a.StaysSince != 0 && a.StaysSince.Before(h.splitUntil) && !a.ShowsHolder(nodeTimeout) {
		h.proofAt = a.rivalsEnd(nodeTimeout)
	}
}

// AdoptHang counts the time for which the call's queue has had no answer as the call's own. since is when that
// began, or 0. The time before the call does not count.
func (h *History) AdoptHang(since, called clock.Instant) {
	switch {
	case h.Last.TimedOut: // The call keeps its own.
	case since == 0:
		h.HungSince = 0
	default:
		h.HungSince = max(since, called)
	}
}

// IsInTiebreak reports whether the last attempt was a split vote that ended within the tiebreak.
func (h *History) IsInTiebreak() bool {
	return h.Last.Cause == Split && h.Last.End.Before(h.splitUntil)
}

// lastUsedRetry reports whether the last attempt has used up a retry.
func (h *History) lastUsedRetry() bool {
	return h.Last.Cause != None && !h.Last.Unrequested && !h.IsInTiebreak()
}
