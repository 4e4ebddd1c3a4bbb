package distlock

import (
	"slices"
	"time"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/retry"
)

// This file keeps a call from waiting for a lease of its own caller.

// waitsForItself reports whether the caller's own leases block the lock and its context ends with
// them. No wait can succeed then, so waitsForItself records a refusal for the call's error.
func (a *acquisition) waitsForItself() bool {
	own, patience, began := a.ownLeasesInTheWay(true), a.limit.Patience, clock.Now()
	if a.hasStrictLimit() {
		patience = 0
	}
	for _, h := range own {
		if res := h.findFor(a.ctx, patience); res.Verdict != Agreed {
			a.counter.Record(retry.Attempt{Cause: res.cause(), Start: began, Unchosen: true}) // they share the patience
			return false
		}
	}
	if own != nil {
		a.last = &Result{Verdict: Denied}
	}
	return own != nil
}

// waitForOwnLeases keeps the call out of the queue while the caller's own shared lease or permits are
// in its way. It cannot get the lock then, but as a waiting writer or as the head of the queue it would
// keep out callers that can. It still makes attempts, which count against its retries.
//
// If isOver is false, those leases have ended and the call must join the queue.
func (a *acquisition) waitForOwnLeases() (h *Handle, isOver bool) {
	for {
		own := a.ownLeasesInTheWay(false)
		if own == nil || !own[0].mode.AdmitsSeveral() {
			return nil, false
		}
		if h := a.attempt(); h != nil || a.isOver() || a.isOutOfTries() || a.isOutOfTime() {
			return h, true
		}
		limit := maxTTL
		if a.limit.Until != 0 {
			limit = a.limit.Until.Sub(clock.Now())
		}
		select {
		case <-time.After(a.retryDelay(limit)):
		case <-own[0].Done():
		case <-a.ctx.Done():
			return nil, true
		case <-a.l.open.Done():
			return nil, true
		}
	}
}

// isRefusedByCaller reports whether the last attempt failed because of the caller's own leases.
func (a *acquisition) isRefusedByCaller() bool {
	return a.last.Verdict == Denied && a.ownLeasesInTheWay(false) != nil && (a.last.Owner == "" || a.isOwnValue(a.last.Owner))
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
