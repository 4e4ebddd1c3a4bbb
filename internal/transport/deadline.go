package transport

import (
	"errors"
	"fmt"
	"time"
)

// This file bounds how long a caller waits for a request. It changes no result.

// ErrTimeout is the reason for GiveUp once Poll has returned 0.
var ErrTimeout = errors.New("no answer in time")

// deadline returns when the wait for r ends. r.mu must be held.
//
// A server gets one timeout to answer, and two and a half more for a new connection. A silent
// server gets one and a quarter in all. That leaves a margin for late timers below the four, and one
// and a half, that Config.NodeTimeout promises. Patience only lengthens the wait.
func (r *Request) deadline() instant {
	health := &r.queue.health
	if r.state == queued && !r.forgotten {
		r.since = max(r.since, health.latest().answeredAt) // a queue that advances costs no time
	}
	wait := longestWait(r.Timeout)
	if health.isSilentAt(r.since) {
		wait = r.Timeout * 5 / 4
	}
	return r.since + max(wait, r.patience()-r.Waited)
}

func longestWait(timeout time.Duration) time.Duration { return timeout * 7 / 2 }

// TimeoutWithin returns the longest Timeout with which the wait for a request ends within d.
func TimeoutWithin(d time.Duration) time.Duration { return d / 7 * 2 }

// patience returns Patience, as far as the client would wait. r.mu must be held.
func (r *Request) patience() time.Duration { return min(r.Patience, r.queue.readTimeout) }

// Hurry ends the Patience of r.
func (r *Request) Hurry() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.Patience = 0
}

// Poll returns how long a caller may sleep before it polls again, or 0 if the time for r is over.
// If the answer is overdue, Poll has r sent on other connections.
func (r *Request) Poll() time.Duration {
	r.mu.Lock()
	now, deadline, f := r.queue.sender.now(), r.deadline(), r.flight
	mayResend := r.state == sending && f != nil && !r.resent && !r.queue.health.hangsSince(r.since)
	r.mu.Unlock()

	next := min(deadline, now+r.Timeout)
	if mayResend && now < deadline {
		if overdue := f.overdueAt(r.Timeout); now < overdue {
			next = min(next, overdue)
		} else {
			f.resend()
		}
	}
	return max(next-now, 0)
}

// Forget says that no caller waits for r. From now on its time in the queue counts, so that a slow
// node of a quorum builds no backlog.
func (r *Request) Forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.deadline() // brings since up to date
	r.forgotten, r.Patience = true, 0
}

// timeoutError says how far r has come. r.mu must be held.
func (r *Request) timeoutError() error {
	q, limit := r.queue, r.Timeout.String()
	if patience := r.patience(); patience == q.readTimeout {
		limit = patience.String() + " (the read timeout)"
	} else if patience > 0 {
		limit = patience.Round(time.Millisecond).String() + " (half of the lease)"
	}
	switch cause := q.health.latest().connectErr; {
	case r.resent || r.flight != nil && r.flight.isWritten():
		return fmt.Errorf("no answer within %s", limit)
	case cause != nil:
		return fmt.Errorf("no connection within %s: %w", limit, cause)
	case q.poolIsFull():
		return fmt.Errorf("no free connection within %s: all of the client's connection pool is in use", limit)
	case r.state != sending:
		return fmt.Errorf("no answer within %s to earlier requests, so this one was not sent", limit)
	}
	return fmt.Errorf("no connection within %s", limit)
}

// restartClock gives r its time anew, after an answer that asks for another request.
func (r *Request) restartClock() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.since = r.queue.sender.now()
}
