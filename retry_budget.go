package distlock

import (
	"time"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/retry"
)

// A budget is a caller's Config.MaxRetries, turned into time. Callers in a queue share the attempts
// of its head, and wake-ups and new callers make those attempts early. To count them would end a
// wait too soon, so each caller waits for as long as its own retries would take.
type budget struct {
	start clock.Instant // since when the caller's backoffs count

	// What the queue had spent when the caller joined.
	attemptsBefore int
	busyBefore     time.Duration
}

// An attemptCounter adds up the attempts of a queue and their time. Hand-overs count too.
type attemptCounter struct {
	attempts  int           // that have ended
	busy      time.Duration // that they took in all
	busySince clock.Instant // start of the attempt in flight; 0 if there is none
}

func (c *attemptCounter) begin(now clock.Instant) { c.busySince = now }

func (c *attemptCounter) end(now clock.Instant) {
	c.attempts++
	c.busy, c.busySince = c.busy+now.Sub(c.busySince), 0
}

// discard ends the attempt in flight without counting it.
func (c *attemptCounter) discard() { c.busySince = 0 }

// newBudget returns the budget of a caller that joins now, and whose backoffs count from start.
func (c *attemptCounter) newBudget(start clock.Instant) budget {
	return budget{start: start, attemptsBefore: c.attempts, busyBefore: c.busy}
}

// sharedAttempts returns how many attempts of its queue have ended since a joined.
func (a *acquisition) sharedAttempts() int { return a.queue.spent.attempts - a.budget.attemptsBefore }

// retryDeadline returns when a may give up: after the backoffs of its own retries, plus the time
// that its queue has spent in attempts since a joined. That time is capped at what a's own attempts
// could take, so that new arrivals, which cause more attempts, cannot extend the wait forever.
func (a *acquisition) retryDeadline(now clock.Instant) clock.Instant {
	spent := &a.queue.spent
	busy := spent.busy - a.budget.busyBefore
	if spent.busySince != 0 {
		busy += now.Sub(spent.busySince)
	}
	longest := 2 * a.nodeTimeout // of an attempt on nodes that answer
	return a.budget.start.Add(a.l.cfg.backoff().Total(a.retries) + min(busy, longest+retry.Times(a.retries, longest)))
}

// followerDeadline returns until when the follower a sleeps. If that is not after now, a gives up.
// It waits for the result of an attempt that is in flight before its retry deadline, and for at
// least one result in any case.
func (a *acquisition) followerDeadline(now clock.Instant) clock.Instant {
	deadline := a.retryDeadline(now)
	attemptInTime := a.queue.spent.busySince != 0 && now.Before(deadline)
	if attemptInTime || a.sharedAttempts() == 0 {
		return max(deadline, now.Add(a.l.cfg.backoff().Delay(1)))
	}
	return deadline
}

// mayGiveUp reports whether the head a may leave after its last attempt, which wake-ups and other
// callers may have made early. Jitter can halve each backoff, so a caller that is alone may leave
// after half of its budget.
func (qs *queues) mayGiveUp(a *acquisition) bool {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	now := clock.Now()
	deadline := a.retryDeadline(now)
	if len(a.queue.followers) == 0 {
		deadline = deadline.Add(-a.l.cfg.backoff().Total(a.retries) / 2)
	}
	return !now.Before(deadline)
}

// retryTime returns when the head a tries again after a failed attempt: after delay, or earlier if
// the budget of a or of the newest caller calls for it.
func (a *acquisition) retryTime(now clock.Instant, delay time.Duration) clock.Instant {
	t := now.Add(delay)
	if deadline := a.retryDeadline(now); a.counter.Failures > a.retries && now.Before(deadline) {
		t = min(t, deadline) // the last attempt: see mayGiveUp
	}
	if followers := a.queue.followers; len(followers) > 0 {
		// The newest caller would try more often than a, which may have waited for long.
		if newest := followers[len(followers)-1]; newest.state == waiting {
			nominal := a.l.cfg.backoff().Delay(newest.sharedAttempts())
			t = min(t, now.Add(max(a.current.jitter.Shorten(nominal), retry.MinDelay)))
		}
	}
	return t
}
