package transport

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/retry"
)

// This file bounds how long a caller waits for a request, and explains why it had no result in time. The
// Sender's mutex must be held for the methods that are not exported.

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

// blame returns the error for a caller that leaves because of reason. The end of its context blames the server only
// after a long wait. A deadline also does so if the server is known to be silent or overloaded.
func (r *Request) blame(reason error, now instant) error {
	if errors.Is(reason, ErrTimeout) {
		return r.timeoutError(now, r.limit())
	}
	waited := now - r.sentAt
	hasWaitedLong := waited >= max(r.Timeout, min(2*r.lane.window.RoundTrip, retry.LongestWait(r.Timeout))) ||
		r.Waited >= retry.LongestWait(r.Timeout) // an earlier step of the call was
	isInTrouble := r.lane.state(now).IsSilent() || r.isCrowdedOut(now)
	if hasWaitedLong || isInTrouble && !errors.Is(r.Context.Err(), context.Canceled) {
		return r.timeoutError(now, TimeoutError{Missing: NoAnswer, Limit: waited.Round(time.Millisecond), LimitBy: ByContext})
	}
	return reason
}

// limit returns the setting that ends the wait for r.
func (r *Request) limit() TimeoutError {
	switch {
	case r.Patience >= r.lane.readTimeout:
		return TimeoutError{Missing: NoAnswer, Limit: r.lane.readTimeout, LimitBy: ByReadTimeout}
	case r.Patience > 0:
		return TimeoutError{Missing: NoAnswer, Limit: r.Patience.Round(time.Millisecond), LimitBy: ByLease}
	}
	return TimeoutError{Missing: NoAnswer, Limit: r.Timeout, LimitBy: ByNodeTimeout}
}

// isCrowdedOut reports whether r has spent most of its time behind requests that the server has answered.
func (r *Request) isCrowdedOut(now instant) bool {
	lastProgressAt := r.progressAt()
	if r.flight == nil {
		lastProgressAt = r.lane.answeredAt
	}
	return lastProgressAt-r.since > now-lastProgressAt
}

// timeoutError returns the error of r, whose time is over at limit. A request that waits for replicas follows an
// answer of the master, so it blames the replicas, unless the master has failed since.
func (r *Request) timeoutError(now instant, limit TimeoutError) error {
	if r.isCrowdedOut(now) {
		return &TimeoutError{Missing: NoAnswer, Limit: (now - r.sentAt).Round(time.Millisecond), Cause: health.ErrOverloaded}
	}
	err := r.whatIsMissing(&limit)
	if r.Replicas.Count > 0 && !r.hasMasterFailed(now) {
		return fmt.Errorf("%w: %w", health.ErrUnconfirmed, err)
	}
	return err
}

// hasMasterFailed reports whether a dial has failed, or the answer that the master owes at the end of WAIT is overdue.
func (r *Request) hasMasterFailed(now instant) bool {
	const minDelay = 200 * time.Millisecond // Redis looks for expired waits ten times a second.
	l, f := r.lane, r.flightAhead()
	delay := l.window.RoundTrip + max(r.Timeout, minDelay)
	owesAnswer := f != nil && f.isWritten && now > f.since+l.replicasTime(f.replicas)+delay
	return l.dialErr != nil || r.timesStuck > 0 || owesAnswer
}

// flightAhead returns the flight of r, or else the oldest one that r waits for, or nil.
func (r *Request) flightAhead() *flight {
	if r.flight == nil && len(r.lane.flights) > 0 {
		return r.lane.flights[0]
	}
	return r.flight
}

// whatIsMissing completes err by how far r has come.
func (r *Request) whatIsMissing(err *TimeoutError) error {
	l, f := r.lane, r.flightAhead()
	main, pipelines := l.pools()
	isWritten := f != nil && f.isWritten
	switch {
	case r.isCopied || r.flight != nil && isWritten:
	case l.dialErr != nil:
		err.Missing, err.Cause = NoConnection, l.dialErr
	case main.inUse >= main.size && pipelines.inUse >= pipelines.size:
		err.Missing = NoFreeConnection
		return fmt.Errorf("%w: all of the client's connection pool is in use", err)
	case f == nil || isWritten:
		return fmt.Errorf("this request was not sent, because earlier requests got %w", err)
	default:
		err.Missing = NoConnection
	}
	return err
}
