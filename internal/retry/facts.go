package retry

import (
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// Facts are all that [Next] knows about a call.
type Facts struct {
	Policy
	Limit
	History
	Queue Queue

	Now, Called clock.Instant
	Previous    State // of the plan that the call has just carried out

	IsCancelled bool // its context has ended, or its Locker is closed
	IsStopped   bool // its StopRule ends it
	Announces   bool // it tells the nodes that it waits, so that readers and writers take turns
}

// A Policy is what the Config and the Store say about waiting.
type Policy struct {
	Backoff              Backoff
	FirstIsSet, MaxIsSet bool // the program has chosen that field of the Backoff
	NeverWoken           bool // the Config or the Store has no notifications
	AlwaysWoken          bool // a release notifies the call, unless the message is lost
}

// A Place is where a call stands in the queue of its key. The callers of one process that want the same lock form
// a queue, and only its head asks the nodes.
type Place uint8

// The places.
const (
	Outside   Place = iota // it has not joined
	Head                   // it has just asked for the whole queue
	Follower               // it shares the attempts of the head
	Dismissed              // the queue has ended its wait, and it has left
)

// Queue has the facts about a call's queue. It is zero for a call that has not joined one.
type Queue struct {
	Place   Place
	IsAlone bool  // no other call is in the queue
	Cause   Cause // of the latest failed attempt of a head

	BudgetStart clock.Instant // since when the backoffs of the call count: see budgetEnd
	Attempts    int           // that have ended since the call joined
	Busy        time.Duration // spent in attempts since the call joined
	AskedAt     clock.Instant // start of the attempt in flight, or 0

	// NewcomerFailures is how many attempts the newest follower has shared, among those that cannot skip polling.
	// It is 0 if there is no such follower.
	NewcomerFailures int

	// IsCrowded means that the call's time is over, as that of many others. It then takes the head's recent result
	// instead of a last try, because so many last tries would split the vote.
	IsCrowded bool
}

// hasSchedule reports whether the program has timed the attempts: by a delay, or by a number of retries.
func (f *Facts) hasSchedule() bool { return f.FirstIsSet || f.MaxIsSet || f.Retries != Unlimited }

// CanSkipPolling reports whether the call can rely on a notification, and has time for one retry if that is lost.
func (f *Facts) CanSkipPolling() bool {
	return f.AlwaysWoken && !f.hasSchedule() && f.Deadline.Sub(f.Now) >= lostNotificationCost
}

// timeEnd returns when only a last try is left: at the end of the wait, or of the longest outage that the call bears.
func (f *Facts) timeEnd() clock.Instant {
	if f.OutageSince == 0 {
		return f.Until
	}
	return min(f.Until, f.OutageSince.Add(f.MaxOutage))
}

// hasAskedAtUntil reports whether an attempt has covered the end of the wait. One that was answered covers only its
// start, because the lock may have become free since. One that got no answer covers all of its time.
func (f *Facts) hasAskedAtUntil() bool {
	covered := f.Last.Start
	if f.Last.Cause == Unanswered {
		covered = f.Last.End
	}
	return f.lastCounts() && !covered.Before(f.Until)
}

// timeoutsPerAttempt is how many node timeouts an attempt takes at most on nodes that answer: one for each of its requests.
const timeoutsPerAttempt = 2

// budgetEnd returns when a call in a queue has used up its retries.
//
// Followers share the attempts of the head, and wake-ups and new callers cause extra attempts. Counting attempts would
// therefore end a wait too soon. Instead, a call waits as long as its own backoffs would take, plus the time that the
// queue spends in attempts. That time is capped at what its own attempts could take, or new callers could extend the
// wait for ever.
func (f *Facts) budgetEnd() clock.Instant {
	attempt := timeoutsPerAttempt * f.NodeTimeout
	busy := min(f.Queue.Busy, attempt+Times(f.Retries, attempt))
	return f.Queue.BudgetStart.Add(f.Backoff.Total(f.Retries) + busy)
}
