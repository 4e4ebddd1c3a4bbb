package distlock

import (
	"context"
	"sync"

	"github.com/lilith/distlock/internal/clock"
)

// handsOver reports whether one request may release a lock and acquire it for the next caller. A
// release must not wait for replicas, and a request has the context of only one caller.
func (c *Config) handsOver() bool { return c.MinReplicas == 0 && !c.NoPipelining }

// maxHandOvers is how many times in a row a lock is handed over within this process. Then it
// is released, so that other processes can get it.
const maxHandOvers = 8

// offer returns the caller that is to get the lock from the Release of h, or nil if none can take it.
// If callers of several modes wait, the nodes decide among them.
func (qs *queues) offer(h *Handle) *acquisition {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	q, handOvers := qs.byKey[h.redisKey], h.handOvers+1
	if q == nil || q.head.state != waiting || q.head.ctx.Err() != nil || handOvers > maxHandOvers {
		return nil
	}
	if q.sibling != nil || q.head.shared || h.permit >= q.head.permits {
		return nil
	}
	due := q.nextAttempt
	q.beginAttempt(receiving, clock.Now())
	if q.head.admitsSeveral() {
		q.nextAttempt = due // for the other permits
	}
	q.head.attempts++
	q.head.prepare(h.permit, handOvers)
	return q.head
}

// handOver releases the lock and acquires it for next, in one round trip.
func (h *Handle) handOver(ctx context.Context, req Request, next *acquisition) Result {
	successor := next.current.request // a copy: the store may keep it longer than next does
	req.Successor = &successor
	var once sync.Once
	returned := false
	defer func() {
		if !returned { // a hook panicked: next must not wait for ever
			once.Do(func() {
				defer h.l.queues.deliver(next, Result{}) // also if the hook panics again
				next.abandon()
			})
		}
	}()
	res := h.l.store.HandOver(ctx, req, func(res Result) {
		once.Do(func() { h.l.queues.deliver(next, res) })
	})
	returned = true
	return res
}

// deliver gives a the result of its hand-over.
func (qs *queues) deliver(a *acquisition, res Result) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	a.state, a.delivered = received, res
	a.wake()
}
