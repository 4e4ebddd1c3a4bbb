package distlock

import (
	"context"
	"math"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// WithWait waits for the lock for up to d, whatever Config.MaxRetries is. The call then fails with
// the result of the last attempt and [context.DeadlineExceeded]. 0 makes one attempt, as
// [Locker.TryAcquire] does. So that a short wait gets a free lock, the first attempt may take
// Config.NodeTimeout even if d is less.
//
// Unlike a deadline of the context, it does not limit the work under the lock. It is for Acquire, Do,
// Once, AcquireAll and DoAll.
func WithWait(d time.Duration) Option {
	return func(o *acquireOptions) { o.given, o.maxWait = o.given|withWait, d }
}

// limitWait replaces the retries by a wait that ends d from now.
func (o *acquireOptions) limitWait(d time.Duration) {
	o.retries, o.waitUntil = math.MaxInt, clock.Now().Add(min(d, maxTTL))
	if d == 0 {
		o.retries = 0
	}
}

func (o *acquireOptions) isWaitOver() bool {
	return o.waitUntil != 0 && !clock.Now().Before(o.waitUntil)
}

// waitWithLimit waits for the lock until a.waitUntil.
func (a *acquisition) waitWithLimit() (*Handle, error) {
	caller := a.ctx
	if a.given&withWait != 0 && a.waitUntil.Sub(a.called) < a.nodeTimeout {
		first, cancel := context.WithTimeout(caller, a.nodeTimeout)
		defer cancel()
		a.ctx = first
		if h := a.try(); h != nil || a.isOver() {
			return a.outcome(h)
		}
	}
	rest, cancel := context.WithTimeout(caller, a.waitUntil.Sub(clock.Now()))
	defer cancel()
	a.ctx = rest
	if rest.Err() != nil {
		return a.outcome(nil)
	}
	return a.outcome(a.wait())
}
