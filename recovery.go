package distlock

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
	"weak"

	"github.com/lilith/distlock/internal/advice/warning"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/recovery"
)

// This file has how calls and Lockers find out that Redis may have lost keys. Package recovery has the
// rules, and package monitor finds the new epoch, which is one run of a server process or the part of
// it since a promotion. While the epoch is new, it pauses: it grants no lock for a few seconds from when
// the first process meets it. The file has three parts:
//
//   - A call that meets the pause waits for its end, and asks again (waitOutPauses).
//   - A call that waits remembers the holder, and waits for its lease if the key is lost (noteSighting).
//   - The watch polls the servers twice a second while the Locker has leases (watchList). restore.go
//     has what their holders do then.

// riskPeriod returns the [recovery.RiskPeriod] for a lease of ttl. Other processes most likely use
// Config.TTL, so a shorter ttl does not shorten it.
func (l *Locker) riskPeriod(ttl time.Duration) time.Duration {
	return recovery.RiskPeriod(max(ttl, l.cfg.TTL))
}

// pauseBudget limits waitOutPauses, so that a server that crashes again and again does not hold up a
// call for ever. No further wait begins once the waits of an attempt add up to this much, and the last
// one may exceed it by a whole pause. The budget allows for three restarts or two promotions.
//
// It is also how long a call waits to find out whether a master with signs of a failover has been
// replaced. That counts for all of its attempts together, because each would only learn the same.
const pauseBudget = recovery.PromotionPause + recovery.WatchInterval

// waitOutPauses returns res, the result of the current attempt, unless a server's pause is the
// reason for its failure. It then waits until the pause is over, asks again, and returns the new
// result. To the caller that looks like one slow attempt, so it uses up no retry.
func (a *acquisition) waitOutPauses(res backend.AcquireResult) backend.AcquireResult {
	for paused := time.Duration(0); res.Pause > 0 && paused < pauseBudget; {
		if slices.ContainsFunc(res.Votes, func(v backend.Vote) bool { return errors.Is(v.Err, health.ErrMayBeReplaced) }) {
			if a.distrusted >= pauseBudget {
				break
			}
			a.distrusted += res.Pause
		}
		paused += max(res.Pause, recovery.WatchInterval) // The minimum limits the number of requests.
		if a.stage == inQueue {
			a.waiter.NotePause(clock.Now().Add(res.Pause))
		}
		a.l.sleep(a.ctx, res.Pause, nil)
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

// sighting returns what the call or its queue has seen of the lock's holder, or nil.
func (a *acquisition) sighting() *recovery.Sighting {
	if a.stage == inQueue {
		return cmp.Or(a.waiter.LastResult().seen, a.failure.seen)
	}
	return a.failure.seen
}

// noteSighting adds to f, the failure of the current attempt, what is now known of the holder. The evidence of a
// loss is the fencing counter, so both sides must use fencing, and the lock must have a single holder.
func (a *acquisition) noteSighting(f *failure) {
	if !a.l.recovers || a.l.cfg.NoFencing || a.mode.AdmitsSeveral() {
		return
	}
	var left time.Duration
	var lost *backend.Vote
	counters, free, held := make([]recovery.Counter, len(f.votes)), 0, 0
	for i, v := range f.votes {
		switch {
		case errors.Is(v.Err, health.ErrKeyLost):
			lost, free = &f.votes[i], free+1
		case v.Outcome == backend.Granted:
			free++
		case v.Remaining > 0 && v.Value == f.owner && v.Err == nil:
			left, counters[i], held = max(left, v.Remaining), v.Counter, held+1
		}
	}
	seen, now := a.sighting(), clock.Now()
	f.sitsOut = lost != nil && seen != nil && free >= majority.Of(len(f.votes))
	switch isHeld := held >= majority.Of(len(f.votes)); {
	case left > 0 && owner.IsFenced(f.owner) && (isHeld || lost == nil): // Beside a loss, a minority may have missed renewals.
		seen = seen.WithKey(f.owner, left, counters, now)
	case isHeld: // The holder has a successor whose loss cannot be told.
		seen = nil
	case lost != nil && seen != nil:
		seen = seen.WithLoss(now)
	}
	if f.seen = seen; f.sitsOut {
		vote := *lost
		vote.Warning = warning.KeyLost(a.redisKey, lost.Value, lost.Remaining)
		f.detail = fmt.Sprintf("Redis has lost the key, but its holder may still be working, so the lock counts as held "+
			"until that lease ends or is released with the token %q", lost.Value)
		a.l.warn(Event{Context: a.ctx, Key: a.key, KeyPrefix: a.l.cfg.KeyPrefix, Op: "acquire", Attempt: a.attempts, Vote: voteOf(vote)})
	}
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
		req.Leases[i] = backend.Watched{Key: h.leaseKey, Values: h.ctx, Lease: &h.lease}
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
	handles := w.sweep()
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

// isWatched reports whether the lease of h needs polls and restorations. After Close, only a lease that is
// renewed goes on in the background.
func (h *Handle) isWatched() bool {
	return h.lease.IsHeld() && (!h.l.isClosed() || h.lease.IsRenewed())
}

// sweep removes the handles that are no longer watched or have been collected, and returns the remaining
// handles. The caller holds w.mu.
func (w *watchList) sweep() (handles []*Handle) {
	for h := range w.pinned {
		if h.isWatched() {
			handles = append(handles, h)
		} else {
			delete(w.pinned, h)
		}
	}
	kept := w.unpinned[:0]
	for _, p := range w.unpinned {
		if h := p.Value(); h != nil && h.isWatched() {
			handles, kept = append(handles, h), append(kept, p)
		}
	}
	w.unpinned = kept
	return handles
}
