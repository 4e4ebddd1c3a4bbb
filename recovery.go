package distlock

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/lease"
	"github.com/lilith/distlock/internal/recovery"
)

// This file has what calls and handles do when a server has restarted or been promoted. Calls sit out its pause, and holders
// use that time to put their keys back. Package recovery has the rules, and watch.go notices the new epoch.

// memory returns the Memory of a request for a lease of ttl, or 0 if the Locker has no recovery.
func (l *Locker) memory(ttl time.Duration) time.Duration {
	if !l.recovers {
		return 0
	}
	return recovery.Memory(max(ttl, l.cfg.TTL))
}

// On a quorum, a request may meet the restarts of several nodes in a row. But it outlasts only so many, or a server that keeps
// crashing would hold up the call for ever.
const (
	maxRestarts = 3 // of an extension

	// maxPaused is for how long an attempt begins to sit out pauses. It allows for three restarts or two promotions, or for
	// the verdict on a master that is in doubt.
	maxPaused = recovery.PromotionPause + recovery.WatchInterval
)

// sitOutPauses returns res, the result of the current attempt, unless that has met the pause of a server. It then waits as for
// a slow answer, and returns the result of a new request. That uses no retry.
func (a *acquisition) sitOutPauses(res backend.AcquireResult) backend.AcquireResult {
	for paused := time.Duration(0); res.Pause > 0 && paused < maxPaused; {
		paused += max(res.Pause, recovery.WatchInterval) // That also limits the number of requests.
		if a.stage == inQueue {
			a.waiter.NotePause(clock.Now().Add(res.Pause))
		}
		select {
		case <-time.After(res.Pause):
		case <-a.ctx.Done():
		case <-a.l.open.Done():
		}
		if a.isCancelled() {
			break
		}
		next := a.sendOnce(a.current.permit)
		if f := failureOf(&next); f.isCutShort(a.ctx) {
			break // The pause has taken the call's time, so it makes the better error.
		}
		res = next
	}
	return res
}

// A restoration is what a Handle knows about restarts and failovers.
type restoration struct {
	firstStart, firstEnd clock.Instant // of the term of the acquisition; they are constant

	mu           sync.Mutex
	confirmation recovery.Confirmation
	underWay     int           // of those that the watch has begun
	beganAt      clock.Instant // of the latest one
	terms        termLog       // empty unless the watch has found replicas
}

// init is called with the term of the acquisition.
func (r *restoration) init(first lease.Term, grantors []string) {
	r.firstStart, r.firstEnd, r.confirmation = first.Start, first.End, recovery.Confirmed(first.Start, first.End, grantors...)
}

// noteExtension records that a majority has agreed to the extension for term. The lease must have that term already, so that
// each restoration covers the term of the Confirmation from which it is made.
func (h *Handle) noteExtension(term lease.Term) {
	r := &h.restoration
	r.mu.Lock()
	defer r.mu.Unlock()
	r.confirmation = r.confirmation.WithExtension(term.Start, term.End)
}

// noteEpoch is called with each answer to the watch. If the server may have lost the key, it begins a restoration in the
// background, and ends the lease if the nodes deny that. If that server does not answer, the next call repeats it.
func (h *Handle) noteEpoch(e *recovery.Epoch) {
	r := &h.restoration
	r.mu.Lock()
	defer r.mu.Unlock()
	now := clock.Now()
	// On a quorum, one restoration may wait for a hung node while another node needs a second try within its pause.
	mayBegin := r.underWay == 0 || r.underWay == 1 && now.Sub(r.beganAt) >= recovery.OverlapAfter
	if !mayBegin || !r.confirmation.MustAsk(e, now) {
		return
	}
	r.underWay, r.beganAt = r.underWay+1, now
	go func() {
		ctx := h.background()
		if d := h.restore(ctx); d.Verdict == backend.Denied {
			h.loseInRestart(ctx, d)
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		r.underWay--
	}()
}

// loseInRestart ends the lease, whose restoration the nodes have denied with d.
func (h *Handle) loseInRestart(ctx context.Context, d backend.Decision) {
	cause := h.invalid("extend", ErrLost, votesOf(d.Votes))
	cause.inRestart = true
	if justLost, _ := h.lease.Apply(lease.Term{}, lease.Refused, cause); justLost {
		h.traceLost(ctx)
	}
}

// isRestored reports whether the nodes have the key again after they have denied an extension. That request may have reached
// a new server before the watch has. A restoration that fails is repeated for the length of a pause, because a pool of go-redis
// may still return its latest dial error. If ctx ends first, the denial stands, because another owner may have the lock.
func (h *Handle) isRestored(ctx context.Context, d backend.Decision) bool {
	if d.Verdict != backend.Denied || !h.l.recovers {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, recovery.Pause)
	defer cancel()
	for {
		d = h.restore(ctx)
		if wasSent := len(d.Votes) > 0; d.Verdict != backend.Unanswered || !wasSent {
			return d.Verdict == backend.Agreed
		}
		select {
		case <-time.After(recovery.WatchInterval / 2):
		case <-ctx.Done():
			return false
		}
	}
}

// restore puts the key of a held lease back where a new epoch lacks it. The lease keeps its term.
func (h *Handle) restore(ctx context.Context) backend.Decision {
	leaseCtx, cancel := context.WithCancelCause(ctx) // ends with the lease, so Release waits only briefly
	defer cancel(nil)
	defer h.lease.OnEnd(cancel)()
	req := h.restoreRequest(backend.ToHold) // before the TTL is read: see noteExtension
	_, ttl, err := h.lease.BeginExtension(0)
	if err != nil {
		return backend.Decision{}
	}
	defer h.lease.FinishExtension()
	req.TTL, req.Patience, req.OnVote = ttl, recovery.Pause, h.l.onVote(ctx, h.key, h.token, "extend", 0)
	return h.l.store.Restore(leaseCtx, req).Decision
}

// forgiveDenial reports whether d denies end, the request that ends the lease, only because a restart or a failover has
// taken the key. With ToComplete it puts the key back, so that the caller can repeat end.
func (h *Handle) forgiveDenial(ctx context.Context, end *backend.ReleaseRequest, purpose backend.Purpose, d backend.Decision) bool {
	left := h.leaseLeft(maxTTL) + h.grace // The work has ended, so only the key's expiry counts.
	if d.Verdict != backend.Denied || !h.l.recovers || errors.Is(h.lease.Err(), ErrLost) || left <= 0 {
		return false
	}
	req := h.restoreRequest(purpose)
	req.TTL, req.Limits, req.OnVote = lease.WholeMillis(left), end.Limits, end.OnVote
	req.Patience, req.Denial = min(end.Patience, recovery.Pause), d.Votes
	return h.l.store.Restore(ctx, req).Verdict == backend.Agreed
}

// restoreRequest returns a request that lacks its TTL.
func (h *Handle) restoreRequest(purpose backend.Purpose) backend.RestoreRequest {
	r, now := &h.restoration, clock.Now()
	r.mu.Lock()
	asked := r.confirmation
	r.mu.Unlock()
	req := backend.RestoreRequest{
		Limits: backend.Limits{NodeTimeout: h.l.cfg.nodeTimeoutFor(h.ttl - h.grace)},
		Key:    h.leaseKey, Token: h.token, Shared: h.mode.Shared, Purpose: purpose, Memory: h.l.memory(h.ttl),
		IsFirstTerm: now.Before(r.firstEnd), Held: h.lease.IsHeld, Confirmation: asked,
		OnAnswer: func(e *recovery.Epoch) {
			r.mu.Lock()
			defer r.mu.Unlock()
			if r.confirmation.MayBeLostIn(e) {
				r.terms = nil // The replicas of e have yet to get the key.
			}
			r.confirmation = r.confirmation.WithAnswer(e, asked, now)
		},
	}
	req.FencingToken, req.HeldSince = h.grant()
	// An owner that may have come after the grant must forbid the restoration, so the earliest time of that grant counts here.
	req.HeldSince = min(req.HeldSince, r.firstStart)
	return req
}
