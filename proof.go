package distlock

import (
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/queue"
	"github.com/lilith/distlock/internal/retry"
)

// This file lets the calls of one Locker share a search for an owner, which undecided.go describes.

// A proof is the attempt that a call makes once a token has had time to show that it is an owner's. The calls that have
// waited for its runoff wait for this too. Otherwise all of them would begin a search of their own at the same moment.
type proof struct {
	*queue.Runoff[failure]
	at    clock.Instant
	since map[string]clock.Instant // of that call's ownerSearch, which replaces the map instead of changing it
}

// offerProof ends the runoff of a call that is about to sleep until its proof. Only the calls that have waited for that
// runoff learn of the proof. Later calls ask for themselves, because the lock may become free meanwhile.
func (a *acquisition) offerProof() {
	if a.endRunoff == nil {
		return
	}
	result := a.failure
	result.proof = &proof{queue.NewRunoff[failure](), clock.Now().Add(a.plan.Delay), a.owners.since}
	a.endRunoff(a.history.Last.Start, result)
	a.endRunoff = result.proof.End
}

// awaitProof returns the result of another call's search for an owner, whose next attempt is p. It returns none if p is
// nil, or too late for this call.
func (a *acquisition) awaitProof(p *proof) (result failure, hasResult bool) {
	if p == nil || !p.at.Before(a.limit.ContextEnd) {
		return result, false
	}
	a.owners.since = p.since // If that call is cancelled, this one goes on with its search.
	result, hasResult = p.Await(a.ctx, a.called, p.at.Sub(clock.Now())+retry.LongestWait(a.limit.NodeTimeout))
	if result.proof != nil { // That call now watches another token.
		return a.awaitProof(result.proof)
	}
	return result, hasResult
}
