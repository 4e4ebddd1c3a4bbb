package transport

import (
	"errors"
	"time"

	"github.com/lilith/distlock/internal/retry"
)

// This file bounds how long a caller waits for a request. The Sender's mutex must be held for the methods that are not exported.

// ErrTimeout is the reason for GiveUp once TimeLeft has returned 0.
var ErrTimeout = errors.New("no answer in time")

// deadline returns when the wait for r ends.
//
// Waiting behind other requests of this process does not count, so the time begins anew whenever the server answers
// one that is ahead of r. An attempt's wait still ends after its MaxDelay.
func (r *Request) deadline() instant {
	silence := r.silenceWithLag()
	end := max(r.since, r.progressAt()) + silence
	if r.isAttempt() {
		return min(end, max(r.since+silence, r.sentAt+r.MaxDelay))
	}
	return end
}

// progressAt returns when the server last answered a request ahead of r, as far as that has gained r time.
func (r *Request) progressAt() instant { return max(r.earlierProgressAt, r.answerAhead()) }

// keepProgress must be called before each change of r that answerAhead depends on. Otherwise r would lose the time
// that it has gained, for example when it moves from the queue into a flight.
func (r *Request) keepProgress() { r.earlierProgressAt = r.progressAt() }

// answerAhead returns when the server last answered a request that was ahead of r, or 0 if that gains r no time.
func (r *Request) answerAhead() instant {
	switch {
	case r.isUnawaited, r.isCopied: // A slow node of a quorum must build no long queue, and a copy may be stuck again.
		return 0
	case r.flight != nil:
		return r.flight.lastProgressAt
	case r.isRenewal(), r.IsEarly:
		return r.lane.renewalsAdvancedAt
	}
	// Ignore answers to renewals: they overtake r, and could prolong its wait for ever.
	return r.lane.othersAdvancedAt
}

// longestSilence returns how long r waits without an answer. Patience only lengthens that.
func (r *Request) longestSilence() time.Duration {
	wait := retry.LongestWait(r.Timeout)
	if r.wasSilent && r.lane.answeredAt < r.sentAt {
		wait = retry.WaitOnSilentNode(r.Timeout)
	}
	return max(wait, min(r.Patience, r.lane.readTimeout)-r.Waited)
}

// TimeLeft returns how long a caller still waits for r, or 0. It may have grown when that time has passed.
func (r *Request) TimeLeft() time.Duration {
	r.sender.mu.Lock()
	defer r.sender.mu.Unlock()
	return max(r.deadline()-r.sender.now(), 0)
}

// Unawaited says that no caller needs the answer to r. Its patience ends, and from now on the time behind other
// requests counts too.
func (r *Request) Unawaited() {
	r.sender.mu.Lock()
	defer r.sender.mu.Unlock()
	r.keepProgress()
	r.isUnawaited, r.Patience = true, 0
}

// Await says that a caller needs the answer to r, and replaces its Patience.
func (r *Request) Await(patience time.Duration) {
	r.sender.mu.Lock()
	defer r.sender.mu.Unlock()
	r.isUnawaited, r.Patience = false, patience
}
