package distlock

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/lease"
	"github.com/lilith/distlock/internal/recovery"
)

// This file has what a holder does when a restart or a failover may have lost its key. The watch of
// recovery.go tells it so. The file has two parts:
//
//   - A holder uses the pause to send a restoration, which is a request that creates its key again if
//     the server has lost it (restorations, Handle.restore). Its extensions do that too.
//   - A lease on a replaced master falls back to the term that the new master has (termLog).
//
// A term is the period for which the acquisition, or one extension, lets the holder rely on its
// lease. Only an extension lengthens a lease. A restoration keeps the lease's term, and a fallback
// shortens it.

// A recoveryState is what one Handle needs in order to survive a restart or a failover.
type recoveryState struct {
	firstStart, firstEnd clock.Instant // the term of the acquisition; they never change

	mu       sync.Mutex
	state    recovery.LeaseState // decides which epochs may have lost the key
	epoch    *recovery.Epoch     // the latest one that has needed a restoration, or nil
	queuedIn queueKey            // the zero value unless the lease waits in Locker.restorations
	underWay int                 // how many restorations have begun and not returned, with or without an extension
	beganAt  clock.Instant       // when the latest one began
	terms    termLog             // empty on a quorum, and on a master without replication
}

// init records the term of the acquisition. grantors are the promoted masters that have granted the
// lease, and so cannot have lost it in their promotion.
func (r *recoveryState) init(first lease.Term, grantors []string) {
	r.firstStart, r.firstEnd, r.state = first.Start, first.End, recovery.NewLeaseState(first.Start, first.End, grantors...)
}

// noteExtension records that a majority has agreed to the extension for term.
//
// Call it only after h.lease has got that term. holdRequest reads the LeaseState first and the lease's
// TTL second, so the TTL then covers the term in the LeaseState. In the other order, a key could be
// restored with the old TTL and be recorded as lasting for the new term.
func (h *Handle) noteExtension(term lease.Term) {
	r := &h.recovery
	r.mu.Lock()
	defer r.mu.Unlock()
	r.state = r.state.WithExtension(term.Start, term.End)
}

// noteEpoch is called with the epoch from each reply to a poll. If that epoch may lack the key, it
// queues a restoration. If the server does not answer that, a later poll queues another one.
//
// After an outage, most renewals are waiting for their next try. Each of them then takes the place of
// the restoration, so the server gets no more requests than it would without the recovery.
func (h *Handle) noteEpoch(e *recovery.Epoch) {
	r := &h.recovery
	r.mu.Lock()
	defer r.mu.Unlock()
	now := clock.Now()
	if !r.state.NeedsRestore(e, now) {
		return
	}
	key := queueKey{e.ID(), r.state.IsOnlyCheck(e)}
	isComing := r.isNeeded(now) && (r.queuedIn.epoch != "" || r.underWay > 0)
	if key.isOnlyCheck && isComing && e.ID() != r.epoch.ID() {
		return // Another node of the quorum gets a restoration, which checks this one too.
	}
	r.epoch = e
	isQueued := r.queuedIn.epoch != "" && (key.isOnlyCheck || !r.queuedIn.isOnlyCheck) // An urgent one overtakes a check.
	if !isQueued && h.mayRestore(now) && !h.lease.RetryNow() {
		r.queuedIn = key
		h.l.restorations.add(key, h)
	}
}

// isNeeded reports whether the watch has found an epoch that still needs a restoration. The caller holds r.mu.
func (r *recoveryState) isNeeded(now clock.Instant) bool { return r.state.NeedsRestore(r.epoch, now) }

// mayRestore reports whether the watch may begin a restoration. The caller holds h.recovery.mu.
//
// A second one may overlap one that hangs. On a quorum, the first may wait for a hung node while another
// node needs a new try before its pause ends. But while those of other leases get answers, the first is
// probably just waiting for its turn.
func (h *Handle) mayRestore(now clock.Instant) bool {
	r := &h.recovery
	progressAt := max(r.beganAt, clock.Instant(h.l.restorations.progressAt.Load()))
	return r.underWay == 0 || r.underWay == 1 && now.Sub(progressAt) >= recovery.OverlapAfter
}

// noteRestoration counts a restoration as under way until the result is called.
func (r *recoveryState) noteRestoration() (end func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.underWay, r.beganAt = r.underWay+1, clock.Now()
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.underWay--
	}
}

// A queue has up to minRestorations under way, and one more for every two leases that wait, but never
// more than maxRestorations. That many restore 3,000 keys in three round trips, and take about 25 MB.
const minRestorations, maxRestorations = 256, 1024

// restorations has the leases that wait for a restoration. Each epoch has its own queues, so that a shard
// which hangs does not delay another. The goroutines of a queue end when it is empty.
type restorations struct {
	progressAt atomic.Int64 // the clock.Instant at which an epoch last answered a restoration that it needed

	mu     sync.Mutex
	queues map[queueKey]restorationQueue
}

type queueKey struct {
	epoch       string
	isOnlyCheck bool // see recovery.LeaseState.IsOnlyCheck
}

type restorationQueue struct {
	waiting []*Handle
	workers int
}

func (rs *restorations) add(key queueKey, h *Handle) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	q := rs.queues[key]
	q.waiting = append(q.waiting, h)
	if q.workers < min(minRestorations+len(q.waiting)/2, maxRestorations) {
		q.workers++
		go func() {
			for h := rs.next(key); h != nil; h = rs.next(key) {
				h.takeTurn()
			}
		}()
	}
	rs.queues[key] = q
}

// next removes the first lease from a queue. If there is none, the calling goroutine must end.
func (rs *restorations) next(key queueKey) (h *Handle) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	q := rs.queues[key]
	if len(q.waiting) > 0 {
		h, q.waiting = q.waiting[0], q.waiting[1:]
	} else {
		q.workers--
	}
	if rs.queues[key] = q; q.workers == 0 {
		delete(rs.queues, key)
	}
	return h
}

// takeTurn makes the restoration that noteEpoch has queued, unless an extension has taken its place
// meanwhile. It ends the lease if the nodes deny the restoration.
func (h *Handle) takeTurn() {
	r, now := &h.recovery, clock.Now()
	r.mu.Lock()
	isDue, isOnlyCheck := r.isNeeded(now) && h.mayRestore(now), r.state.IsOnlyCheck(r.epoch)
	r.queuedIn = queueKey{}
	r.mu.Unlock()
	if !isDue || !h.isWatched() {
		return
	}
	defer r.noteRestoration()()
	ctx := h.background()
	if d := h.restore(ctx, isOnlyCheck); d.Verdict == backend.Denied {
		h.loseInRestart(ctx, d)
	}
}

// isRecovering reports whether the next extension of h should also be a restoration.
func (h *Handle) isRecovering() bool {
	r := &h.recovery
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.isNeeded(clock.Now()) || r.state.IsRecovering()
}

// loseInRestart ends the lease as lost, because the nodes have denied its restoration with d.
func (h *Handle) loseInRestart(ctx context.Context, d backend.Decision) {
	cause := h.invalid("extend", ErrLost, votesOf(d.Votes))
	cause.inRestart = true
	if justLost, _ := h.lease.Apply(lease.Term{}, lease.Refused, cause); justLost {
		go h.traceLost(ctx) // A slow hook must not delay the other leases.
	}
}

// restoreAfterDenial is called with res, the result of the extension x for term, and returns the term
// and the result that count. An extension can reach a new epoch before the watch does, and is then
// denied only because the key has yet to be restored. So after a denial, restoreAfterDenial repeats x
// together with a restoration.
//
// If that gets no answer, it is repeated for the length of a pause, because after an outage a pool of
// go-redis may still return its latest dial error. If that time or ctx ends first, the denial stands,
// because another holder may have the lock.
func (h *Handle) restoreAfterDenial(ctx context.Context, x extension, term lease.Term, res backend.ExtendResult) (lease.Term, backend.ExtendResult) {
	if !res.CanRestore || !h.l.recovers || x.restores {
		return term, res
	}
	ctx, cancel := context.WithTimeout(ctx, recovery.Pause)
	defer cancel()
	x.restores, x.slack = true, 0
	for {
		switch nextTerm, next, err := h.askExtension(ctx, x); {
		case err != nil, next.Verdict == backend.Denied:
			return term, res
		case next.Verdict == backend.Agreed, next.IsRestored:
			return nextTerm, next
		}
		select {
		case <-time.After(recovery.WatchInterval / 2):
		case <-ctx.Done():
			return term, res
		}
	}
}

// restore creates the key of a held lease again, on each node that has lost it in a restart or a
// failover. The key gets a TTL that covers the rest of the lease's term with its grace and drift, and any
// renewal in flight. If the lease has ended, it returns a decision without votes. A mere check lets all
// other requests pass.
func (h *Handle) restore(ctx context.Context, isOnlyCheck bool) backend.Decision {
	leaseCtx, cancel := context.WithCancelCause(ctx) // ends with the lease, so Release waits only briefly
	defer cancel(nil)
	defer h.lease.OnEnd(cancel)()
	var extension time.Duration // An extension by 0 lengthens nothing.
	if h.lease.IsRenewing() {
		extension = h.ttl // Cover that renewal too, or its answer would call for another restoration.
	}
	term, ttl, err := h.lease.BeginExtension(extension)
	if err != nil {
		return backend.Decision{}
	}
	defer h.lease.FinishExtension()
	req := h.holdRequest(term, ttl)
	req.MajorityTimeout, req.OnVote = recovery.Pause, h.l.onVote(ctx, h.key, h.token, "extend", 0)
	req.LeaseLeft, req.IsEarly = max(ttl, h.ttl), isOnlyCheck // A renewal that is due has less time left, and goes first.
	return h.l.store.Restore(leaseCtx, req).Decision
}

// holdRequest returns the restoration for the results of Lease.BeginExtension.
func (h *Handle) holdRequest(term lease.Term, ttl time.Duration) backend.RestoreRequest {
	req := h.restoreRequest(backend.ToHold, term)
	req.TTL = max(ttl, h.lease.KeyTTL()) // read after the LeaseState: see noteExtension
	return req
}

// forgiveDenial is called with d, the decision on a release or a completion, whose request is in the
// parameter release. It reports whether d is a denial only because a restart or a failover has taken
// the key. The nodes then show no sign of another holder, so the caller must not report the lease as
// lost.
//
// With ToComplete, forgiveDenial also restores the key, so that the caller can repeat its completion.
// With ToRelease it only asks whether the nodes would take the key back.
func (h *Handle) forgiveDenial(ctx context.Context, release *backend.ReleaseRequest, purpose backend.Purpose, d backend.Decision) bool {
	left := h.leaseLeft(maxTTL) + h.grace // The work has ended, so the grace period can be used too.
	if d.Verdict != backend.Denied || !h.l.recovers || errors.Is(h.lease.Err(), ErrLost) || left <= 0 {
		return false
	}
	req := h.restoreRequest(purpose, lease.Term{})
	req.TTL, req.Limits, req.OnVote = lease.WholeMillis(left), release.Limits, release.OnVote
	req.MajorityTimeout, req.Denial = min(release.MajorityTimeout, recovery.Pause), d.Votes
	return h.l.store.Restore(ctx, req).Verdict == backend.Agreed
}

// restoreRequest returns the request for a restoration of h. The caller must fill in a TTL that
// covers the present term, and also next, which is the term that an extension asks for or the zero value.
func (h *Handle) restoreRequest(purpose backend.Purpose, next lease.Term) backend.RestoreRequest {
	r, now := &h.recovery, clock.Now()
	r.mu.Lock()
	state := r.state
	r.mu.Unlock()
	req := backend.RestoreRequest{
		Limits: backend.Limits{NodeTimeout: h.l.cfg.nodeTimeoutFor(h.ttl - h.grace)},
		Key:    h.leaseKey, Token: h.token, Shared: h.mode.Shared, Purpose: purpose, RiskPeriod: h.l.riskPeriod(h.ttl),
		Granted: h.granted, IsFirstTerm: now.Before(r.firstEnd), Held: h.lease.IsHeld, LeaseState: state,
		OnAnswer: func(e *recovery.Epoch) {
			r.mu.Lock()
			defer r.mu.Unlock()
			if r.state.NeedsRestore(e, now) {
				h.l.restorations.progressAt.Store(int64(clock.Now()))
			}
			if r.state.MayBeLostIn(e) {
				r.terms = nil // The replicas of e may have none of the logged terms.
			}
			r.state = r.state.WithRestoreReply(e, max(state.End(), next.End), now)
		},
	}
	req.FencingToken, req.HeldSince = h.fencingTokenAndStart()
	// The script refuses the restoration if the fencing counter shows a holder from after HeldSince. So
	// that it overlooks none, give the earliest time at which the lease can have been granted, which is
	// when its request was sent.
	req.HeldSince = min(req.HeldSince, r.firstStart)
	return req
}

// A termLog has the recent terms of a lease, oldest first. It begins with the latest term that is
// known to have reached the replicas, once there is such a term.
//
// A partitioned master goes on extending leases, but its successor has only what was replicated
// before the partition. For example, a lease of 30 s is renewed at 10 s and at 20 s, and the master
// is partitioned from its replica at 15 s. The successor's key expires at 40 s. So when the master
// turns out to be replaced, the lease must fall back from the term of the second renewal, whose key
// would last until 50 s, to that of the first.
type termLog []loggedTerm

type loggedTerm struct {
	lease.Term
	seenAt clock.Instant // the tick that first saw the term, so the master had confirmed it by then
}

// maxLoggedTerms is enough for the seconds between a promotion and the moment when the old master
// counts as replaced, even if the term changes at each tick of the watch.
const maxLoggedTerms = 16

// advance adds current, the present term of the lease, to the log. The replicas have all writes from
// before replicatedBefore. advance returns the latest term that is among those writes, or the zero
// value if none is known to be.
func (t *termLog) advance(current lease.Term, replicatedBefore clock.Instant) (replicated lease.Term) {
	log := *t
	if len(log) == 0 || log[len(log)-1].Term != current {
		log = append(log, loggedTerm{current, clock.Now()})
	}
	for len(log) > 1 && log[1].seenAt.Before(replicatedBefore) {
		log = log[1:]
	}
	if len(log) > maxLoggedTerms {
		log = slices.Delete(log, 1, 2) // Keep the first term, which is the one to fall back to.
	}
	*t = log
	if log[0].seenAt.Before(replicatedBefore) {
		replicated = log[0].Term
	}
	return replicated
}

// noteMasterStatus is called at each tick of the watch, for a lease on a master that has replication
// and is not part of a quorum. It logs the present term. If replaced is not nil, the master is
// presumed replaced for that reason, and the lease falls back to its latest replicated term. If that
// term is over, or there is none, the lease ends at once.
func (h *Handle) noteMasterStatus(replicatedBefore clock.Instant, replaced error) {
	term, _ := h.lease.Term()
	r := &h.recovery
	r.mu.Lock()
	replicated := r.terms.advance(term, replicatedBefore)
	r.mu.Unlock()
	if replaced == nil || !replicated.End.Before(term.End) {
		return
	}
	cause := h.invalid("hold", ErrLost, nil)
	cause.replaced, cause.servers = replaced, h.l.serversOf(h.key)
	if h.lease.FallBack(replicated, cause) {
		go h.traceLost(h.background()) // A slow hook must not delay the other leases.
	}
}
