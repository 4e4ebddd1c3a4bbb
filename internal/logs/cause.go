package logs

import (
	"errors"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/health"
)

// A cause is a kind of failure. If the nodes of a quorum fail in different ways, the largest cause counts: a node
// that does not answer may have been down for long, so the others have begun the outage.
type cause uint8

const (
	tooSlow cause = iota // no node has failed, as in overload
	noAnswer
	errorReply
	restart
	failover
	guard
	replicasMissing
	rejected
	causes // their number
)

func (c cause) String() string {
	return [causes]string{"too slow", "no answer", "error reply", "restart", "failover", "guard", "replicas missing", "rejected"}[c]
}

// causeOf returns the cause of an ErrUnavailable or an ErrRejected.
func causeOf(err error) (c cause) {
	if errors.Is(err, distlock.ErrRejected) {
		return rejected
	}
	var votes []distlock.Vote
	if failed, is := errors.AsType[*distlock.AcquisitionError](err); is {
		votes = failed.Votes
	} else if failed, is := errors.AsType[*distlock.OperationError](err); is {
		votes = failed.Votes
	}
	for _, v := range votes {
		c = max(c, causeOfVote(v))
	}
	return c
}

func causeOfVote(v distlock.Vote) cause {
	var reply interface{ RedisError() }
	switch {
	case errors.Is(v.Err, health.ErrUnconfirmed), errors.Is(v.Err, health.ErrGuardLacksReplicas):
		return replicasMissing
	case errors.Is(v.Err, health.ErrJustStarted):
		return restart
	case errors.Is(v.Err, health.ErrJustPromoted), errors.Is(v.Err, health.ErrMayBeReplaced):
		return failover
	case v.Outcome == distlock.Abstained:
		return guard
	case errors.As(v.Err, &reply):
		return errorReply
	case v.Outcome == distlock.Unreachable && !errors.Is(v.Err, health.ErrOverloaded):
		return noAnswer
	}
	return tooSlow
}

// A success is a kind of answer that is no failure.
type success uint8

const (
	grant success = iota
	renewal
	refusal
)

// A failure is the latest one of an outage or of a node.
type failure struct {
	cause cause
	key   string
}

// isEndedBy reports whether s, the answer to a request for key, shows that the cause of f is gone. Any success
// for the key of f counts, because a leader only renews, and a standby is only refused.
func (f failure) isEndedBy(s success, key string) bool {
	switch {
	case s == grant || key == f.key:
		return true
	case f.cause == guard: // Leases are renewed during a guard.
		return s == refusal
	case f.cause == replicasMissing: // A refusal needs no replica.
		return s == renewal
	}
	return f.cause != errorReply // A server that is full still renews and refuses.
}
