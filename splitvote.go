package distlock

import (
	"cmp"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/queue"
	"github.com/lilith/distlock/internal/retry"
)

// This file tells an owner from rivals, so that no call skips its work or reports ErrHeld while nobody has the lock.
//
// Both can split the vote. Rivals that start together each get a minority, and none has the lock. An owner shows on a
// minority if the rest of its majority does not answer. But an owner's token stays, and a rival's ends with its attempt.

// An ownerSearch is what the failed attempts of a call have shown of other owners.
type ownerSearch struct {
	hasFound bool                     // another owner has had the lock during the call; only noteOwner sets it
	since    map[string]clock.Instant // for each suspect of the previous attempt, the start of the first attempt that met it
}

// noteOwner records that the call has learned of another owner. That holds for the rest of the call.
func (s *ownerSearch) noteOwner() { s.hasFound = true }

// noteSuspects adds the suspects of the attempt that began at start, and returns retry.Attempt.StaysSince.
func (s *ownerSearch) noteSuspects(start clock.Instant, suspects [][]string) (staysSince clock.Instant) {
	since := make(map[string]clock.Instant)
	for _, tokens := range suspects {
		oldest := start
		for _, token := range tokens {
			since[token] = cmp.Or(s.since[token], start)
			oldest = min(oldest, since[token])
		}
		staysSince = max(staysSince, oldest) // Each permit needs an owner.
	}
	s.since = since
	if staysSince == start {
		return 0
	}
	return staysSince
}

// seekOwner completes the records of the current attempt with what it shows of an owner. suspects are those of its result.
// It reports whether the call has any sign of an owner, or cannot tell yet.
//
// Only a call that skips its work waits until that is certain. For any other call, a token that has stayed is enough.
func (a *acquisition) seekOwner(f *failure, failed *retry.Attempt, suspects [][]string) (mayHaveOwner bool) {
	if f.cause == retry.Held {
		a.owners.noteOwner()
	}
	if a.owners.hasFound {
		f.hasOwner = a.SkipsIfHeld
		return true
	}
	staysSince := a.owners.noteSuspects(failed.Start, suspects)
	if a.SkipsIfHeld {
		failed.SeeksOwner, failed.StaysSince = true, staysSince
		f.hasOwner = failed.ShowsOwner(a.limit.NodeTimeout) && !f.isWithheld
	}
	return staysSince != 0 || a.history.Last.Cause != retry.Split
}

// isUndecided reports whether nothing but a split vote was in the way of the call, so that f does not mean another owner.
func (a *acquisition) isUndecided(f *failure) bool {
	switch {
	case f.cause != retry.Split, f.isWithheld, a.owners.hasFound:
		return false
	case a.SkipsIfHeld:
		return !f.hasOwner
	}
	return f.lacksOwner
}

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
