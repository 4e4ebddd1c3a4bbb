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
	Backoff       Backoff
	Notifications Notifications

	RetryDelayIsSet, MaxRetryDelayIsSet bool // the program has set that field of the Config, to any value
}

// Notifications says which releases wake a call.
type Notifications uint8

// The values of Notifications.
const (
	OfNoRelease    Notifications = iota // the Config or the Store has no notifications
	OfSomeReleases                      // a release may wake only other callers
	OfEachRelease                       // unless the message is lost
)

// A Place is where a call stands in the queue of its key. The callers of one process that want the same lock form
// a queue, and only its head asks the nodes.
type Place uint8

// The places.
const (
	Outside  Place = iota // it has not joined
	Head                  // it asks for the whole queue
	Follower              // it shares the attempts of the head
	Left                  // it has left, and cannot join again
)

// Queue has the facts about a call's queue. It is zero for a call that has not joined one.
type Queue struct {
	Place   Place
	IsAlone bool  // no other call is in the queue
	Cause   Cause // of the latest failed attempt of a head

	BudgetStart clock.Instant // when the first attempt for the call was due, plus the hangs that it has followed
	Attempts    int           // that have ended since the call joined
	Busy        time.Duration // spent in attempts since the call joined, with the one in flight
	AskedAt     clock.Instant // start of the attempt in flight, or 0

	// NewcomerFailures makes the head ask as often as the newest follower would on its own. It is how many failures that
	// follower has shared, or 0. Followers that can skip early retries do not count.
	NewcomerFailures int

	// SkipsLastTry means that the wait of this follower is over, and that many others have just run out too. It
	// then takes the head's recent result instead of a last try, because so many last tries would split the vote.
	SkipsLastTry bool
}

// mustFollowBackoff reports whether the call must keep to the backoff of the Config. It need not if both delays are the
// defaults and only time limits the call. So a plain Acquire, which counts its retries, must.
func (f *Facts) mustFollowBackoff() bool {
	return f.RetryDelayIsSet || f.MaxRetryDelayIsSet || f.Retries != Unlimited
}

// CanSkipEarlyRetries reports whether the call can rely on a notification, and has time for one retry if that is lost.
func (f *Facts) CanSkipEarlyRetries() bool {
	return f.Notifications == OfEachRelease && !f.mustFollowBackoff() && f.Deadline.Sub(f.Now) >= maxUnnoticed
}

// lastTryAt returns when only a last try is left: at the end of the wait, or when the nodes have hung for MaxHang.
func (f *Facts) lastTryAt() clock.Instant {
	if f.HungSince == 0 {
		return f.Until
	}
	return min(f.Until, f.HungSince.Add(f.MaxHang))
}

// hasAskedAtEndOfWait reports whether the last attempt makes a last try needless. An attempt that was answered must have
// begun after the end of the wait, because the lock may have become free since. For one without an answer, its end counts.
func (f *Facts) hasAskedAtEndOfWait() bool {
	askedAt := f.Last.Start
	if f.Last.Cause == Unanswered {
		askedAt = f.Last.End
	}
	return f.lastUsedRetry() && !askedAt.Before(f.Until)
}

// budgetEnd returns when a call in a queue has used up its retries.
//
// Followers share the attempts of the head, and wake-ups and new callers cause extra attempts. Counting attempts would
// therefore end a wait too soon. Instead, a call waits as long as its own backoffs would take, plus the time that the
// queue spends in attempts. That time is capped at what its own attempts could take, or new callers could extend the
// wait for ever.
func (f *Facts) budgetEnd() clock.Instant {
	longestAttempt := f.LongestAttempt()
	busy := min(f.Queue.Busy, longestAttempt+Times(f.Retries, longestAttempt)) // the first attempt and the retries
	return f.Queue.BudgetStart.Add(f.Backoff.Total(f.Retries) + busy)
}
