package retry

import (
	"context"
	"math"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

const (
	// Unlimited is the Retries of a call that only a time limits.
	Unlimited = math.MaxInt

	// Never is later than any wait ends, and early enough that adding a duration does not overflow.
	Never clock.Instant = math.MaxInt64 / 2

	// TimeoutsPerRequest is how many node timeouts a request to a hung node may take, as Config.NodeTimeout promises.
	TimeoutsPerRequest = 4
)

// A Limit is all that bounds one call. The call works it out once, and its plans, its queue and its requests read it.
type Limit struct {
	Retries  int           // after the first attempt
	Until    clock.Instant // the end of WithWait or WaitForLock, when a last try is due; or Never
	Deadline clock.Instant // Until, or the deadline of the context if that is earlier: see SetDeadline

	NodeTimeout time.Duration
	Patience    time.Duration // how long a request may wait for a majority; 0 if NodeTimeout bounds it

	// MaxOutage is how long the call goes on without an answer, to its own attempts or to those of its queue.
	// Then it has a last try. See SetMaxOutage.
	MaxOutage time.Duration
}

// SetDeadline derives Deadline from Until and the context of the call.
func (l *Limit) SetDeadline(ctx context.Context) {
	l.Deadline = l.Until
	if deadline, has := ctx.Deadline(); has {
		l.Deadline = min(l.Until, clock.Now().Add(min(time.Until(deadline), Forever)))
	}
}

// SetMaxOutage derives MaxOutage from the other fields. readTimeout is how long the clients wait at most.
//
// With a Patience, all attempts share it, but backoffs that take longer are not cut short. Without one, the call
// keeps all its retries, however long each takes.
func (l *Limit) SetMaxOutage(b Backoff, readTimeout time.Duration) {
	backoffs := b.Total(l.Retries)
	if l.Patience > 0 {
		l.MaxOutage = max(backoffs, min(l.Patience, readTimeout))
	} else {
		l.MaxOutage = backoffs + Times(l.Retries, TimeoutsPerRequest*l.NodeTimeout)
	}
}

// IsWaitOver reports whether Until has come.
func (l *Limit) IsWaitOver() bool { return !clock.Now().Before(l.Until) }

// PatienceUsed returns how much of Patience an outage has used up. outageSince is 0 if there is none. While no count of
// retries limits the call, each attempt has all of Patience, or nodes that stay slow could never grant the lock.
func (l *Limit) PatienceUsed(outageSince clock.Instant) time.Duration {
	if outageSince == 0 {
		return 0
	}
	if l.Retries == Unlimited && !l.IsWaitOver() {
		return 0
	}
	return clock.Since(outageSince)
}
