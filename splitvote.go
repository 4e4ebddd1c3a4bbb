package distlock

import (
	"cmp"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/queue"
	"github.com/lilith/distlock/internal/retry"
)

// This file decides what a split vote means for a call. The vote is split if the nodes of a quorum do
// not grant the lock, although no single token is on a majority. That has two possible causes:
//
//   - Rivals. Callers that start together each get a minority, and nobody has the lock.
//   - An owner, which is a caller that does have the lock. It shows on only a minority if the rest
//     of its majority does not answer.
//
// TryDo may skip its work only for an owner, or the work would be done by nobody. Time tells the two
// apart, because a rival removes its token when its attempt fails, and an owner's token stays. A token
// is a suspect if it would have a majority together with the nodes that have not voted.
//
// For example, node A refuses with the token X, node B grants, and node C is down. X is a suspect,
// because it may be on C too. If later attempts find X gone, it was a rival's. If X is still on A
// after the longest time that a rival's attempt can take, it is an owner's. Package retry computes
// that time, and calls the attempt at its end the proof.

// An ownerSearch is what the failed attempts of one call have shown of other owners.
type ownerSearch struct {
	hasFound bool // another owner has had the lock during the call; only noteOwner sets it

	// since has the suspects of the latest attempt. For each, it has the start of the first attempt
	// from which all attempts have met that token.
	since map[string]clock.Instant
}

// noteOwner records that the call has learned of another owner. No later split vote undoes that.
func (s *ownerSearch) noteOwner() { s.hasFound = true }

// noteSuspects records the suspects of the attempt that began at start, and forgets each token that is
// not among them. suspects has one list for a plain lock, and one for each undecided permit of a
// semaphore. It returns since when a token has stayed in every list, or 0 if some list has only new
// tokens or none.
func (s *ownerSearch) noteSuspects(start clock.Instant, suspects [][]string) (staysSince clock.Instant) {
	since := make(map[string]clock.Instant)
	for _, tokens := range suspects {
		oldest := start
		for _, token := range tokens {
			since[token] = cmp.Or(s.since[token], start)
			oldest = min(oldest, since[token])
		}
		staysSince = max(staysSince, oldest) // A semaphore is held only if each permit has an owner.
	}
	s.since = since
	if staysSince == start {
		return 0
	}
	return staysSince
}

// seekOwner is called after each failed attempt, with the suspects of its result. It adds what is known
// of an owner to f, for the call's error, and to failed, for the plan of its next attempt.
//
// A call that would skip its work must be certain of an owner, so it asks the plan for a proof. Any
// other call only has to choose its error, and a token that has stayed for two attempts is enough.
// mayHaveOwner is false if the call knows of no owner, the previous attempt was split, and no suspect
// has stayed since then.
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

// isUndecided reports whether f is a split vote behind which the call has found no owner. The lock may
// well be free then, so the caller must not conclude that somebody else does the work. A vote that is
// split only because restarted nodes do not count yet is an outage, and not undecided.
func (a *acquisition) isUndecided(f *failure) bool {
	switch {
	case f.cause != retry.Split, f.isWithheld, a.owners.hasFound:
		return false
	case a.SkipsIfHeld:
		return !f.hasOwner
	}
	return f.lacksOwner
}

// A proof lets several calls of one Locker share the attempt that shows whether a suspect is an owner.
//
// After a split vote, only one call of the Locker asks again, and the other calls for that key take
// its result: see [queue.Runoff]. If the runoff ends with a suspect, the calls that have waited for it
// wait for the proof too. Otherwise each of them would begin a search of its own at the same moment,
// and they would split the vote again.
type proof struct {
	*queue.Runoff[failure]
	at clock.Instant // when the attempt is due

	// since is that of the searching call's ownerSearch. Sharing it is safe, because noteSuspects
	// replaces the map instead of changing it.
	since map[string]clock.Instant
}

// offerProof is called before a call sleeps until its proof. If the call leads a runoff, offerProof ends
// that runoff with a result that points to the proof. So only the calls that are waiting already wait
// for the proof. Later calls ask the nodes themselves, because the lock may become free meanwhile.
func (a *acquisition) offerProof() {
	if a.endRunoff == nil {
		return
	}
	result := a.failure
	result.proof = &proof{queue.NewRunoff[failure](), clock.Now().Add(a.plan.Delay), a.owners.since}
	a.endRunoff(a.history.Last.Start, result)
	a.endRunoff = result.proof.End
}

// awaitProof waits for p, the proof of another call, and returns that call's result. hasResult is false
// if p is nil, if it is due after this call's deadline, or if no result has come in time. Unless
// it is cancelled, this call must then ask the nodes itself.
func (a *acquisition) awaitProof(p *proof) (result failure, hasResult bool) {
	if p == nil || !p.at.Before(a.limit.ContextEnd) {
		return result, false
	}
	a.owners.since = p.since // If the other call is cancelled, this call continues the search.
	result, hasResult = p.Await(a.ctx, a.called, p.at.Sub(clock.Now())+retry.LongestWait(a.limit.NodeTimeout))
	if result.proof != nil { // The other call has met a new suspect, which needs a further proof.
		return a.awaitProof(result.proof)
	}
	return result, hasResult
}
