package distlock

import (
	"cmp"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/queue"
	"github.com/lilith/distlock/internal/retry"
)

// This file decides what a split vote means for a call. A split vote is an attempt that the nodes of
// a quorum deny, although no single token is on a majority. That has two possible causes:
//
//   - Rivals. Callers that start together each get a minority, and nobody has the lock.
//   - A holder, which is a caller that does have the lock. It shows on only a minority if the rest
//     of its majority does not answer.
//
// TryDo may skip its work only for a holder, or the work would be done by nobody. Time tells the two
// apart, because a rival removes its token when its attempt fails, and a holder's token stays. A token
// is a suspect if it would have a majority together with the nodes that have not voted.
//
// For example, node A refuses with the token X, node B grants, and node C is down. X is a suspect,
// because it may be on C too. If later attempts find X gone, it was a rival's. If X is still on A
// after the longest time that a rival's attempt can take, it is a holder's. The attempt at the end of
// that time is called the proof. Package retry schedules it, in the plan that says when a call makes
// its next attempt.
//
// If several calls of one Locker meet a split vote, only one of them asks again, and the other calls
// wait for its result. The attempts of that one call are a runoff: see [queue.Runoff].

// An holderSearch is what the failed attempts of one call have shown of other holders.
type holderSearch struct {
	hasFoundHolder bool // another holder has had the lock during the call; only noteHolder sets it

	// firstSeen has the suspects of the latest attempt. For each, it has the start of the first attempt
	// from which all attempts have met that token.
	firstSeen map[string]clock.Instant
}

// noteHolder records that the call has learned of another holder. No later split vote undoes that.
func (s *holderSearch) noteHolder() { s.hasFoundHolder = true }

// noteSuspects records the suspects of the attempt that began at start, and forgets each token that
// is not among them. suspects has one list for a plain lock, and one for each undecided permit of a
// semaphore. It returns the time from which each list has had a suspect that is still there; the
// lists need not share that suspect. It returns 0 if some list is empty or has only new tokens.
func (s *holderSearch) noteSuspects(start clock.Instant, suspects [][]string) (staysSince clock.Instant) {
	firstSeen := make(map[string]clock.Instant)
	for _, tokens := range suspects {
		oldest := start
		for _, token := range tokens {
			firstSeen[token] = cmp.Or(s.firstSeen[token], start)
			oldest = min(oldest, firstSeen[token])
		}
		staysSince = max(staysSince, oldest) // A semaphore is held only if each permit has a holder.
	}
	s.firstSeen = firstSeen
	if staysSince == start {
		return 0
	}
	return staysSince
}

// seekHolder is called after each failed attempt, with the suspects of its result. It adds what is known
// of a holder to f, for the call's error, and to failed, for the plan of its next attempt.
//
// A call that would skip its work must be certain of a holder, so it has package retry schedule a
// proof. Any other call only has to choose its error, and a token that has stayed for two attempts is
// enough.
//
// mayBeHeld is true unless two split votes in a row have had no suspect in common, in a call that
// knows of no holder. A first split vote cannot rule out a holder, because there is nothing to
// compare its suspects with.
func (a *acquisition) seekHolder(f *failure, failed *retry.Attempt, suspects [][]string) (mayBeHeld bool) {
	if f.cause == retry.Held {
		a.holders.noteHolder()
	}
	if a.holders.hasFoundHolder {
		f.justifiesSkip = a.SkipsIfHeld
		return true
	}
	staysSince := a.holders.noteSuspects(failed.Start, suspects)
	if a.SkipsIfHeld {
		failed.SeeksHolder, failed.StaysSince = true, staysSince
		f.justifiesSkip = failed.ShowsHolder(a.limit.NodeTimeout) && !f.isFreeOnMajority
	}
	return staysSince != 0 || a.history.Last.Cause != retry.Split
}

// isUndecided reports whether f is a split vote behind which the call has found no holder. The lock may
// well be free then, so the caller must not conclude that somebody else does the work. A vote that is
// split only because restarted nodes do not count yet is an outage, and not undecided.
func (a *acquisition) isUndecided(f *failure) bool {
	switch {
	case f.cause != retry.Split, f.isFreeOnMajority, a.holders.hasFoundHolder:
		return false
	case a.SkipsIfHeld:
		return !f.justifiesSkip
	}
	return f.showsOnlyRivals
}

// A sharedProof lets several calls of one Locker share the proof, which is the attempt that shows
// whether a suspect is a holder.
//
// If a runoff ends with a suspect, the calls that have waited for it wait for the proof too.
// Otherwise each of them would begin a search of its own at the same moment, and they would split the
// vote again.
type sharedProof struct {
	*queue.Runoff[failure]
	at clock.Instant // when the attempt is due

	// firstSeen is the map of the holderSearch of the call that makes the proof. Sharing it is safe,
	// because noteSuspects replaces the map instead of changing it.
	firstSeen map[string]clock.Instant
}

// offerProof is called before a call sleeps until its proof is due. If other calls wait for this call
// in a runoff, offerProof ends that runoff with a result that points to the proof. So only the calls
// that are waiting already wait for the proof. Later calls ask the nodes themselves, because the lock
// may become free meanwhile.
func (a *acquisition) offerProof() {
	if a.endRunoff == nil {
		return
	}
	result := a.failure
	result.proof = &sharedProof{queue.NewRunoff[failure](), clock.Now().Add(a.plan.Delay), a.holders.firstSeen}
	a.endRunoff(a.history.Last.Start, result)
	a.endRunoff = result.proof.End
}

// awaitProof waits for the proof that another call shares in p, and returns that call's result.
// hasResult is false if p is nil, if it is due after this call's deadline, or if no result has come
// in time. Unless it is cancelled, this call must then ask the nodes itself.
func (a *acquisition) awaitProof(p *sharedProof) (result failure, hasResult bool) {
	if p == nil || !p.at.Before(a.limit.ContextEnd) {
		return result, false
	}
	a.holders.firstSeen = p.firstSeen // If the other call is cancelled, this call continues the search.
	result, hasResult = p.Await(a.ctx, a.called, p.at.Sub(clock.Now())+retry.LongestWait(a.limit.NodeTimeout))
	if result.proof != nil { // The other call has met a new suspect, which needs a further proof.
		return a.awaitProof(result.proof)
	}
	return result, hasResult
}
