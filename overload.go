package distlock

import (
	"context"
	"time"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/health"
)

// This file keeps calls from nodes that have more requests than they can answer in time. It can delay or fail
// a call, but cannot grant a lock. Package health has the rules.

const overloaded = "not sent: Redis or this process is overloaded"

// longSilence is how long a server that is only busy may take from one answer to the next.
const longSilence = time.Second

// sheds reports whether a new call fails at once, because the calls before it need more than its time.
func (l *Locker) sheds(ctx context.Context, key string) bool {
	deadline, hasDeadline := ctx.Deadline()
	store, ok := l.store.(healthStore)
	return hasDeadline && ok && ctx.Err() == nil &&
		store.IsTooBusy(l.cfg.KeyPrefix+key, health.Sheds, health.Demand{Within: time.Until(deadline), Silence: longSilence})
}

// awaitAdmission waits while the nodes are overloaded, and reports whether the call may ask them. The
// attempts of a call share half of its TTL for that.
func (a *acquisition) awaitAdmission() bool {
	store, ok := a.l.store.(healthStore)
	if !ok {
		return true
	}
	timeout := a.limit.NodeTimeout
	d := health.Demand{Within: min(a.limit.Patience, a.l.readTimeout), Silence: longSilence}
	if a.limit.Patience == 0 { // After this silence, a request to a node that hangs still ends within four node timeouts.
		d = health.Demand{Within: 3 * timeout, Silence: timeout * 5 / 2}
	}
	hasRoom := func() bool {
		if deadline, ok := a.ctx.Deadline(); ok {
			d.Within = min(d.Within, time.Until(deadline))
		}
		return !store.IsTooBusy(a.redisKey, health.Delays, d)
	}
	if hasRoom() {
		return true
	}
	ctx, cancel := context.WithTimeout(a.ctx, max(a.ttl/2-clock.Since(a.called), timeout))
	defer cancel()
	defer context.AfterFunc(a.l.open, cancel)()
	return store.Gate(a.redisKey).Wait(ctx, hasRoom)
}
