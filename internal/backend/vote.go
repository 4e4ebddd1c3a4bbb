package backend

import (
	"errors"
	"slices"
	"time"

	"github.com/lilith/distlock/internal/recovery"
)

// An Outcome is the answer of one node. Users see it as distlock.Outcome.
type Outcome uint8

// The outcomes. The zero value is the one that confirms nothing.
const ( // with the values of those in package distlock
	Unreachable Outcome = iota // no answer in time, too few replicas, or an error
	Granted                    // the node did as requested; for a read, the lock is free there
	Refused                    // the key has another owner, or the request's token has lost it
	Abstained                  // the node does not vote, because of a guard or a restart; that is no usable answer
)

// A Vote is the answer of one node to one request. Users see it as distlock.Vote.
type Vote struct {
	Node      string // its name, which never changes
	Server    string // the server of the node that was asked
	Outcome   Outcome
	Latency   time.Duration // from the request to the answer, or until the node was given up
	Owner     string        // if Refused: the Config.Owner of the current owner, not its token; "" if unknown
	Value     string        // if Refused: what the key has, as in AcquireResult.Owner; "" also for a key of another type
	Remaining time.Duration // if Refused: the rest of that owner's lease; 0 if there is none, or the key never expires
	Err       error         // of the node or of the network, if any
	Warning   error         // not nil if locks on this node are less safe than the Config promises

	Counter recovery.Counter // if Refused, after an AcquireRequest with Seen: the key's fencing counter
}

// A Verdict is the joint answer of all nodes. Each result says what Agreed and Denied mean for its operation.
type Verdict uint8

// The verdicts. The zero value is the one that confirms nothing.
const (
	Unanswered Verdict = iota // no majority gave a usable answer, so the request may or may not have had its effect
	Agreed                    // a majority did as requested
	Denied                    // enough nodes answered to show that no majority did as requested
	Rejected                  // a majority answered with an error that a retry cannot fix
)

// A Decision is the part that all results have in common.
type Decision struct {
	Verdict Verdict
	Votes   []Vote // of every node, in the order of the clients
}

// AnyFailedWith reports whether the error of one of the votes matches target.
func AnyFailedWith(votes []Vote, target error) bool {
	return slices.ContainsFunc(votes, func(v Vote) bool { return errors.Is(v.Err, target) })
}
