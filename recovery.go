package distlock

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
	"weak"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/lease"
	"github.com/lilith/distlock/internal/recovery"
)

// This file has what calls and handles do when a server has restarted or been promoted. Calls sit out its pause, and holders
// use that time to put their keys back. Package recovery has the rules.

// riskPeriod returns the RiskPeriod of a request for a lease of ttl.
func (l *Locker) riskPeriod(ttl time.Duration) time.Duration {
	return recovery.RiskPeriod(max(ttl, l.cfg.TTL))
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
	confirmation recovery.LeaseState
	underWay     int           // of those that the watch has begun
	beganAt      clock.Instant // of the latest one
	terms        termLog       // empty unless the watch has found replicas
}

// init is called with the term of the acquisition.
func (r *restoration) init(first lease.Term, grantors []string) {
	r.firstStart, r.firstEnd, r.confirmation = first.Start, first.End, recovery.NewLeaseState(first.Start, first.End, grantors...)
}

// noteExtension records that a majority has agreed to the extension for term. The lease must have that term already, so that
// each restoration covers the term of the LeaseState from which it is made.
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
	if !mayBegin || !r.confirmation.NeedsRestore(e, now) {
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
	req.TTL, req.MajorityTimeout, req.OnVote = ttl, recovery.Pause, h.l.onVote(ctx, h.key, h.token, "extend", 0)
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
	req.MajorityTimeout, req.Denial = min(end.MajorityTimeout, recovery.Pause), d.Votes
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
		Key:    h.leaseKey, Token: h.token, Shared: h.mode.Shared, Purpose: purpose, RiskPeriod: h.l.riskPeriod(h.ttl),
		IsFirstTerm: now.Before(r.firstEnd), Held: h.lease.IsHeld, LeaseState: asked,
		OnAnswer: func(e *recovery.Epoch) {
			r.mu.Lock()
			defer r.mu.Unlock()
			if r.confirmation.MayBeLostIn(e) {
				r.terms = nil // The replicas of e have yet to get the key.
			}
			r.confirmation = r.confirmation.WithRestoreReply(e, asked, now)
		},
	}
	req.FencingToken, req.HeldSince = h.grant()
	// An owner that may have come after the grant must forbid the restoration, so the earliest time of that grant counts here.
	req.HeldSince = min(req.HeldSince, r.firstStart)
	return req
}

// maxPinned is how many handles the watch keeps in memory although the program may have dropped them. A dropped handle may
// still stand for running work. But a program may also take a lock for each of a million events, and let it expire.
const maxPinned = 10_000

// A watchList has the leases of a Locker that has the recovery, renewed or not. A timer runs while there are any.
type watchList struct {
	mu       sync.Mutex
	pinned   map[*Handle]struct{}
	unpinned []weak.Pointer[Handle] // the leases beyond maxPinned
	hasTimer bool
}

// watch adds the lease of h, which has just begun, to those for which the Locker looks out for restarts and failovers.
func (l *Locker) watch(h *Handle) {
	if !l.recovers {
		return
	}
	w := &l.watched
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.hasTimer {
		w.hasTimer, w.pinned = true, make(map[*Handle]struct{})
		time.AfterFunc(recovery.WatchInterval, l.askServers)
	}
	if len(w.pinned) < maxPinned {
		w.pinned[h] = struct{}{}
	} else {
		w.unpinned = append(w.unpinned, weak.Make(h))
	}
}

// unwatch is called for a lease that is released. askServers removes those that end in other ways.
func (l *Locker) unwatch(h *Handle) {
	l.watched.mu.Lock()
	defer l.watched.mu.Unlock()
	delete(l.watched.pinned, h)
}

// askServers is the function of the timer.
func (l *Locker) askServers() {
	handles := l.dueHandles()
	if len(handles) == 0 {
		return
	}
	req := backend.WatchRequest{
		Leases: make([]backend.Watched, len(handles)), RiskPeriod: l.riskPeriod(0),
		OnEpoch: func(i int, e *recovery.Epoch) { handles[i].noteEpoch(e) },
		OnMasterStatus: func(i int, replicatedBefore clock.Instant, replaced error) {
			handles[i].noteStanding(replicatedBefore, replaced)
		},
	}
	for i, h := range handles {
		req.Leases[i] = backend.Watched{Key: h.leaseKey, Values: h.ctx}
	}
	l.store.Watch(req)
}

// dueHandles returns the leases for which the servers must be asked now, and sets the timer again unless all have ended.
// There are none until a lease is an interval old, so short leases cost no request.
func (l *Locker) dueHandles() []*Handle {
	w := &l.watched
	w.mu.Lock()
	defer w.mu.Unlock()
	// After Close, only a lease that is renewed goes on in the background.
	handles := w.sweep(func(h *Handle) bool { return h.lease.IsHeld() && (!l.isClosed() || h.lease.IsRenewed()) })
	w.hasTimer = len(handles) > 0
	if !w.hasTimer {
		w.pinned, w.unpinned = nil, nil
		return nil
	}
	now := clock.Now()
	oldest := now
	for _, h := range handles {
		oldest = min(oldest, h.granted)
	}
	if early := recovery.WatchInterval - now.Sub(oldest); early > 0 {
		time.AfterFunc(early, l.askServers)
		return nil
	}
	time.AfterFunc(recovery.WatchInterval, l.askServers)
	return handles
}

// sweep removes the handles that are not wanted or no longer exist, and returns the others.
func (w *watchList) sweep(isWanted func(*Handle) bool) (handles []*Handle) {
	for h := range w.pinned {
		if isWanted(h) {
			handles = append(handles, h)
		} else {
			delete(w.pinned, h)
		}
	}
	kept := w.unpinned[:0]
	for _, p := range w.unpinned {
		if h := p.Value(); h != nil && isWanted(h) {
			handles, kept = append(handles, h), append(kept, p)
		}
	}
	w.unpinned = kept
	return handles
}

// A termLog has the latest term of a lease that any successor has, and the later ones, oldest first. The successor of a
// replaced master has only what that master had copied to it, so a lease may rely on no later term.
type termLog []loggedTerm

type loggedTerm struct {
	lease.Term
	by clock.Instant // it was confirmed by then
}

// maxLoggedTerms covers the seconds between a promotion and its verdict, even if the term changes at each turn of the watch.
const maxLoggedTerms = 16

// advance adds current, the term of the lease, and returns the latest term that was confirmed before replicatedBefore. That is
// the zero value if there is none.
func (t *termLog) advance(current lease.Term, replicatedBefore clock.Instant) (copied lease.Term) {
	log := *t
	if len(log) == 0 || log[len(log)-1].Term != current {
		log = append(log, loggedTerm{current, clock.Now()})
	}
	for len(log) > 1 && log[1].by.Before(replicatedBefore) {
		log = log[1:]
	}
	if len(log) > maxLoggedTerms {
		log = slices.Delete(log, 1, 2)
	}
	*t = log
	if log[0].by.Before(replicatedBefore) {
		copied = log[0].Term
	}
	return copied
}

// noteStanding is called at each turn of the watch: see backend.WatchRequest.
func (h *Handle) noteStanding(replicatedBefore clock.Instant, replaced error) {
	term, _ := h.lease.Term()
	r := &h.restoration
	r.mu.Lock()
	copied := r.terms.advance(term, replicatedBefore)
	r.mu.Unlock()
	if replaced == nil || !copied.End.Before(term.End) {
		return
	}
	cause := h.invalid("hold", ErrLost, nil)
	cause.replaced, cause.servers = replaced, h.l.serversOf(h.key)
	if h.lease.FallBack(copied, cause) {
		go h.traceLost(h.background()) // A slow hook must not delay the other leases.
	}
}
