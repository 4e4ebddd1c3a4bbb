// Package retry plans the wait of a call for a lock: [Next] says when the call asks again or that it gives up, and why.
// It also has the time limits that the layers of the library share (timeout.go).
//
// The package knows a failed attempt only as an [Attempt]. It has no key, no Store and no lease, sends nothing, starts
// no timer and locks nothing.
package retry

import "time"

// A State is the kind of wait that a call is in, or the reason why it has given up.
//
//	Start ─► Joining ─┬─► Following ───────────────────────────┐
//	  │               │     ▲   │ its turn                     │
//	  │               │     │   ▼                              │ time is over
//	  │               └─► AwaitingRelease, Polling, SplitVote, │
//	  │                   Outage, Guard or BackingOff ─────────┤
//	  │                                                        ▼
//	  └─ no retries ──────────────────────────────────────► LastTry ─► Runoff
//
// The six retry states follow an attempt of the call itself, whose result chooses among them. A follower also has a
// LastTry if its retries are over and the head has not seen the lock held. A call leaves any state when it gets the
// lock, or for one of the three states that give up. One that seeks a holder behind a split vote may have a further Runoff
// before it is Exhausted.
type State uint8

// The states. IsRetry and GivesUp depend on their order.
const (
	Start     State = iota // no plan has been made yet
	Joining                // join the queue of the key: its head asks at once, and a follower plans again at once
	Following              // another call of this process asks; plan again after the delay
	LastTry                // ask outside the queue, once unless the vote splits; a call without retries begins here

	Runoff          // the last try has split the vote: ask again after a short random pause, until the tiebreak ends
	SplitVote       // another attempt has split the vote: ask again after a short random pause
	AwaitingRelease // the holder will notify of its release; ask again only in case that is lost
	Polling         // no notification will come, so ask often
	Outage          // too few nodes have answered
	Guard           // a new master grants no lock until its Config.FailoverGuard is over, and has said when that is
	BackingOff      // any other failure: the backoff of the Config

	Cancelled // the context has ended, or the Locker is closed
	Stopped   // no further attempt can help: see StopRule
	Exhausted // the retries or the time are used up
)

// IsRetry reports whether an attempt of the call itself has just failed, and another one follows.
func (s State) IsRetry() bool { return s >= Runoff && !s.GivesUp() }

// GivesUp reports whether the call ends without the lock.
func (s State) GivesUp() bool { return s >= Cancelled }

// A Plan is what a call does next.
type Plan struct {
	State State

	// Delay is how long the call sleeps. In a queue, an event can end the sleep early: a notification, a release in
	// this process, or a new caller.
	Delay time.Duration

	// BackupDelay is a shorter delay for the case that the Store fails to subscribe the call, or 0.
	BackupDelay time.Duration

	// IsProof marks the last Runoff of a call that seeks a holder. Its attempt shows whether a token has stayed.
	IsProof bool
}
