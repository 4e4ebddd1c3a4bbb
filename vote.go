package distlock

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/retry"
)

// An Outcome is the answer of one node to one request.
type Outcome uint8

// The outcomes. The zero value is the one that confirms nothing.
const (
	Unreachable Outcome = iota // no answer in time, too few replicas, or an error; see Vote.Err
	Granted                    // the node did as requested
	Refused                    // the key has another holder, or the lease's key is gone
	Abstained                  // the node does not vote, because new locks are delayed there
)

func (o Outcome) String() string {
	names := [...]string{"unreachable", "granted", "refused", "abstained"}
	return names[min(int(o), len(names)-1)]
}

// A Vote is the answer of one node to one request.
type Vote struct {
	Node      string // address, or "node N" if the client has no single one; it never changes
	Outcome   Outcome
	Latency   time.Duration // from the request to the answer, or until the library stopped waiting
	Owner     string        // the holder's name, if the node has refused and the name is known
	Remaining time.Duration // rest of the holder's lease, if refused; 0 without a holder or an expiry
	Err       error         // error of the node or of the network, if any; it matches ErrClosed if the client is closed

	// Server says, for people, which server of the node was asked. On a Cluster or a Ring it is the
	// address of the key's master. Behind Sentinel it has the address that the client has dialled
	// last. If no address is known, it describes the deployment. With package memory it is "".
	Server string

	// Warning is nil, unless the answer shows that locks on this node are less safe than the Config promises. It does
	// not change the Outcome. See Trace.Warning.
	Warning error
}

// String returns the vote on one line, as errors list it.
func (v Vote) String() string { return v.format(v.Outcome.verb()) }

// isGuarded reports whether the node has abstained because of its failover guard.
func isGuarded(v Vote) bool { return errors.Is(v.Err, health.ErrFailoverGuard) }

// hasJustStarted reports whether the node has abstained because of the recovery from its restart.
func hasJustStarted(v Vote) bool { return errors.Is(v.Err, health.ErrJustStarted) }

// wasJustPromoted reports whether the node has abstained because of the recovery from a failover.
func wasJustPromoted(v Vote) bool { return errors.Is(v.Err, health.ErrJustPromoted) }

// mayBeReplaced reports whether the node's answer does not count, because another server may be the master.
func mayBeReplaced(v Vote) bool { return errors.Is(v.Err, health.ErrMayBeReplaced) }

// isUnconfirmed reports whether the node's master has answered, but too few of its replicas have.
func isUnconfirmed(v Vote) bool { return errors.Is(v.Err, health.ErrUnconfirmed) }

// isOverloaded reports whether the node keeps answering, but the request has not got its turn in time.
func isOverloaded(v Vote) bool { return errors.Is(v.Err, health.ErrOverloaded) }

// showsEviction reports whether the node has told that it evicts keys.
func showsEviction(v Vote) bool { return errors.Is(v.Warning, health.ErrEvicts) }

// voteOf returns v as users see it.
func voteOf(v backend.Vote) Vote {
	return Vote{
		Node: v.Node, Server: v.Server, Outcome: Outcome(v.Outcome), Latency: v.Latency,
		Owner: v.Owner, Remaining: v.Remaining, Err: v.Err, Warning: v.Warning,
	}
}

// votesOf returns votes as users see them.
func votesOf(votes []backend.Vote) []Vote {
	public := slices.Grow([]Vote(nil), len(votes))
	for _, v := range votes {
		public = append(public, voteOf(v))
	}
	return public
}

// The functions below interpret what the nodes have decided together, for the rules of retries and
// for errors.

// causeOf classifies the decision on any request.
func causeOf(d backend.Decision) retry.Cause {
	switch {
	case d.Verdict == backend.Agreed:
		return retry.None
	case lackOpenClients(d.Votes):
		return retry.Closed
	case d.Verdict == backend.Rejected:
		return retry.Rejected
	case d.Verdict == backend.Denied:
		return retry.Held
	default:
		return retry.Unanswered
	}
}

// causeOfAttempt is causeOf for an acquisition, whose result also tells what has denied it the lock.
func causeOfAttempt(res *backend.AcquireResult) retry.Cause {
	switch cause := causeOf(res.Decision); {
	case cause != retry.Held:
		return cause
	case owner.IsCompleted(res.Owner):
		return retry.Completed
	case res.Owner == owner.Waiters:
		return retry.Yielded
	case res.Split:
		return retry.Split
	default:
		return retry.Held
	}
}

// sentinelOf returns the error for d, the decision on a request with ctx that the nodes have not agreed to. It is
// nil if only the end of ctx has kept a majority from answering.
func sentinelOf(ctx context.Context, d backend.Decision) error {
	switch {
	case d.Verdict == backend.Denied:
		return ErrHeld
	case d.Verdict == backend.Rejected:
		return ErrRejected
	case d.Verdict == backend.Agreed, onlyContextFailed(ctx, d.Votes):
		return nil
	}
	return ErrUnavailable
}

// onlyContextFailed reports whether ctx has ended, and too few nodes have failed otherwise to prevent a majority.
func onlyContextFailed(ctx context.Context, votes []backend.Vote) bool {
	failed := majority.Count(votes, func(v backend.Vote) bool {
		// Only the cause itself excuses a node. The timeout of a dial also matches context.DeadlineExceeded.
		hasFailed := v.Outcome == backend.Unreachable && !errors.Is(context.Cause(ctx), v.Err)
		return hasFailed || v.Outcome == backend.Abstained
	})
	preventMajority := failed > 0 && 2*failed >= len(votes)
	// Beside a node that has restarted or been promoted, a majority is too few.
	neededAll := slices.ContainsFunc(votes, func(v backend.Vote) bool { return health.IsRecovering(v.Err) })
	return ctx.Err() != nil && !preventMajority && !neededAll
}

// lackOpenClients reports whether so many clients are closed that no majority can ever answer.
func lackOpenClients(votes []backend.Vote) bool {
	closed := majority.Count(votes, func(v backend.Vote) bool { return errors.Is(v.Err, ErrClosed) })
	return closed > 0 && 2*closed >= len(votes)
}

// mayHaveHalf reports whether at least half of the nodes refuse for the given reason, so that no caller can get a majority.
// If no node has refused for another reason, those that have not voted count too.
func mayHaveHalf(votes []backend.Vote, isReason func(backend.Vote) bool) bool {
	matching, others, unknown := 0, 0, 0
	for _, v := range votes {
		switch {
		case v.Outcome == backend.Refused && isReason(v):
			matching++
		case v.Outcome == backend.Refused:
			others++
		case v.Outcome != backend.Granted:
			unknown++
		}
	}
	if matching > 0 && others == 0 {
		matching += unknown
	}
	return matching > 0 && 2*matching >= len(votes)
}
