// Package retry plans the wait of a call for a lock: [Next] says when the call asks again or that it gives up, and why.
//
// The package knows a failed attempt only as an [Attempt]. It has no key, no Store and no lease, sends nothing, starts
// no timer and locks nothing.
package retry

import "time"

// A State is the kind of wait that a call is in, or the reason why it has given up.
//
//	Start ──► FirstTry ──► Following ─────────────────────┐
//	  │          │          │     ▲                       │
//	  │          │          ▼     │                       │ time is over, or no
//	  │          │    ┌─ pauses after an own attempt ─┐   │ owner has refused
//	  │          └──► │ SplitVote  Notified  Polling  │   ▼
//	  │               │ Outage  Guard  BackingOff     ├─► LastTry ──► Runoff ─┐
//	  │               └───────────────────────────────┘   ▲              ▲    │ the vote
//	  └──────────────── no retries ───────────────────────┘              └────┘ is split
//
// After each attempt its result chooses the next pause. A call leaves any state when it gets the lock, or for one of
// the three states that give up.
type State uint8

// The states.
const (
	Start     State = iota // no plan has been made yet
	FirstTry               // join the queue of the key; its head asks at once
	Following              // another call of this process asks; plan again after the delay
	LastTry                // leave the queue and ask once; a call without retries has only this attempt

	Runoff     // the last try has split the vote: ask again after a short random pause
	SplitVote  // the same for any other attempt
	Notified   // the holder will notify of its release; ask again only in case that is lost
	Polling    // no notification will come, so ask often
	Outage     // too few nodes have answered
	Guard      // a failover guard is running, and the nodes have said for how long
	BackingOff // any other failure: the backoff of the Config

	Cancelled // the context has ended, or the Locker is closed
	Stopped   // no further attempt can help: see StopRule
	Exhausted // the retries or the time are used up
)

// IsPause reports whether an own attempt of the call has just failed, and another one follows.
func (s State) IsPause() bool { return s >= Runoff && !s.GivesUp() }

// GivesUp reports whether the call ends without the lock.
func (s State) GivesUp() bool { return s >= Cancelled }

// A Plan is what a call does next.
type Plan struct {
	State State

	// Delay is how long the call sleeps. In a queue, an event can end the sleep early: a notification, a release in
	// this process, or a new caller.
	Delay time.Duration

	// Fallback, unless it is 0, replaces Delay if the Store finds that it cannot notify the call after all.
	Fallback time.Duration
}
