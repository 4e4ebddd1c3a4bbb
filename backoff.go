package distlock

import (
	"math/bits"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// minBackoff prevents a hot loop if Config.RetryDelay is tiny.
const minBackoff = time.Millisecond

// backoff returns the nominal delay after the given number of failures.
func (c *Config) backoff(failures int) time.Duration {
	delay := max(min(c.RetryDelay, c.MaxRetryDelay), minBackoff)
	for i := 1; i < failures && delay < c.MaxRetryDelay; i++ {
		delay = min(2*delay, c.MaxRetryDelay)
	}
	return delay
}

// retryDelay returns how long to wait after a failed attempt, at most limit, and calls the Waiting
// hook. After a failed hand-over the delay is 0, because the lock was released.
func (a *acquisition) retryDelay(limit time.Duration) time.Duration {
	delay := min(a.backoff(), limit)
	if a.current.handOvers > 0 {
		delay = 0
	}
	if a.l.trace.Waiting != nil {
		a.l.trace.Waiting(Event{
			Context: a.ctx, Key: a.key, Attempt: a.attempts, Delay: delay, TTL: a.ttl, Err: a.last.Verdict.err(),
		})
	}
	return delay
}

// backoff returns the delay after the last attempt. It is short while the vote is split, and
// otherwise exponential, but ends with the lease of the present owner.
func (a *acquisition) backoff() time.Duration {
	now := clock.Now()
	if left := a.splitTime(now); left > 0 {
		// Callers that split a vote pause for random times. The range grows with the time
		// passed, so that soon one of them is alone for a round trip.
		return a.random(min(max(4*now.Sub(a.splitSince), minBackoff), left))
	}
	delay := a.jittered(a.l.cfg.backoff(a.failures))
	if a.last.Remaining > 0 {
		// Redis rounds the remaining time to 1 ms. Waiters of several processes see the same
		// end, so spread them.
		free := a.last.Remaining + time.Millisecond + a.random(time.Millisecond)
		if free <= delay {
			delay, a.splitSince = free, 0 // a vote that is split then starts a new series
		}
	}
	return max(delay, minBackoff)
}

// splitTime returns for how long a split vote is still tried again soon. Such attempts do not
// count against the retries. They end after the node timeout, or earlier if that is very long.
func (a *acquisition) splitTime(now clock.Instant) time.Duration {
	if a.splitSince == 0 {
		return 0
	}
	enough := max(500*time.Millisecond, 10*now.Sub(a.current.start))
	return min(a.nodeTimeout, enough) - now.Sub(a.splitSince) - minBackoff
}

// jittered returns a random duration between half of nominal and all of it.
func (a *acquisition) jittered(nominal time.Duration) time.Duration {
	return nominal - a.random(nominal/2)
}

// random returns a duration from 0 to limit. All randomness comes from the token of the last
// attempt, so that a test with a fixed source of tokens is repeatable.
func (a *acquisition) random(limit time.Duration) time.Duration {
	part, _ := bits.Mul64(a.current.jitter, uint64(limit+1))
	return time.Duration(part)
}
