package distlock

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/health"
)

// An Outcome is the answer of one node to one request.
type Outcome uint8

// The outcomes. The zero value is the one that confirms nothing.
const (
	Unreachable Outcome = iota // no answer in time, too few replicas, or an error; see Vote.Err
	Granted                    // the node did as requested
	Refused                    // the key has another owner, or none
	Abstained                  // the node does not vote, because of Config.RestartGuard or Config.FailoverGuard
)

func (o Outcome) String() string {
	names := [...]string{"unreachable", "granted", "refused", "abstained"}
	return names[min(int(o), len(names)-1)]
}

// A Vote is the answer of one node to one request.
type Vote struct {
	Node      string // address, or "node N" if the client has no single one; it never changes
	Outcome   Outcome
	Latency   time.Duration // from the request to the answer, or until the node was given up
	Owner     string        // Config.Owner of the current owner, if refused and known
	Remaining time.Duration // rest of the owner's lease, if refused; 0 if there is no owner or the key never expires
	Err       error         // error of the node or of the network, if any; it matches ErrClosed if the client is closed

	// Server tells people which server of the node was asked. Behind a Cluster or a Ring it is the address
	// of the key's master. Behind Sentinel it has the address that the client has dialled last. If no address
	// is known, it describes the deployment. It may be "" with a Store that is not Redis.
	Server string

	// Warning is nil, unless the answer shows that locks on this node are less safe than the Config promises. It does
	// not change the Outcome. See Trace.Warning.
	Warning error
}

// String returns the vote on one line, as errors list it.
func (v Vote) String() string { return v.format(v.Outcome.verb()) }

// verb is String for the line of a vote. After an address, "refused" would read as a refused connection,
// and "abstained" means nothing to the user of one Redis.
func (o Outcome) verb() string {
	switch o {
	case Refused:
		return "answered"
	case Abstained:
		return "declined"
	default:
		return o.String()
	}
}

// maxErrorText bounds the text of a node's error, which may repeat a long key.
const maxErrorText = 1200

// format returns the vote on one line, with another word for the outcome.
func (v Vote) format(outcome string) string {
	where := cmp.Or(v.Server, v.Node)
	if v.Outcome == Unreachable && v.Latency == 0 && v.Err != nil {
		return where + ": " + shorten(v.Err.Error(), maxErrorText)
	}
	var answer interface{ RedisError() } // implemented by the errors that a server answers
	if isUnconfirmed(v) {
		outcome = "unconfirmed"
	} else if isOverloaded(v) {
		outcome = "overloaded"
	} else if v.Outcome == Unreachable && errors.As(v.Err, &answer) {
		outcome = "error"
	}
	s := where + ": " + outcome
	if v.Latency > 0 {
		s += fmt.Sprintf(" after %v", v.Latency.Round(time.Microsecond))
	}
	switch {
	case v.Owner != "":
		s += ": " + heldBy(v.Owner, v.Remaining)
	case v.Remaining > 0 && outcome != Refused.verb():
		s += fmt.Sprintf(", key expires in %v", v.Remaining)
	case v.Remaining > 0:
		s += fmt.Sprintf(": the key is taken, and expires in %v", v.Remaining)
	case v.Outcome == Refused && v.Err == nil:
		s += ": the key is gone"
	}
	if v.Err != nil {
		s += ": " + shorten(v.Err.Error(), maxErrorText)
	}
	return s
}

// lacksOnlyGuardedNodes reports whether a majority has answered, but some of those nodes are within a guard.
func lacksOnlyGuardedNodes(votes []Vote) bool {
	counts := map[Outcome]int{}
	for _, v := range votes {
		counts[v.Outcome]++
	}
	return counts[Abstained] > 0 && 2*counts[Unreachable] < len(votes)
}

// isGuarded reports whether the node has abstained because of its failover guard.
func isGuarded(v Vote) bool { return errors.Is(v.Err, health.ErrFailoverGuard) }

// isUnconfirmed reports whether the node's master has answered, but too few of its replicas have.
func isUnconfirmed(v Vote) bool { return errors.Is(v.Err, health.ErrUnconfirmed) }

// isOverloaded reports whether the node keeps answering, but the request has not got its turn in time.
func isOverloaded(v Vote) bool { return errors.Is(v.Err, health.ErrOverloaded) }

// completedVotes is failedVotes for a key that has the completion record of owner, and so no lease.
func completedVotes(votes []Vote, owner string) string {
	var b strings.Builder
	for _, v := range votes {
		if v.Outcome == Refused && v.Owner == owner && v.Remaining > 0 {
			fmt.Fprintf(&b, "\n\t%s: keeps the key for another %v", cmp.Or(v.Server, v.Node), rounded(v.Remaining))
		} else if v.Outcome != Granted {
			b.WriteString("\n\t" + v.String())
		}
	}
	return b.String() + "\n\t" + wording.EndThePeriod
}
