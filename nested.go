package distlock

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/retry"
)

// This file serves calls whose context comes from a lease on the same key. They re-enter it, or must not wait for it.

// WithReentry is for a function that needs a lock that its caller may already hold. If the context
// comes from a held lease on the same key and the same Locker, [Locker.Do] or [Locker.TryDo] runs
// the function without locking again. Otherwise it acquires the lock as usual. Other locks may lie
// between the outer and the inner call. Goroutines that share the context count as one caller, and
// do not exclude each other.
//
// Without this option, locks are not reentrant. A nested call with the lease's context fails at
// once with [ErrHeld]. If you have added a timeout or a cancellation to that context, the call
// waits instead, as it would for another holder.
//
// The inner call neither renews nor releases the lease, and its options do not change the TTL, the
// grace period or the renewals. The context of the inner function is cancelled when the lease ends.
// These cases are rarer:
//
//   - If the lease ends before the inner function has returned, as when the outer call returns
//     first, the inner call fails with [ErrLost] or [ErrReleased].
//   - The inner call does not fail if its function has ended the lease itself, by Release, Complete
//     or Detach. A goroutine that the function has started counts as the function only if it passes
//     a context derived from the function's context.
//   - A writer cannot re-enter a reader's lease. A call can re-enter a permit only if it could have
//     acquired that permit itself.
//   - With Config.NoPipelining, or with a go-redis hook that may rename the key for the inner
//     context, the inner call costs one request. That request may fail with [ErrUnavailable].
func WithReentry() Option {
	return func(o *acquireOptions) { o.given |= withReentry }
}

// leaseToReenter returns the lease under which a call of Do may run, or nil if it needs its own.
func (l *Locker) leaseToReenter(ctx context.Context, key string, o *acquireOptions) (*Handle, error) {
	if o.given&withReentry == 0 || ctx == nil || ctx.Err() != nil {
		return nil, nil
	}
	called := clock.Now()
	for h := range l.ownLeases(ctx, key) {
		if h.permit >= o.mode.Permits || h.mode.Shared && !o.mode.Shared {
			continue
		}
		switch res := h.findFor(ctx, h.ttl); res.Verdict {
		case backend.Agreed:
			return h, nil
		case backend.Denied: // the key is another one for ctx
		default:
			// Do not acquire instead: if the key is the same, the call would wait for its own caller.
			a := &acquisition{l: l, ctx: ctx, key: h.key, called: called, attempts: 1}
			return nil, a.errorOf(new(failure{cause: causeOf(res), votes: res.Votes}), contextErrors(ctx))
		}
	}
	return nil, nil
}

// findFor returns Agreed if the key of h is the same in Redis for a call with ctx. If a hook of
// the client may rename keys by the values of the context, findFor asks the nodes. An extension by
// the shortest time changes nothing, and finds the token in every kind of lock. It waits as for a
// lease of the given length, and has no majority timeout if that is 0.
func (h *Handle) findFor(ctx context.Context, length time.Duration) backend.Decision {
	if h.l.sameKeys(h.ctx, ctx) {
		return backend.Decision{Verdict: backend.Agreed}
	}
	limits := backend.Limits{
		NodeTimeout: h.l.cfg.nodeTimeoutFor(h.ttl), MajorityTimeout: h.l.cfg.majorityTimeout(length), MajorityWait: h.l.open,
	}
	return h.l.store.Extend(ctx, backend.ExtendRequest{
		Limits: limits, Key: h.leaseKey, Token: h.token, TTL: time.Millisecond, Shared: h.mode.Shared, LeaseLeft: length,
		Held: func() bool { return false },
	}).Decision
}

// noteEnder records who is about to end h, for the results of nested calls of Do. The context alone
// cannot tell: Detach has none, and a release often gets that of the holder or context.Background.
func (h *Handle) noteEnder(ctx context.Context) {
	if !h.isReentered.Load() || !h.lease.IsHeld() {
		return
	}
	h.ender.CompareAndSwap(nil, new(goroutineID()))
	for s := scopeOf(ctx); s != nil; s = s.outer {
		if s.h == h {
			s.endedLease.Store(true)
		}
	}
}

// wasEndedByCaller reports whether this goroutine has ended h, or another one with a context that comes
// from held.
func (h *Handle) wasEndedByCaller(held context.Context) bool {
	ender := h.ender.Load()
	return scopeOf(held).endedLease.Load() || ender != nil && *ender == goroutineID()
}

// goroutineID returns the number in "goroutine 18 [running]:", with which the caller's stack trace begins.
// Go has no other identity of a goroutine. It only chooses an error, and never decides who holds a lock.
func goroutineID() string {
	trace := make([]byte, 64)
	id, _, _ := strings.Cut(strings.TrimPrefix(string(trace[:runtime.Stack(trace, false)]), "goroutine "), " ")
	return id
}

// reenter calls fn under a lease that belongs to an outer call. It reports a lease that has ended
// meanwhile, unless fn has ended it itself.
func (h *Handle) reenter(ctx context.Context, fn func(context.Context) error) error {
	held, cancel := h.Context(ctx)
	defer cancel()
	h.isReentered.Store(true)
	err := fn(held)
	ended := h.Err()
	if ended == nil || errors.Is(ended, ErrReleased) && h.wasEndedByCaller(held) {
		return err
	}
	if errors.Is(ended, ErrReleased) {
		ended = fmt.Errorf("%w: another goroutine has ended the lease on %q while a nested Do was running; "+
			"release the lock only after that Do has returned", ErrReleased, shortKey(h.redisKey))
	}
	return joinLoss(err, ended)
}

// wouldDeadlock reports whether the caller's own leases block the lock and its context ends with
// them. No wait can succeed then, so wouldDeadlock records a refusal for the call's error.
func (a *acquisition) wouldDeadlock() bool {
	own, length, began := a.ownLeasesInTheWay(true), a.ttl-a.grace, clock.Now()
	if a.hasStrictLimit() {
		length = 0
	}
	for _, h := range own {
		if res := h.findFor(a.ctx, length); res.Verdict != backend.Agreed {
			if causeOf(res) == retry.Unanswered { // The attempts that follow have only the rest of the majority timeout.
				a.history.Record(retry.Attempt{Cause: retry.Unanswered, Start: began, TimedOut: true, Unrequested: true}, a.limit.NodeTimeout)
			}
			return false
		}
	}
	if own != nil {
		a.failure = failure{cause: retry.Held}
	}
	return own != nil
}

// awaitOwnLease keeps the call out of the queue while the caller's own shared lease or permits are in its way. It
// cannot get the lock then, but as a waiting writer or as the head of the queue it would keep out callers that can.
//
// It sleeps as planned, and reports true if the call must make its next attempt outside the queue.
func (a *acquisition) awaitOwnLease() bool {
	own := a.ownLeasesInTheWay(false)
	if own == nil || !own[0].mode.AdmitsSeveral() {
		return false
	}
	a.sleep(own[0].Done())
	return a.ownLeasesInTheWay(false) != nil
}

// isRefusedByCaller reports whether the last attempt failed because of the caller's own leases.
func (a *acquisition) isRefusedByCaller() bool {
	mayBeOwn := a.failure.owner == "" || a.isOwnValue(a.failure.owner)
	return a.failure.isRefusal() && mayBeOwn && a.ownLeasesInTheWay(false) != nil
}

// ownLeasesInTheWay returns the leases that the call's context comes from, if they take up all that
// the call could get, and otherwise nil. If endingCtx is true, a lease counts only if the context is
// certain to end with it.
func (a *acquisition) ownLeasesInTheWay(endingCtx bool) (own []*Handle) {
	for h, endsCtx := range a.l.ownLeases(a.ctx, a.key) {
		if a.mode.Shared && h.mode.Shared || endingCtx && !endsCtx || h.permit >= a.mode.Permits {
			continue
		}
		if !slices.ContainsFunc(own, func(other *Handle) bool { return other.permit == h.permit }) {
			own = append(own, h)
		}
	}
	if len(own) < a.mode.Permits {
		return nil
	}
	return own
}

// isOwnValue reports whether value, read from the key, belongs to a lease that the call's context
// comes from.
func (a *acquisition) isOwnValue(value string) bool {
	for h := range a.l.ownLeases(a.ctx, a.key) {
		if owner.OfValue(h.token) == value {
			return true
		}
	}
	return false
}

// isNestedReader reports whether the call asks for a shared lease, and its context comes from one on
// the same key.
func (a *acquisition) isNestedReader() bool {
	if !a.mode.Shared {
		return false
	}
	if a.HasOuterReader {
		return true
	}
	for h := range a.l.ownLeases(a.ctx, a.key) {
		if h.mode.Shared {
			return true
		}
	}
	return false
}
