package transport

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/retry"
)

// This file chooses the error of a request that has had no result in time. It changes nothing, and decides no wait. The
// Sender's mutex must be held.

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
