package distlock

import (
	"context"
	"errors"
	"slices"

	"github.com/lilith/distlock/internal/owner"
)

// WithReentry lets [Locker.Do] just call its function if the context comes from a lease of this Locker
// on the same key that is still held, however many other locks lie between. The inner call then neither
// extends nor releases the lease, and the context of its function ends with that lease. Otherwise Do
// acquires the lock as usual.
//
// A shared lease does not admit an exclusive call, and a permit admits only a call that could have got
// the same permit. All goroutines that have the context count as one caller, and do not exclude each
// other.
func WithReentry() Option {
	return func(o *acquireOptions) { o.given |= withReentry }
}

// leaseToReenter returns the lease under which a call of Do may run, or nil if it needs its own.
func (l *Locker) leaseToReenter(ctx context.Context, key string, o *acquireOptions) *Handle {
	if o.given&withReentry == 0 || ctx == nil || ctx.Err() != nil {
		return nil
	}
	for h := range l.ownLeases(ctx, key) {
		if h.permit < o.mode.Permits && (o.mode.Shared || !h.mode.Shared) {
			return h
		}
	}
	return nil
}

// reenter calls fn under a lease that belongs to an outer call. Like Do, it reports a lease that was
// lost meanwhile.
func (h *Handle) reenter(ctx context.Context, fn func(context.Context) error) error {
	return h.run(ctx, fn, func(bool) error {
		if err := h.Err(); errors.Is(err, ErrLost) {
			return err
		}
		return nil
	})
}

// waitsForItself reports whether the call could only get the lock after its context has ended, and if
// so records the refusal.
func (a *acquisition) waitsForItself() bool {
	if !a.isBlockedByOwnLeases(true) {
		return false
	}
	if a.l.cfg.NoPipelining { // a hook of the client may choose another key for this context
		res := a.l.store.Inspect(a.ctx, Request{Key: a.redisKey, NodeTimeout: a.nodeTimeout, OwnerOnly: true})
		if !a.isOwnValue(res.Owner) {
			return false
		}
	}
	a.last = &Result{Verdict: Denied}
	return true
}

// isRefusedByCaller reports whether the last attempt failed because of the caller's own leases.
func (a *acquisition) isRefusedByCaller() bool {
	return a.last.Verdict == Denied && a.isBlockedByOwnLeases(false) && (a.last.Owner == "" || a.isOwnValue(a.last.Owner))
}

// isBlockedByOwnLeases reports whether the leases that the call's context comes from keep it from the
// lock. With endingCtx, only those count that the context surely ends with.
func (a *acquisition) isBlockedByOwnLeases(endingCtx bool) bool {
	var permits []int
	for h, endsCtx := range a.l.ownLeases(a.ctx, a.key) {
		if a.mode.Shared && h.mode.Shared {
			continue
		}
		if (endsCtx || !endingCtx) && h.permit < a.mode.Permits && !slices.Contains(permits, h.permit) {
			permits = append(permits, h.permit)
		}
	}
	return len(permits) == a.mode.Permits
}

// isOwnValue reports whether the key has value because of a lease that the call's context comes from.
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
	if a.ctx.Value(owner.NestedReader{}) != nil {
		return true
	}
	for h := range a.l.ownLeases(a.ctx, a.key) {
		if h.mode.Shared {
			return true
		}
	}
	return false
}
