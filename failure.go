package distlock

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/queue"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/retry"
)

// A failure says why a call does not have the lock. The zero value means that nothing has failed.
type failure struct {
	cause  retry.Cause
	votes  []backend.Vote // nil if no request has shown the failure
	owner  string         // the value of the key on a majority, if that is known
	detail string         // what the votes do not show
	asked  clock.Instant  // the start of the attempt that has the votes

	seen    *recovery.Sighting // of the holder, by this attempt and the earlier ones of its queue; may be nil
	sitsOut bool               // the lock may be free on a majority, but only because nodes have lost that holder's key

	// These are for a split vote.
	isFreeOnMajority bool         // see backend.Obstacle
	justifiesSkip    bool         // the call that met it skips its work for a holder, and has found one
	showsOnlyRivals  bool         // it has outlasted the tiebreak, and the call that met it has seen no sign of a holder
	proof            *sharedProof // of a runoff that has ended without a holder: the attempt that may still show one, or nil
}

// failureOf returns the failure that res stands for. Its cause is retry.None if the nodes have agreed.
func failureOf(res *backend.AcquireResult) failure {
	return failure{
		cause: causeOfAttempt(res), votes: res.Votes, owner: res.Owner, detail: readersDetail(res.Owner),
		isFreeOnMajority: res.IsFreeOnMajority,
	}
}

// isRefusal reports whether a majority has answered, and too few nodes have granted the lock.
func (f *failure) isRefusal() bool { return f.cause.IsHeld() || f.cause == retry.Split }

// metData reports whether data without an expiry is in the way, which no holder will ever release.
func (f *failure) metData() bool {
	return f.isRefusal() && mayHaveHalf(f.votes, func(v backend.Vote) bool { return errors.Is(v.Err, health.ErrNeverExpires) })
}

// metForeignKey reports whether another program's data is in the way, or one lock of another library. Several such
// locks that split the vote are rivals, of which none has won.
func (f *failure) metForeignKey() bool {
	isForeignLock := func(lock backend.Vote) bool {
		hasItsValue := func(v backend.Vote) bool { return v.Value == lock.Value && v.Remaining > 0 }
		return lock.Remaining > 0 && owner.IsForeign(lock.Value) && mayHaveHalf(f.votes, hasItsValue)
	}
	return f.isRefusal() && f.cause != retry.Completed && (f.metData() || slices.ContainsFunc(f.votes, isForeignLock))
}

// sentinel returns the error of the package that f matches, or nil.
func (f *failure) sentinel() error {
	switch {
	case f.cause == retry.None:
		return nil
	case f.cause == retry.Rejected:
		return ErrRejected
	case f.isRefusal() && !f.isFreeOnMajority:
		return ErrHeld
	}
	return ErrUnavailable
}

// isCutShort reports whether only the end of ctx has kept a majority from answering.
func (f *failure) isCutShort(ctx context.Context) bool {
	return f.cause == retry.Unanswered && f.detail == "" && onlyContextFailed(ctx, f.votes)
}

// recordFailure notes that the current attempt has failed because of f. res is its result.
func (a *acquisition) recordFailure(f failure, res *backend.AcquireResult) {
	f.asked = a.current.term.Start
	if a.ctx.Err() != nil { // The attempt was cut short. It says nothing about the lock, and an earlier one makes a better error.
		if a.failure.cause == retry.None {
			a.failure = f
		}
		return
	}
	a.noteSighting(&f)
	isUnanswered := f.cause == retry.Unanswered
	// A last try in an outage has no time left, and its error would blame the node timeout.
	isLast := a.plan.State == retry.LastTry || a.limit.IsWaitOver()
	isShortRepeat := isLast && isUnanswered && a.failure.cause == retry.Unanswered && a.limit.MajorityTimeout > 0
	failed := retry.Attempt{
		Cause: f.cause, Start: a.current.term.Start, End: clock.Now(), Remaining: res.Remaining, Jitter: a.current.jitter,
		TimedOut:         isUnanswered && (res.Verdict == backend.Agreed || !failedFast(res.Votes)),
		InGuard:          isUnanswered && backend.AnyFailedWith(res.Votes, health.ErrFailoverGuard),
		HolderWontNotify: res.HolderWontNotify, MetReaders: res.MetReaders, Unrequested: a.current.handOvers > 0,
	}
	mayBeHeld := a.seekHolder(&f, &failed, res.Suspects)
	a.history.Record(failed, a.limit.NodeTimeout)
	f.showsOnlyRivals = f.cause == retry.Split && !mayBeHeld && !a.history.IsInTiebreak()
	if !isShortRepeat {
		a.failure = f
	}
	if a.stage == inQueue {
		a.waiter.Fail(queue.Failure[failure]{
			Cause: f.cause, Start: failed.Start, TimedOut: failed.TimedOut, IsForeign: f.metForeignKey(), Result: a.failure,
		})
	}
}

// failedFast reports whether errors, such as a refused connection, have kept nodes from voting, and no timeout.
func failedFast(votes []backend.Vote) bool {
	const slowFailure = 2 * time.Second // go-redis repeats a refused dial for up to 0.8 s; a proxy's timeout takes longer
	hasError := false
	for _, v := range votes {
		var err interface{ Timeout() bool }
		isTimeout := errors.As(v.Err, &err) && err.Timeout()
		if isTimeout || v.Latency >= slowFailure {
			return false
		}
		wasAsked := v.Outcome == backend.Unreachable && v.Latency > 0
		hasError = hasError || wasAsked || errors.Is(v.Err, health.ErrFailoverGuard) || health.IsRecovering(v.Err)
	}
	return hasError
}

// finalError returns the error of a call that did not get the lock.
func (a *acquisition) finalError() *AcquisitionError {
	ended := contextErrors(a.ctx)
	switch cause := a.failure.cause; {
	case a.l.isClosed():
		ended = append(ended, ErrClosed)
		if cause == retry.Unanswered && backend.AnyFailedWith(a.failure.votes, health.ErrOverloaded) {
			a.failure = failure{} // Close has ended the wait for a turn, and no node has failed.
		}
	case cause == retry.Closed:
		ended = append(ended, errClientClosed)
	case ended == nil && a.limit.Retries > 0 && a.limit.IsWaitOver() && !a.isStopped():
		ended = []error{cmp.Or(a.WaitOver, context.DeadlineExceeded)}
	}
	err := a.errorOf(&a.failure, ended)
	err.byCaller = a.isRefusedByCaller()
	switch {
	case err.completed:
		err.ending = endOfRecord(&a.failure)
	case a.stop.OnCompleted && a.failure.metForeignKey() && !err.isData:
		err.detail = "the job was not run: this is another library's lock, and no wait can tell whether its holder has done the job"
	}
	err.undecided = !err.byCaller && !err.isData && !a.isStopped() && a.isUndecided(&a.failure)
	// The callers of Do and Acquire would take ErrHeld for a sign that another holder does the work. A single try expects to
	// lose, and on distant nodes it often ends just before a rival wins.
	if err.undecided && !a.SkipsIfHeld && !a.isTry {
		err.verdict = ErrUnavailable
	}
	return err
}

// errorOf returns the error for f. ended is what has ended the wait.
func (a *acquisition) errorOf(f *failure, ended []error) *AcquisitionError {
	err := &AcquisitionError{
		Key: a.key, Attempts: a.attempts, Elapsed: clock.Since(a.called), prefix: a.l.cfg.KeyPrefix, context: ended,
	}
	if f.cause == retry.Yielded { // No other holder had the lock.
		return err
	}
	err.detail, err.Votes = f.detail, votesOf(f.votes)
	err.completed, err.owner = f.cause == retry.Completed, owner.Name(f.owner)
	err.isData = f.metData()
	if !f.isCutShort(a.ctx) {
		err.verdict = f.sentinel()
	}
	if f.cause == retry.Unanswered && f.detail != "" {
		err.servers = a.l.serversOf(a.key)
	}
	return err
}
