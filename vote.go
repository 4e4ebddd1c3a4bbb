package distlock

import (
	"time"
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
