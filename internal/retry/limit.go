package retry

import (
	"math"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// Unlimited is the Retries of a call that only a time limits.
const Unlimited = math.MaxInt

// A Limit is all that bounds the wait of one call, besides its context. The call works it out once, and
// tells its queue and its Store.
type Limit struct {
	Retries     int           // after the first attempt
	Until       clock.Instant // the end of the wait, which has a last try; 0 if there is none
	NodeTimeout time.Duration
	Patience    time.Duration // of a request; 0 if NodeTimeout bounds it

	// Outage is how long the call goes on without an answer, to its own attempts or to those of its queue.
	// Then it has a last try. SetOutage sets it.
	Outage time.Duration
}

// SetOutage derives Outage from the other fields. readTimeout is how long the clients wait at most.
//
// The attempts of a patient call share one patience, but backoffs that take longer are not cut short.
// Other calls keep all their retries, each of which may take four node timeouts.
func (l *Limit) SetOutage(b Backoff, readTimeout time.Duration) {
	if l.Outage = b.Total(l.Retries); l.Patience > 0 {
		l.Outage = max(l.Outage, min(l.Patience, readTimeout))
	} else {
		l.Outage += Times(l.Retries, 4*l.NodeTimeout)
	}
}

// IsWaitOver reports whether Until has come.
func (l *Limit) IsWaitOver() bool { return l.Until != 0 && !clock.Now().Before(l.Until) }

// IsOver reports whether only a last try is left for a call that has had no answer for the given time.
func (l *Limit) IsOver(outage time.Duration) bool {
	return l.IsWaitOver() || outage > 0 && outage >= l.Outage
}

// Waited returns how much of Patience an outage has used up. While no count of retries limits the call,
// each attempt has all of it, or nodes that stay slow could never grant the lock.
func (l *Limit) Waited(outage time.Duration) time.Duration {
	if l.Retries == Unlimited && !l.IsWaitOver() {
		return 0
	}
	return outage
}
