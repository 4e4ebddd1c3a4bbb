package distlock

import (
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// A waiter is the part of an acquisition that belongs to its queue.
type waiter struct {
	queue     *queue // nil outside a queue
	state     waiterState
	signal    chan struct{} // capacity 1: the state or the time to sleep has changed
	waitStart clock.Instant // since when its backoffs count: see retryDeadline
	delivered Result        // of the hand-over, in the state received

	// Those of the queue when it joined.
	attemptsBefore int
	busyBefore     time.Duration
}

// A waiterState is the state of a caller in a queue:
//
//	waiting     → attempting   the next attempt of the head is due
//	waiting     → receiving    a Release hands the lock to the head
//	waiting     → done         the context, Close, a permanent error or retryDeadline ends the wait
//	attempting  → waiting      the attempt has failed
//	receiving   → received     the nodes have answered
//	received    → waiting      they did not grant the lock
//
// A caller leaves the queue from attempting or received, with the lock or after its last attempt, or from done.
type waiterState uint8

const (
	waiting    waiterState = iota // sleeps, or is about to
	attempting                    // its request is in flight
	receiving                     // a Release is acquiring the lock for it
	received                      // the nodes have answered
	done                          // it gives up
)

// wake ends the sleep of the caller.
func (w *waiter) wake() {
	select {
	case w.signal <- struct{}{}:
	default:
	}
}

// retryDeadline returns when a may give up: after the backoffs and the attempts that it would make alone. Those of its queue
// take as long, but new callers cause more of them.
func (a *acquisition) retryDeadline(now clock.Instant) clock.Instant {
	busy := a.queue.busy - a.busyBefore
	if since := a.queue.busySince; since != 0 {
		busy += now.Sub(since)
	}
	longest := 2 * a.nodeTimeout // of an attempt on nodes that answer
	return a.waitStart.Add(a.l.cfg.retryBudget(a.retries) + min(busy, longest+times(a.retries, longest)))
}
