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

// This file has what calls and handles do when a restart or a failover may have lost their keys.
// Package recovery has the rules, and package monitor finds the new epoch, which is one run of a
// server process or the part of it since a promotion. While the epoch is new, it pauses: it grants
// this Locker no lock for a few seconds from when the Locker first meets it. The file has four parts:
//
//   - A call that meets the pause waits for its end, and asks again (waitOutPauses).
//   - The watch polls the servers twice a second while the Locker has leases (watchList).
//   - A holder uses the pause to send a restoration, which is a request that creates its key again if
//     the server has lost it (Handle.restore).
//   - A lease on a replaced master falls back to the term that the new master has (termLog).
//
// A term is the period for which the acquisition, or one extension, lets the holder rely on its
// lease. Nothing here lengthens a lease. A restoration keeps the lease's term, and a fallback
// shortens it.

// riskPeriod returns the [recovery.RiskPeriod] for a lease of ttl. Other processes most likely use
// Config.TTL, so a shorter ttl does not shorten it.
func (l *Locker) riskPeriod(ttl time.Duration) time.Duration {
	return recovery.RiskPeriod(max(ttl, l.cfg.TTL))
}

// On a quorum, one call may meet the restarts of several nodes in a row. These limits keep a server
// that crashes again and again from holding up the call for ever.
const (
	// maxRepeatedExtensions is how often Handle.extend sends an extension again that was denied because
	// of a restart, each time after a restoration.
	maxRepeatedExtensions = 3

	// pauseBudget limits waitOutPauses, which begins no further wait once its waits add up to this much.
	// The last wait may exceed the budget by a whole pause. The budget allows for three restarts or two
	// promotions, or for finding out whether a master with signs of a failover has been replaced.
	pauseBudget = recovery.PromotionPause + recovery.WatchInterval
)

// waitOutPauses returns res, the result of the current attempt, unless a server's pause is the
// reason for its failure. It then waits until the pause is over, asks again, and returns the new
// result. To the caller that looks like one slow attempt, so it uses up no retry.
func (a *acquisition) waitOutPauses(res backend.AcquireResult) backend.AcquireResult {
	for paused := time.Duration(0); res.Pause > 0 && paused < pauseBudget; {
		paused += max(res.Pause, recovery.WatchInterval) // The minimum limits the number of requests.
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
			break // The pause has used up the call's time, so the error should name the pause.
		}
		res = next
	}
	return res
}

// maxPinned is how many handles the watch keeps from the garbage collector. A program may drop a
// handle while its work goes on, and that lease still needs its restoration. But a program may also
// take a lock for each of a million events and let it expire, so further handles get weak pointers.
const maxPinned = 10_000

// A watchList has the leases that the watch polls for: all leases of a Locker that uses the
// recovery, whether they are renewed or not. One timer runs for as long as there are any.
type watchList struct {
	mu       sync.Mutex
	pinned   map[*Handle]struct{}
	unpinned []weak.Pointer[Handle] // the leases beyond maxPinned
	hasTimer bool
}

// addToWatch adds the lease of h, which has just begun, to the watch.
func (l *Locker) addToWatch(h *Handle) {
	if !l.recovers {
		return
	}
	w := &l.watched
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.hasTimer {
		w.hasTimer, w.pinned = true, make(map[*Handle]struct{})
		time.AfterFunc(recovery.WatchInterval, l.pollServers)
	}
	if len(w.pinned) < maxPinned {
		w.pinned[h] = struct{}{}
	} else {
		w.unpinned = append(w.unpinned, weak.Make(h))
	}
}

// removeFromWatch frees the pinned place of a lease that is being released. The next tick removes
// unpinned leases, and leases that have ended in another way.
func (l *Locker) removeFromWatch(h *Handle) {
	l.watched.mu.Lock()
	defer l.watched.mu.Unlock()
	delete(l.watched.pinned, h)
}

// pollServers is one tick of the watch. It has the Store poll the servers, and passes what they
// reply to the handles.
func (l *Locker) pollServers() {
	handles := l.dueHandles()
	if len(handles) == 0 {
		return
	}
	req := backend.WatchRequest{
		Leases: make([]backend.Watched, len(handles)), RiskPeriod: l.riskPeriod(0),
		OnEpoch: func(i int, e *recovery.Epoch) { handles[i].noteEpoch(e) },
		OnMasterStatus: func(i int, replicatedBefore clock.Instant, replaced error) {
			handles[i].noteMasterStatus(replicatedBefore, replaced)
		},
	}
	for i, h := range handles {
		req.Leases[i] = backend.Watched{Key: h.leaseKey, Values: h.ctx}
	}
	l.store.PollServers(req)
}

// dueHandles returns the leases to poll for at this tick, and sets the timer for the next tick unless
// all leases have ended. It returns none until the oldest lease is a WatchInterval old, so a program
// whose leases are all shorter than that sends no poll.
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
		time.AfterFunc(early, l.pollServers)
		return nil
	}
	time.AfterFunc(recovery.WatchInterval, l.pollServers)
	return handles
}

// sweep removes the handles that are not wanted or have been collected, and returns the remaining
// handles. The caller holds w.mu.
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

// A recoveryState is what one Handle needs in order to survive a restart or a failover.
type recoveryState struct {
	firstStart, firstEnd clock.Instant // the term of the acquisition; they never change

	mu       sync.Mutex
	state    recovery.LeaseState // decides which epochs may have lost the key
	underWay int                 // how many restorations noteEpoch has begun that have not returned
	beganAt  clock.Instant       // when it began the latest one
	terms    termLog             // empty on a quorum, and on a master without replication
}

// init records the term of the acquisition. grantors are the promoted masters that have granted the
// lease, and so cannot have lost it in their promotion.
func (r *recoveryState) init(first lease.Term, grantors []string) {
	r.firstStart, r.firstEnd, r.state = first.Start, first.End, recovery.NewLeaseState(first.Start, first.End, grantors...)
}

// noteExtension records that a majority has agreed to the extension for term.
//
// Call it only after h.lease has got that term. restore reads the LeaseState first and the lease's
// TTL second, so the TTL then covers the term in the LeaseState. In the other order, a key could be
// restored with the old TTL and be recorded as lasting for the new term.
func (h *Handle) noteExtension(term lease.Term) {
	r := &h.recovery
	r.mu.Lock()
	defer r.mu.Unlock()
	r.state = r.state.WithExtension(term.Start, term.End)
}

// noteEpoch is called with the epoch from each reply to a poll. If that epoch may lack the key, it
// begins a restoration in the background, and ends the lease if the nodes deny the restoration. If
// the server does not answer the restoration, a later poll begins another one.
func (h *Handle) noteEpoch(e *recovery.Epoch) {
	r := &h.recovery
	r.mu.Lock()
	defer r.mu.Unlock()
	now := clock.Now()
	// A second restoration may overlap a slow one. On a quorum, the first may wait for a hung node
	// while another node needs a new try before its pause ends.
	isOnlyOneSlow := r.underWay == 1 && now.Sub(r.beganAt) >= recovery.OverlapAfter
	mayBegin := r.underWay == 0 || isOnlyOneSlow
	if !mayBegin || !r.state.NeedsRestore(e, now) {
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

// loseInRestart ends the lease as lost, because the nodes have denied its restoration with d.
func (h *Handle) loseInRestart(ctx context.Context, d backend.Decision) {
	cause := h.invalid("extend", ErrLost, votesOf(d.Votes))
	cause.inRestart = true
	if justLost, _ := h.lease.Apply(lease.Term{}, lease.Refused, cause); justLost {
		h.traceLost(ctx)
	}
}

// restoreAfterDenial is called with d, the decision on an extension. An extension can reach a new
// epoch before the watch does, and is then denied only because the key has yet to be restored. So if
// d is a denial, restoreAfterDenial tries a restoration, and reports whether a majority has the key
// again.
//
// A restoration that gets no answer is repeated for the length of a pause, because after an outage a
// pool of go-redis may still return its latest dial error. If that time or ctx ends first, the denial
// stands, because another holder may have the lock.
func (h *Handle) restoreAfterDenial(ctx context.Context, d backend.Decision) bool {
	if d.Verdict != backend.Denied || !h.l.recovers {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, recovery.Pause)
	defer cancel()
	for {
		d = h.restore(ctx)
		// Nothing is sent if the lease has ended, or if no server supports the recovery.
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

// restore creates the key of a held lease again, on each node that has lost it in a restart or a
// failover. The key gets a TTL that covers the rest of the lease's term, with its grace and drift. If
// the lease has ended, it returns a decision without votes.
func (h *Handle) restore(ctx context.Context) backend.Decision {
	leaseCtx, cancel := context.WithCancelCause(ctx) // ends with the lease, so Release waits only briefly
	defer cancel(nil)
	defer h.lease.OnEnd(cancel)()
	req := h.restoreRequest(backend.ToHold) // before the TTL is read: see noteExtension
	// An extension by 0 lengthens nothing, and returns the TTL that covers the present term.
	_, ttl, err := h.lease.BeginExtension(0)
	if err != nil {
		return backend.Decision{}
	}
	defer h.lease.FinishExtension()
	req.TTL, req.MajorityTimeout, req.OnVote = ttl, recovery.Pause, h.l.onVote(ctx, h.key, h.token, "extend", 0)
	return h.l.store.Restore(leaseCtx, req).Decision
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
	req := h.restoreRequest(purpose)
	req.TTL, req.Limits, req.OnVote = lease.WholeMillis(left), release.Limits, release.OnVote
	req.MajorityTimeout, req.Denial = min(release.MajorityTimeout, recovery.Pause), d.Votes
	return h.l.store.Restore(ctx, req).Verdict == backend.Agreed
}

// restoreRequest returns the request for a restoration of h. The caller must fill in its TTL.
func (h *Handle) restoreRequest(purpose backend.Purpose) backend.RestoreRequest {
	r, now := &h.recovery, clock.Now()
	r.mu.Lock()
	covered := r.state
	r.mu.Unlock()
	req := backend.RestoreRequest{
		Limits: backend.Limits{NodeTimeout: h.l.cfg.nodeTimeoutFor(h.ttl - h.grace)},
		Key:    h.leaseKey, Token: h.token, Shared: h.mode.Shared, Purpose: purpose, RiskPeriod: h.l.riskPeriod(h.ttl),
		IsFirstTerm: now.Before(r.firstEnd), Held: h.lease.IsHeld, LeaseState: covered,
		OnAnswer: func(e *recovery.Epoch) {
			r.mu.Lock()
			defer r.mu.Unlock()
			if r.state.MayBeLostIn(e) {
				r.terms = nil // The replicas of e may have none of the logged terms.
			}
			r.state = r.state.WithRestoreReply(e, covered, now)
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
