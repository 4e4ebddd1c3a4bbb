package transport

import (
	"errors"
	"time"

	"github.com/lilith/distlock/internal/retry"
)

// This file decides how long a caller waits for a request. The Sender's mutex must be held for the methods that are not
// exported.
//
// A caller gives up when its request has made no progress for too long: deadline = start + allowed wait. From then on, a
// queue also drops the request, and it gets no further copy and no probe.
//
// The allowed wait is the longer of two times:
//
//   - 3.5 × Timeout, which leaves time to find another connection. It is only 1.25 × Timeout if the server was silent
//     at Send (wasSilent), and has answered nothing since.
//   - The Patience or the client's ReadTimeout, whichever is shorter, less what the call has Waited already.
//
// The lag of this process since Send, up to maxLag, is added to that, but does not take it beyond Patience − Waited.
//
// The start is Send, and moves to each answer that is progress for the request, because waiting behind other requests of
// this process does not count. Which answers are progress depends on where the request is:
//
//	the request                          progress is an answer to                  the time of the latest is
//	is in a flight                       a flight that was written no later        flight.lastProgressAt
//	is a queued renewal, early or not    any flight, or a probe that frees one     lane.renewalsAdvancedAt
//	is any other queued request          a flight that has more than renewals      lane.othersAdvancedAt
//	was copied, or is Unawaited          nothing: it keeps the progress it has
//
// For an attempt, progress moves the deadline no further than MaxDelay after Send. Other requests have no such limit.
// The wait also begins anew if the server asks for the script's source, and while the result is being delivered.
//
// For example, a Locker with the defaults has a TTL of 30 s and a ReadTimeout of 5 s. Its requests have a Timeout of 200 ms
// and a Patience of 15 s, and its attempts a MaxDelay of 15 s. A request is sent at 0 s, and is never answered. Each row
// stands alone:
//
//	it gives up at   if
//	        5.00 s   nothing else happens
//	        7.00 s   this process lags for 2 s
//	        1.00 s   the call has Waited for 4 s
//	        2.70 s   the call has Waited for 5 s, and this process lags for 2 s
//	        0.70 s   it has no Patience: the program has set NodeTimeout to 200 ms, or the other nodes have decided
//	        0.25 s   the server was silent at Send, and it has no Patience or the call has Waited for 5 s
//	        8.00 s   its last progress is at 3 s
//	       17.00 s   its last progress is at 12 s; but an attempt gives up at 15 s
//
// This file reads no context. node.Wait watches those: it calls GiveUp when the caller's context ends, as it does at the
// deadline, and takes the Patience away when backend.Limits.MajorityWait ends. The deadline of an attempt's context also
// shortens usefulFor, which decides its turn and the window, but not its wait.

// ErrTimeout is the reason for GiveUp once TimeLeft has returned 0.
var ErrTimeout = errors.New("no answer in time")

// deadline returns when the wait for r ends, unless r makes further progress.
func (r *Request) deadline() instant {
	wait := r.allowedWaitWithLag()
	end := max(r.since, r.progressAt()) + wait
	if r.isAttempt() {
		return min(end, max(r.since+wait, r.sentAt+r.MaxDelay))
	}
	return end
}

// allowedWait returns how long r waits without progress in a process that does not lag.
func (r *Request) allowedWait() time.Duration {
	wait := retry.LongestWait(r.Timeout)
	if r.wasSilent && r.lane.answeredAt < r.sentAt {
		wait = retry.WaitOnSilentNode(r.Timeout)
	}
	return max(wait, min(r.Patience, r.lane.readTimeout)-r.Waited)
}

// maxLag is the most that a request gains from the lag of this process. Busy goroutines cause lag in each round of
// probes, so without a limit the process would wait for a hung server for half of a long TTL.
const maxLag = 5 * time.Second

// allowedWaitWithLag returns allowedWait plus the lag of this process since Send, as far as the Patience of r allows.
func (r *Request) allowedWaitWithLag() time.Duration {
	wait, lag := r.allowedWait(), min(r.sender.totalLag()-r.lagBefore, maxLag)
	return max(wait, min(wait+lag, r.Patience-r.Waited))
}

// progressAt returns the time of the latest progress of r, or 0. It never falls.
func (r *Request) progressAt() instant { return max(r.earlierProgressAt, r.answerAhead()) }

// answerAhead returns the time of the latest answer that is progress for r where it is now, or 0.
func (r *Request) answerAhead() instant {
	switch {
	case r.isUnawaited, r.isCopied: // A slow node of a quorum must build no long queue, and a copy may be stuck again.
		return 0
	case r.flight != nil:
		return r.flight.lastProgressAt
	case r.isRenewal(), r.IsEarly:
		return r.lane.renewalsAdvancedAt
	}
	// Ignore answers to renewals: they overtake r, and could prolong its wait for ever.
	return r.lane.othersAdvancedAt
}

// keepingProgress calls change, which sets a field that answerAhead reads. Without it, r would lose the time that it has
// gained, for example when it moves from the queue into a flight. A test requires that nothing else sets those fields.
func (r *Request) keepingProgress(change func()) {
	r.earlierProgressAt = r.progressAt()
	change()
}

// TimeLeft returns how long a caller still waits for r, or 0. Ask again after that time, because progress or lag
// may have moved the deadline.
func (r *Request) TimeLeft() time.Duration {
	r.sender.mu.Lock()
	defer r.sender.mu.Unlock()
	return max(r.deadline()-r.sender.now(), 0)
}

// Unawaited says that no caller needs the answer to r. Its patience ends, and from now on the time behind other
// requests counts too.
func (r *Request) Unawaited() {
	r.sender.mu.Lock()
	defer r.sender.mu.Unlock()
	r.keepingProgress(func() { r.isUnawaited, r.Patience = true, 0 })
}

// Await says that a caller needs the answer to r, and replaces its Patience. With 0, only the Timeout limits the wait.
func (r *Request) Await(patience time.Duration) {
	r.sender.mu.Lock()
	defer r.sender.mu.Unlock()
	r.keepingProgress(func() { r.isUnawaited, r.Patience = false, patience })
}
