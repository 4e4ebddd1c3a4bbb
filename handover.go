package distlock

import (
	"context"
	"sync"
)

// A handOver is an attempt that a holder makes for a waiting call, in one request with its own
// release. The attempt and its result stay together, and do not pass through the queue. So the
// waiter cannot pair a grant with the term of another request, whatever the queue does.
type handOver struct {
	attempt attempt
	result  Result
}

// maxHandOvers is how many times in a row a lock is handed over within this process. Then it is
// released, so that other processes can get it.
const maxHandOvers = 8

// successor returns the waiting call to which h must hand its lock over, or nil if there is none.
func (h *Handle) successor() *acquisition {
	// With MinReplicas a grant waits for replicas, and a release must not. With NoPipelining each
	// request needs the context of its own caller.
	if h.l.cfg.MinReplicas > 0 || h.l.cfg.NoPipelining || h.handOvers >= maxHandOvers {
		return nil
	}
	// The queue only proposes a call. Check that the call wants this key and may hold this permit.
	next, ok := h.l.queues.Head(h.redisKey)
	if !ok || next.redisKey != h.redisKey || next.mode.Shared || h.permit >= next.mode.Permits {
		return nil
	}
	if !next.waiter.BeginHandOver() {
		return nil // next is busy or has left meanwhile; the plain release wakes the head
	}
	return next
}

// handOver releases the lock and asks for it on behalf of next, in one round trip. It returns the
// result of the release.
func (h *Handle) handOver(ctx context.Context, req Request, next *acquisition) Result {
	ho := &handOver{attempt: attempt{number: next.attempts + 1, permit: h.permit, handOvers: h.handOvers + 1}}
	next.prepare(&ho.attempt)
	req.Successor = new(ho.attempt.request) // a copy, because the Handle is built from the original
	var once sync.Once
	returned := false
	defer func() {
		if !returned { // a hook has panicked, and next must not wait forever
			once.Do(func() {
				defer next.deliver(ho, Result{}) // also if the hook panics again
				next.abandon(&ho.attempt)
			})
		}
	}()
	res := h.l.store.HandOver(ctx, req, func(granted Result) {
		once.Do(func() { next.deliver(ho, granted) })
	})
	returned = true
	return res
}

// deliver gives the sleeping call a the hand-over ho with its result, and wakes the call.
func (a *acquisition) deliver(ho *handOver, res Result) {
	ho.result = res
	a.handedOver = ho
	a.waiter.FinishHandOver()
}

// receive judges the delivered hand-over as if the call had made that attempt itself.
func (a *acquisition) receive() *Handle {
	ho := a.handedOver
	a.handedOver = nil
	a.attempts++
	a.current = ho.attempt
	return a.finish(ho.result)
}
