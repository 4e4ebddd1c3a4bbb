package retry

import "time"

const (
	// maxUnnoticed is the longest time that a lost notification or the end of an outage may go unnoticed
	// by a call that need not follow its backoff. slowPollDelay leaves 100 ms of it for the request.
	maxUnnoticed  = time.Second
	slowPollDelay = 900 * time.Millisecond

	// fastPollDelay leaves 30 ms for the request, so that a call that no notification can reach asks every 150 ms.
	fastPollDelay = 120 * time.Millisecond

	// guardDelay is the longest sleep during a failover guard. If the master changes again meanwhile, only an attempt
	// starts the next guard.
	guardDelay = 1700 * time.Millisecond

	// announcementDelay renews an announcement three times before the nodes drop it.
	announcementDelay = AnnouncementTTL / 4

	// reduceJitterAfter is how long waiters that began together need to drift apart.
	reduceJitterAfter = 3 * time.Second

	// The pause after a split vote is random, up to splitGrowth × the age of the split. The range grows, so that one
	// of the callers is soon alone for a round trip.
	splitGrowth = 4
)

// AnnouncementTTL is how long the nodes keep the announcement of a waiter, and so how long a dead one keeps others out.
const AnnouncementTTL = 2 * time.Second

// Next plans the next step of a call that does not have the lock. It is a pure function: it reads no clock, and
// changes nothing.
func Next(f *Facts) Plan {
	p := f.next()
	// One more attempt tells a holder from a rival that waits for a hung node.
	if p.State == Exhausted && f.proofAt != 0 && f.proofAt.Before(f.ContextEnd) {
		return Plan{State: Runoff, Delay: max(f.proofAt.Sub(f.Now), 0), IsProof: true}
	}
	return p
}

// next is Next for a call that needs no proof of a holder.
func (f *Facts) next() Plan {
	hasHadLastTry := f.Previous == LastTry || f.Previous == Runoff
	isOutOfTime := !f.Now.Before(f.lastTryAt()) || f.Queue.Place == Left
	switch {
	case f.IsCancelled:
		return Plan{State: Cancelled}
	case f.IsStopped:
		return Plan{State: Stopped}
	case hasHadLastTry && f.IsInTiebreak():
		return Plan{State: Runoff, Delay: f.splitPause()}
	case hasHadLastTry:
		return Plan{State: Exhausted}
	case f.Retries == 0:
		return Plan{State: LastTry}
	case isOutOfTime && (f.hasAskedAtEndOfWait() || f.Queue.SkipsLastTry):
		return Plan{State: Exhausted}
	case isOutOfTime:
		return Plan{State: LastTry} // The lock may have become free, or the nodes may be back.
	case f.Previous == Start:
		return Plan{State: Joining}
	case f.Queue.Place == Follower:
		return f.follow()
	}
	return f.retry()
}

// follow plans for a follower that has time left. It sleeps until its budget ends, unless it gets a turn before.
func (f *Facts) follow() Plan {
	end := f.budgetEnd()
	// A follower needs one result at least, and waits for an attempt that began within its budget as it would for
	// its own. Until that result arrives, it plans again after each RetryDelay.
	awaitsResult := f.Queue.AskedAt != 0 && f.Queue.AskedAt.Before(end)
	if f.Queue.Attempts == 0 || awaitsResult {
		end = max(end, f.Now.Add(f.Backoff.Delay(1)))
	}
	switch {
	case f.Now.Before(end):
		return Plan{State: Following, Delay: min(end, f.lastTryAt()).Sub(f.Now)}
	case f.Queue.Cause == Unanswered, f.Queue.Cause == Yielded:
		// The head has not seen the lock held: its limit may be shorter, or it has left a free lock to other processes.
		return Plan{State: LastTry}
	}
	return Plan{State: Exhausted}
}

// retry plans for a call that has time left, after its own attempt has failed.
func (f *Facts) retry() Plan {
	state := f.kindOfPause()
	if f.lastUsedRetry() && f.Failures > f.Retries && f.hasUsedBudget(state) {
		return Plan{State: Exhausted}
	}
	if f.Last.Unrequested { // A failed hand-over has probably released the lock, and nobody will notify of that.
		return Plan{State: state}
	}
	p := f.pause(state)
	p.Delay = min(p.Delay, f.longestPause())
	return p
}

// hasUsedBudget reports whether a call that has made all its attempts has also waited long enough. In a queue,
// wake-ups and new callers may have made the attempts early.
func (f *Facts) hasUsedBudget(state State) bool {
	if f.Queue.Place == Outside { // It waits for a lease of its own caller, and has slept all its backoffs.
		return true
	}
	end := f.budgetEnd()
	// A lone head has slept its own backoffs, and jitter can halve each. One that polls has slept less than that.
	if f.Queue.IsAlone && state != Polling {
		end = end.Add(-f.Backoff.Total(f.Retries) / 2)
	}
	return !f.Now.Before(end)
}

// kindOfPause returns the state that follows the call's last attempt. Only the head of a queue polls or is notified.
func (f *Facts) kindOfPause() State {
	last, isHead := &f.Last, f.Queue.Place == Head
	isTaken := last.Cause == Held || last.Cause == Split
	getsNoNotification := f.Notifications == OfNoRelease || last.HolderWontNotify
	awaitsRelease := last.Cause == Held || last.Cause == Yielded
	switch {
	case f.IsInTiebreak():
		return SplitVote
	case last.InGuard && last.Remaining > 0 && f.Retries == Unlimited:
		return Guard
	case last.Cause == Unanswered:
		return Outage
	case isHead && isTaken && getsNoNotification && !f.MaxRetryDelayIsSet:
		return Polling
	case isHead && awaitsRelease && !f.mustFollowBackoff():
		return AwaitingRelease
	}
	return BackingOff
}

// pause returns the plan for a result of kindOfPause. Each backoff ends with the holder's lease or the guard.
func (f *Facts) pause(state State) Plan {
	backoff, jitter := f.Backoff, f.Last.Jitter
	delayOf := func(b Backoff) time.Duration { return b.Pause(f.Failures, f.Last.Remaining, jitter) }
	switch state {
	case SplitVote:
		return Plan{State: state, Delay: f.splitPause()}
	case Polling:
		return Plan{State: state, Delay: min(delayOf(backoff), jitter.Shorten(max(fastPollDelay, backoff.First)))}
	case Guard:
		delay := max(backoff.First, guardDelay)
		backoff, jitter = Backoff{First: delay, Max: delay}, jitter.Reduced()
	case Outage:
		if !f.mustFollowBackoff() { // Only an attempt finds out that the nodes are back.
			backoff.Max = slowPollDelay
		}
	case AwaitingRelease:
		backoff.Max = slowPollDelay
		if f.Now.Sub(f.Called) > reduceJitterAfter {
			jitter = jitter.Reduced()
		}
		// Skip the short first backoffs, and rely on the notification. A writer behind readers cannot, because the
		// release of a reader may not notify.
		short, long := delayOf(backoff), delayOf(Backoff{First: slowPollDelay, Max: slowPollDelay})
		if f.CanSkipEarlyRetries() && !f.Last.MetReaders && long > short {
			return Plan{State: state, Delay: long, BackupDelay: short}
		}
	}
	return Plan{State: state, Delay: delayOf(backoff)}
}

// splitPause returns a random pause that ends within the tiebreak.
func (f *Facts) splitPause() time.Duration {
	limit := max(splitGrowth*f.Now.Sub(f.splitSince), MinDelay)
	return f.Last.Jitter.UpTo(min(limit, max(f.splitUntil.Sub(f.Now), 0)))
}

// longestPause returns the time until the first thing that needs an attempt, whatever the kind of pause.
func (f *Facts) longestPause() time.Duration {
	longest := f.Until.Sub(f.Now)
	if f.Announces {
		longest = min(longest, announcementDelay)
	}
	if budget := f.budgetEnd().Sub(f.Now); f.Failures > f.Retries && budget > 0 {
		longest = min(longest, budget) // The retries are used up, so the final attempt is due when the budget ends.
	}
	if n := f.Queue.NewcomerFailures; n > 0 { // The head may be far into its backoff, and asks for the newcomer too.
		longest = min(longest, f.Backoff.Pause(n, 0, f.Last.Jitter))
	}
	return longest
}
