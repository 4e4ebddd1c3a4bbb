package distlock

import (
	"context"
	"errors"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// Extend makes the key expire no earlier than ttl from now. The lease ends a little before that,
// by the allowance for clock drift. If ttl is 0, Extend uses the TTL of the acquisition. It
// never shortens the lease. It takes one request: see [Config].NodeTimeout.
//
// If a majority of the nodes has lost the key, Extend fails with [ErrLost] and the handle is
// done; still call Release, because other nodes may have the key. If too few nodes answered,
// it fails with [ErrUnavailable], and the lease ends when it would have; try again. After
// Release it fails with [ErrReleased], and with [ErrInvalidArgument] if ttl is out of bounds.
func (h *Handle) Extend(ctx context.Context, ttl time.Duration) error {
	if ctx == nil {
		return errNilContext
	}
	if ttl == 0 {
		ttl = h.ttl
	}
	if err := h.l.cfg.checkTTL("ttl of Extend", ttl); err != nil {
		return err
	}
	return h.extend(ctx, wholeMillis(ttl), false)
}

// extend makes one extension. If it is automatic, its answers also count after it has returned.
func (h *Handle) extend(ctx context.Context, ttl time.Duration, automatic bool) error {
	held, cancel := context.WithCancelCause(ctx) // the end of the lease ends the request
	defer cancel(nil)
	defer h.cancelOnEnd(cancel)()

	repairTTL, err := h.beginExtend(ttl)
	if err != nil {
		return err
	}
	start, startWall := clock.Read()
	req := Request{
		Key:          h.leaseKey,
		Token:        h.token,
		TTL:          ttl,
		NodeTimeout:  h.l.cfg.nodeTimeoutFor(max(ttl, h.ttl)),
		RestartGuard: h.l.cfg.RestartGuard,
		FencingToken: h.fencing,
		Shared:       h.mode.shared,
		RepairTTL:    repairTTL,
		Held:         h.isStillHeld,
		OnVote:       h.l.onVote(ctx, h.key, h.token, "extend", 0),
	}
	if h.resumed { // a repair would write a wrong token to the counter
		req.FencingToken = 0
	}
	if automatic {
		req.OnLate = func(res Result) {
			go func() { // hooks may block
				if h.isStillHeld() && h.applyExtension(ctx, res, ttl, start, startWall) == nil {
					h.noteRenewal(start)
				}
			}()
		}
	}
	return h.applyExtension(ctx, h.sendExtend(held, req), ttl, start, startWall)
}

// applyExtension applies the result of an extension that was sent at start, and calls the hook.
func (h *Handle) applyExtension(
	ctx context.Context, res Result, ttl time.Duration, start clock.Instant, startWall time.Time,
) error {
	validity := h.l.cfg.validity(ttl)
	err := h.endExtend(ctx, res, start.Add(validity), startWall.Add(validity))
	if h.l.trace.Extended != nil {
		e := h.event(ctx, err)
		e.Elapsed, e.TTL = clock.Since(start), ttl
		h.l.trace.Extended(e)
	}
	return err
}

// beginExtend counts an extension in flight. It returns the TTL for a node that has lost the
// key: as long as the lease may last.
func (h *Handle) beginExtend(ttl time.Duration) (repairTTL time.Duration, err error) {
	_ = h.Err()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.err != nil {
		return 0, h.endedError("extend", h.err, nil)
	}
	h.extending++
	repairTTL = max(ttl, h.l.cfg.ttlFor(h.until.Sub(clock.Now())))
	h.maxTTLSent = max(h.maxTTLSent, repairTTL)
	return repairTTL, nil
}

// isStillHeld is IsHeld without a call of a hook. A hook may call Release, which waits for the
// extension that asks.
func (h *Handle) isStillHeld() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.err == nil && clock.Now().Before(h.until)
}

// sendExtend sends the request. Release waits until it has returned, also if a hook panics.
func (h *Handle) sendExtend(ctx context.Context, req Request) Result {
	defer func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.extending--
		h.changed.Broadcast()
	}()
	return h.l.store.Extend(ctx, req)
}

// endExtend applies the result of an extension. until counts from before the first request,
// so a late answer gains no time.
func (h *Handle) endExtend(ctx context.Context, res Result, until clock.Instant, validUntil time.Time) error {
	h.mu.Lock()
	lost := h.expireLocked() // an answer after the old end does not revive the lease
	switch {
	case h.err != nil:
	case res.Verdict == Agreed:
		if h.until.Before(until) {
			h.until, h.validUntil = until, validUntil
		}
		h.extensions++
		h.failedExtension = nil
	case res.Verdict == Denied:
		h.endLocked(h.invalid("extend", ErrLost, res.Votes))
		lost = true
	case h.until.Before(until): // otherwise a later extension has succeeded
		h.failedExtension = res.Votes
	}
	ended := h.err
	h.mu.Unlock()
	if lost {
		h.traceLost(ctx)
	}
	switch {
	case ended != nil:
		return h.endedError("extend", ended, res.Votes)
	case res.Verdict != Agreed:
		return &OperationError{
			Key: h.key, Op: "extend", Votes: res.Votes, verdict: res.Verdict.err(), context: contextErrors(ctx),
		}
	}
	return nil
}

// endedError returns the error of an operation on a lease that ended with err.
func (h *Handle) endedError(op string, err error, votes []Vote) error {
	if errors.Is(err, ErrReleased) {
		return h.invalid(op, ErrReleased, nil)
	}
	return h.invalid(op, ErrLost, votes)
}

// renew makes an automatic extension and schedules the next one. They are due every third of
// the TTL, so that two can fail before the lease ends.
func (h *Handle) renew(start clock.Instant) {
	h.mu.Lock()
	over := !start.Before(h.renewUntil)
	h.mu.Unlock()
	if over {
		return
	}
	if h.extend(h.background(), h.ttl, true) == nil { // it belongs to the lease, not to a call
		h.noteRenewal(start)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.renewAt = h.renewedAt.Add(h.ttl / 3)
	if h.renewedAt.Before(start) { // unknown: try again within the rest of the lease, sooner towards its end
		now := clock.Now()
		h.renewAt = max(h.renewAt, now.Add(max(min(h.until.Sub(now)/4, h.l.cfg.RetryDelay), minRenewalDelay)))
	}
	h.startTimerLocked()
}

// noteRenewal records the success of the automatic extension that began at start. A further try that
// is scheduled is not needed any more.
func (h *Handle) noteRenewal(start clock.Instant) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.renewedAt = max(h.renewedAt, start)
	h.renewAt = max(h.renewAt, start.Add(h.ttl/3))
}

// minRenewalDelay is the minimum time between a failed automatic extension and the next.
const minRenewalDelay = 5 * time.Millisecond
