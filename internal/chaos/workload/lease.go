package workload

import (
	"context"
	"errors"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/check"
	terms "github.com/lilith/distlock/internal/lease"
)

// A lease records what happens to one handle.
//
// Its release is announced before the library sends it. Otherwise a client that is killed in between
// would seem to hold the lock beside its successor.
type lease struct {
	call            *call
	key, token      string
	fencing         int64
	permit, permits int
	shared          bool
	ttl, grace      time.Duration
	called          time.Duration    // when its call began
	handle          *distlock.Handle // nil until the worker receives it

	// call.mu guards these fields.
	validUntil time.Time     // the last Handle.ValidUntil that was seen
	end        time.Duration // the same in the time of the history
	renewed    time.Duration // when the acquisition or the last renewal ended
	ended      bool          // a release or a detachment has begun
	releasing  *history.Op   // the release that onReleased will record
}

// explicitKey marks the context of an operation that the worker records itself, from what the library
// returns. The hooks skip it. They get nothing of an operation but its context.
type explicitKey struct{}

func explicit(ctx context.Context) context.Context {
	return context.WithValue(ctx, explicitKey{}, true)
}

// leaseOf returns the lease of an event that a hook must record, or nil.
func leaseOf(e distlock.Event) *lease {
	if e.Context.Value(explicitKey{}) != nil {
		return nil
	}
	return callOf(e).lease(e.Token)
}

// op returns an operation on the lease that starts now.
func (l *lease) op(kind history.OpKind) history.Op {
	o := history.Op{Kind: kind, Key: l.key, Token: l.token, Fencing: l.fencing}
	if kind == history.OpExtend || kind == history.OpRelease {
		o.Bound = l.call.w.config.callBound()
	}
	return l.call.w.started(o)
}

// until returns the end of the lease in the time of the history. If validUntil is new, a request with
// the given TTL has set it. Otherwise the result is the same as before: a suspend of the machine
// does not move the end.
func (l *lease) until(validUntil time.Time, ttl time.Duration) time.Duration {
	w := l.call.w
	l.call.mu.Lock()
	defer l.call.mu.Unlock()
	if !validUntil.Equal(l.validUntil) {
		validity := terms.Margin{Drift: w.config.Locker.DriftFactor, Grace: l.grace}.Validity(ttl)
		l.validUntil, l.end = validUntil, w.env.At(validUntil, validUntil.Add(-validity))
	}
	return l.end
}

// extend calls Extend.
func (l *lease) extend(ttl time.Duration) {
	o := l.op(history.OpExtend)
	o.TTL = ttl
	o = l.call.w.begin(o)
	err := l.handle.Extend(explicit(l.call.ctx), ttl)
	o.Until = l.until(l.handle.ValidUntil(), ttl)
	l.call.end(o, err)
}

// onVote is the hook for a node's reply. The first reply to an extension shows that a renewal is in
// progress.
func onVote(e distlock.Event) {
	c := callOf(e)
	c.noteDetour(e)
	if vote, ok := check.VoteOf(c.w.config.Name, e, c.w.env.Now()); ok {
		if vote.Kind == history.OpAcquire {
			vote.Start = c.began // A hook may run late, and the key must not seem to be younger than it is.
		}
		c.w.env.Vote(vote)
	}
	if e.Op != "extend" || !c.w.config.AnnounceRenewals {
		return
	}
	l := leaseOf(e)
	if l == nil {
		return
	}
	o := l.op(history.OpRenew)
	o.Start -= e.Elapsed
	l.call.mu.Lock()
	defer l.call.mu.Unlock()
	if !l.ended && o.Start > l.renewed { // an earlier start belongs to a late reply
		l.call.w.env.Begin(o)
	}
}

// onExtended is the hook for the end of an extension that the library has made by itself.
func onExtended(e distlock.Event) {
	l := leaseOf(e)
	if l == nil {
		return
	}
	o := l.op(history.OpRenew)
	o.Start -= e.Elapsed
	o.TTL, o.Until = e.TTL, l.until(e.ValidUntil, e.TTL)
	l.call.mu.Lock()
	l.renewed = l.call.w.env.Now()
	l.call.mu.Unlock()
	if errors.Is(e.Err, distlock.ErrReleased) {
		o.Outcome = history.Ended // a release or a detachment cancels the extensions in flight
	}
	l.call.w.end(o, e.Err)
}

func (l *lease) markEnded() {
	l.call.mu.Lock()
	defer l.call.mu.Unlock()
	l.ended = true
}

// release calls Release.
func (l *lease) release(ctx context.Context) error {
	o := l.call.w.begin(l.op(history.OpRelease))
	l.markEnded()
	err := l.handle.Release(explicit(ctx))
	l.call.end(o, err)
	return err
}

// detach calls Detach, and reports whether that has ended the handle.
func (l *lease) detach() bool {
	o := l.op(history.OpDetach)
	if _, err := l.handle.Detach(); err != nil {
		return false // the lease is lost, which watch records
	}
	l.markEnded()
	l.call.w.end(o, nil)
	return true
}

// expectRelease announces that the library is about to release the lease.
func (l *lease) expectRelease() { l.announceRelease(l.op(history.OpRelease)) }

func (l *lease) announceRelease(o history.Op) {
	l.call.mu.Lock()
	first := !l.ended
	if first {
		l.ended, l.releasing = true, &o
	}
	l.call.mu.Unlock()
	if first {
		l.call.w.env.Begin(o)
	}
}

// onEnded is the hook for the end of a lease. It announces the release of a lease that the worker has
// not received.
func onEnded(e distlock.Event) {
	if l := leaseOf(e); l != nil && e.Err == nil && e.Op != "detach" {
		o := l.op(history.OpRelease)
		o.Start = min(o.Start, l.until(e.ValidUntil, l.ttl)) // the lease was still held, even if the hook is late
		l.announceRelease(o)
	}
}

// onReleased is the hook for the end of a release that the library has made by itself.
func onReleased(e distlock.Event) {
	l := leaseOf(e)
	if l == nil {
		return
	}
	sent := time.Now().Add(-e.Elapsed)
	o := l.op(history.OpRelease)
	l.call.mu.Lock()
	announced := l.releasing
	l.ended, l.releasing = true, nil
	l.call.mu.Unlock()
	if announced != nil {
		o = *announced
	} else { // Once repeats its request, or the lease was lost before the worker received it
		o.Start = min(o.Start, l.call.w.env.At(sent, sent))
	}
	l.call.w.end(o, e.Err)
}

// watch records when the loss of the lease is signalled, or that its end is not. The signal is
// complete when cancelled, unless it is nil, and Done are closed.
func (l *lease) watch(cancelled <-chan struct{}) {
	h := l.handle
	done := h.Done() // called once, because each call ends a lease that has expired
	signalled := (cancelled == nil || l.await(cancelled)) && l.await(done)
	o, err := l.op(history.OpSignal), h.Err()
	switch {
	case !signalled:
		o.Outcome, err = history.Failed, errors.New("the lease is over, but Done was not closed")
	case errors.Is(err, distlock.ErrReleased):
		return
	}
	o.Until = l.until(h.ValidUntil(), l.ttl)
	l.call.end(o, err)
}

// overdueAfter is how long after the end of a lease a missing signal is a failure. It exceeds the delays of a
// busy machine by far.
const overdueAfter = 5 * time.Second

// await waits until signal is closed. It returns false if the signal is overdue twice in a row: after
// a pause of the process, the timer of this goroutine may run before that of the lease.
func (l *lease) await(signal <-chan struct{}) bool {
	for overdue := 0; overdue < 2; {
		until := l.handle.ValidUntil()
		select {
		case <-signal:
			return true
		case <-time.After(max(time.Until(until), 0) + overdueAfter):
		}
		if overdue++; !l.handle.ValidUntil().Equal(until) {
			overdue = 0
		}
	}
	return false
}
