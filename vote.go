package distlock

import (
	"errors"
	"fmt"
	"time"
)

// A Verdict is the joint answer of all nodes.
type Verdict uint8

// The verdicts. The zero value is the one that confirms nothing.
const (
	Unanswered Verdict = iota // no majority gave a usable answer
	Agreed                    // a majority did as requested
	Denied                    // a majority answered, and too few of them did as requested
	Rejected                  // a majority answered with an error that a retry cannot fix
)

func (v Verdict) err() error {
	switch v {
	case Agreed:
		return nil
	case Denied:
		return ErrHeld
	case Rejected:
		return ErrRejected
	default:
		return ErrUnavailable
	}
}

// An Outcome is the answer of one node to one request.
type Outcome uint8

// The outcomes. The zero value is the one that confirms nothing.
const (
	Unreachable Outcome = iota // no answer in time, or an error; see Vote.Err
	Granted                    // the node did as requested
	Refused                    // the key has another owner, or none
	Abstained                  // the node does not vote, because it restarted recently
)

func (o Outcome) String() string {
	names := [...]string{"unreachable", "granted", "refused", "abstained"}
	return names[min(int(o), len(names)-1)]
}

// A Vote is the answer of one node to one request.
type Vote struct {
	Node      string        // address, or "node N" if the client has none
	Outcome   Outcome       //
	Latency   time.Duration // from the request to the answer, or until the node was given up
	Owner     string        // Config.Owner of the present owner, if refused and known
	Remaining time.Duration // rest of the owner's lease, if refused; 0 if there is no owner or the key never expires
	Err       error         // error of the node or of the network, if any
}

// String returns the vote on one line, as errors list it.
func (v Vote) String() string { return v.format(v.Outcome.String()) }

// maxErrorText bounds the text of a node's error, which may repeat a long key.
const maxErrorText = 1200

// format returns the vote on one line, with another word for the outcome.
func (v Vote) format(outcome string) string {
	if v.Outcome == Unreachable && v.Latency == 0 && v.Err != nil {
		return v.Node + ": " + shorten(v.Err.Error(), maxErrorText)
	}
	var answer interface{ RedisError() } // implemented by the errors that a server answers
	if v.Outcome == Unreachable && errors.As(v.Err, &answer) {
		outcome = "error"
	}
	s := v.Node + ": " + outcome
	if v.Latency > 0 {
		s += fmt.Sprintf(" after %v", v.Latency.Round(time.Microsecond))
	}
	switch {
	case v.Owner != "":
		s += ": " + heldBy(v.Owner, v.Remaining)
	case v.Remaining > 0:
		s += fmt.Sprintf(", key expires in %v", v.Remaining)
	case v.Outcome == Refused && v.Err == nil:
		s += ", the key is gone"
	}
	if v.Err != nil {
		s += ": " + shorten(v.Err.Error(), maxErrorText)
	}
	return s
}
