package distlock

import (
	"context"
	"errors"
	"slices"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/retry"
)

// This file interprets what the nodes have decided: for the rules of retries, and for errors.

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
	failed := 0
	for _, v := range votes {
		// Only the cause itself excuses a node. The timeout of a dial also matches context.DeadlineExceeded.
		hasFailed := v.Outcome == backend.Unreachable && !errors.Is(context.Cause(ctx), v.Err)
		if hasFailed || v.Outcome == backend.Abstained {
			failed++
		}
	}
	preventMajority := failed > 0 && 2*failed >= len(votes)
	// Beside a node that has restarted or been promoted, a majority is too few.
	neededAll := slices.ContainsFunc(votes, func(v backend.Vote) bool { return health.IsRecovering(v.Err) })
	return ctx.Err() != nil && !preventMajority && !neededAll
}

// lackOpenClients reports whether so many clients are closed that no majority can ever answer.
func lackOpenClients(votes []backend.Vote) bool {
	closed := 0
	for _, v := range votes {
		if errors.Is(v.Err, ErrClosed) {
			closed++
		}
	}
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
