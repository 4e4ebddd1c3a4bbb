package queue

import (
	"cmp"
	"slices"
	"time"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/retry"
)

// This file keeps the accounts from which package retry works out how long a caller goes on.

// A budget has the point from which the retries of a caller count.
type budget struct {
	start clock.Instant // see retry.Queue.BudgetStart

	// What the queue had spent when the caller joined.
	attemptsBefore int
	busyBefore     time.Duration
}

// An attemptCounter adds up the attempts of a queue and their time. Hand-overs count too.
type attemptCounter struct {
	attempts  int           // finished ones
	busy      time.Duration // their total duration
	endedAt   clock.Instant // of the latest finished one
	busySince clock.Instant // start of the attempt in flight; 0 if there is none
	hungSince clock.Instant // start of the first of the latest attempts in a row that timed out, or 0
	pauseEnd  clock.Instant // of the latest pause of a server that the head has sat out, or 0
}

func (c *attemptCounter) begin(now clock.Instant) { c.busySince = now }

func (c *attemptCounter) end(now clock.Instant) {
	c.attempts++
	c.endedAt = now
	c.busy, c.busySince, c.hungSince = c.busy+now.Sub(c.busySince), 0, 0
}

// discard ends the attempt in flight without counting it. The queue has had no answer to it.
func (c *attemptCounter) discard() {
	c.hungSince, c.busySince = c.unansweredSince(), 0
}

// unansweredSince returns since when the queue has been asking without an answer, or 0. A pause does not count.
func (c *attemptCounter) unansweredSince() clock.Instant {
	since := cmp.Or(c.hungSince, c.busySince)
	if since == 0 || c.pauseEnd.Before(since) {
		return since
	}
	return min(c.pauseEnd, clock.Now())
}

// NotePause records that the attempt of w waits until end, because a server has just started. If w is the head, its followers
// wait too. They must not take that time for a hang, or those with a short TTL would use up their last try.
func (w *Waiter[C, R]) NotePause(end clock.Instant) {
	w.table.mu.Lock()
	defer w.table.mu.Unlock()
	if w.asksForAll() {
		w.queue.spent.pauseEnd = end
	}
}

// newBudget returns the budget of a caller that joins now, and whose backoffs count from start.
func (c *attemptCounter) newBudget(start clock.Instant) budget {
	return budget{start: start, attemptsBefore: c.attempts, busyBefore: c.busy}
}

// allowForPause is called when the attempt in flight ends. If it has hung, the followers keep their retries, as they
// would have with an attempt of their own. Otherwise all of them would give up, or make their last try together, just
// when the nodes are back. Limit.MaxHang bounds the time of a hang instead.
func (q *queue[C, R]) allowForPause(now clock.Instant) {
	const shortestHang = 10 * time.Millisecond // A hot key must not visit all of its followers for each lease.
	began := q.spent.busySince
	if began == 0 || now.Sub(began) < shortestHang {
		return
	}
	for _, f := range q.followers {
		hung := now.Sub(max(began, f.joined)) - f.caller.LongestAttempt()
		f.budget.start = f.budget.start.Add(max(hung, 0))
	}
}

// attemptsSinceJoining returns how many attempts of its queue have ended since w joined.
func (w *Waiter[C, R]) attemptsSinceJoining() int {
	return w.queue.spent.attempts - w.budget.attemptsBefore
}

// Facts returns what the caller needs to know of its queue for its next plan. It must be the caller's turn.
func (w *Waiter[C, R]) Facts() retry.Queue {
	w.table.mu.Lock()
	defer w.table.mu.Unlock()
	q, now := w.queue, clock.Now()
	facts := retry.Queue{
		Place: retry.Follower, IsAlone: len(q.followers) == 0, Cause: q.last.Cause, SkipsLastTry: w.skipsLastTry(now),
		BudgetStart: w.budget.start, Attempts: w.attemptsSinceJoining(),
		Busy: q.spent.busy - w.budget.busyBefore, AskedAt: q.spent.busySince,
	}
	if facts.AskedAt != 0 {
		facts.Busy += now.Sub(facts.AskedAt)
	}
	if w.asksForAll() {
		facts.Place = retry.Head
		for _, f := range slices.Backward(q.followers) {
			if !f.caller.CanSkipEarlyRetries {
				facts.NewcomerFailures = f.attemptsSinceJoining()
				break
			}
		}
	}
	return facts
}
