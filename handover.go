package distlock

import (
	"context"
	"sync"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/owner"
)

// A handOver is an attempt that a holder makes for a waiting call, in one request with its own
// release. The attempt and its result stay together, and do not pass through the queue. So the
// waiter cannot pair a grant with the term of another request, whatever the queue does.
type handOver struct {
	attempt attempt
	result  backend.AcquireResult
}

// A lock is handed over within this process only so many times in a row, and only while those leases
// are short. Then it is released, so that other processes can get it. Beside a long lease, the round
// trip that a hand-over saves is nothing.
const (
	maxHandOvers = 8
	maxKept      = 100 * time.Millisecond // of the leases together
)

// keptFor returns for how long this process has had the lock without releasing it.
func (h *Handle) keptFor() time.Duration { return h.kept + clock.Since(h.granted) }

// successor returns the waiting call to which h must hand its lock over, with the attempt for that call.
// It returns nil if there is none. ctx is that of the release.
func (h *Handle) successor(ctx context.Context) (*acquisition, *handOver) {
	// With MinReplicas a grant waits for replicas, and a release must not. A hand-over may be sent
	// twice, and the release of another library's token must not.
	if h.l.cfg.MinReplicas > 0 || h.resumed && !owner.IsValue(h.token) || h.handOvers >= maxHandOvers {
		return nil, nil
	}
	// The queue only proposes a call. Check that the call wants this key and may hold this permit.
	next, ok := h.l.queues.Head(h.redisKey)
	if !ok || next.redisKey != h.redisKey || next.mode.Shared || h.permit >= next.mode.Permits || h.keptFor() >= maxKept {
		return nil, nil
	}
	if !h.l.sameKeys(ctx, next.ctx) { // The hooks of the client see only ctx.
		return nil, nil
	}
	ho := &handOver{attempt: attempt{permit: h.permit, handOvers: h.handOvers + 1, kept: h.keptFor()}}
	if !next.waiter.BeginHandOver(func() { ho.attempt.number = next.attempts + 1 }) {
		return nil, nil // next is busy or has left meanwhile; the plain release wakes the head
	}
	return next, ho
}

// handOver releases the lock and makes the attempt of ho on behalf of next, in one round trip. It
// returns the result of the release.
func (h *Handle) handOver(ctx context.Context, req backend.ReleaseRequest, next *acquisition, ho *handOver) backend.ReleaseResult {
	next.prepare(&ho.attempt)
	req.MajorityTimeout = 0 // the waiting callers need the result soon
	var once sync.Once
	returned := false
	defer func() {
		if !returned { // a hook has panicked, and next must not wait forever
			once.Do(func() {
				defer next.deliver(ho, backend.AcquireResult{}) // also if the hook panics again
				next.abandon(&ho.attempt)
			})
		}
	}()
	res := h.l.store.HandOver(ctx, backend.HandOverRequest{
		Release: req, Acquire: ho.attempt.request,
		OnAcquired: func(acquired backend.AcquireResult) { once.Do(func() { next.deliver(ho, acquired) }) },
	})
	returned = true
	return res
}

// deliver gives the sleeping call a the hand-over ho with its result, and wakes the call. If the call
// has left, deliver releases the grant. Only one of deliver and receive can take ho, so the grant is never
// both used and released, whatever the queue reports.
func (a *acquisition) deliver(ho *handOver, res backend.AcquireResult) {
	ho.result = res
	a.handedOver.Store(ho)
	if a.waiter.FinishHandOver() || !a.handedOver.CompareAndSwap(ho, nil) {
		return
	}
	if res.Verdict == backend.Agreed {
		a.abandon(&ho.attempt)
	}
	a.l.queues.Wake(a.redisKey)
}

// receive makes the delivered hand-over the current attempt, as if the call had made it itself, and returns its result.
func (a *acquisition) receive() backend.AcquireResult {
	ho := a.handedOver.Swap(nil)
	a.current = ho.attempt
	return ho.result
}
