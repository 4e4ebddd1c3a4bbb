package memstore

import (
	"slices"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/scripts"
)

// This file has the queue of the Lockers that wait for a key. It decides as the scripts do for one Redis, so that a test
// sees the order and the delays that its program has there.

// A waiter is the subscription of one Locker to one key.
type waiter struct {
	store   *store
	since   clock.Instant
	permits int // see backend.AwaitRequest.Permits
	wake    func(released bool)

	// turn is the key of the free lock or permit of which this waiter alone was told, or "".
	turn string
}

// Await implements [backend.Store]. The subscription is in place at once, so req.BackupDelay is never needed.
func (s *store) Await(req backend.AwaitRequest) (stop func()) {
	w := &waiter{store: s, since: clock.Now().Add(-req.CallerWaited), permits: req.Permits, wake: req.OnWake}
	shouldTry := false
	s.server.update(req.Key, func(k *key) {
		if s.server.cutOff[s.locker] {
			return // The waiter polls.
		}
		wasQueued := slices.ContainsFunc(k.waiters, func(other *waiter) bool { return other.store == s && other.permits >= w.permits })
		k.dequeue(s)
		k.enqueue(w)
		switch { // as in scripts/enqueue.lua
		case s.server.down, req.Yields:
		case req.Recheck:
			shouldTry = !wasQueued
		case k.lease == nil:
			if k.waiters[0] == w { // Otherwise the release has notified a Locker that has waited longer.
				shouldTry, w.turn = true, req.Key
			}
		default:
			shouldTry = req.Record == "" && owner.IsCompleted(k.lease.value)
		}
	})
	if shouldTry {
		req.OnWake(false)
	}
	return func() { s.leave(req.Key, w) }
}

// leave ends the subscription w to the key of that name. If w leaves its turn unused, the next waiter gets it, or the
// lock would stay free until that waiter polls.
func (s *store) leave(name string, w *waiter) {
	var woken []*waiter
	s.server.update(name, func(k *key) {
		if slices.ContainsFunc(k.waiters, func(other *waiter) bool { return other.store == s && other != w }) {
			return // A later subscription has replaced w.
		}
		k.dequeue(s)
		if w.turn == "" || s.server.down {
			return
		}
		if offered := s.server.peekLocked(w.turn); offered == nil || offered.lease == nil {
			woken = k.offer(name, w.turn)
		}
		w.turn = ""
	})
	wake(woken)
}

// yield returns the refusal of an attempt of s that yields, if the lock is free and other Lockers wait for it. See
// scripts/contend.lua.
func (k *key) yield(s *store) (res backend.AcquireResult, isRefused bool) {
	const maxTurns = 16 // WINDOW of scripts/lib/queue.lua
	others := 0
	for _, w := range k.waiters {
		if w.store != s {
			others++
		}
	}
	if k.lease != nil || others == 0 {
		return res, false
	}
	res.Decision, res.Owner, res.Remaining = k.denied(), owner.Waiters, time.Duration(min(others, maxTurns))*backend.TurnTime
	return res, true
}

// enqueue adds w behind those that have waited as long.
func (k *key) enqueue(w *waiter) {
	i := slices.IndexFunc(k.waiters, func(other *waiter) bool { return w.since.Before(other.since) })
	if i < 0 {
		i = len(k.waiters)
	}
	k.waiters = slices.Insert(k.waiters, i, w)
}

// dequeue removes the subscription of s.
func (k *key) dequeue(s *store) {
	k.waiters = slices.DeleteFunc(k.waiters, func(w *waiter) bool { return w.store == s })
}

// offer gives the turn for the key free, which is name or one of its permits, to the first waiter that can use it, or
// else to the first of all, as scripts/lib/permit.lua does. It removes and returns that waiter, or none.
func (k *key) offer(name, free string) []*waiter {
	if len(k.waiters) == 0 {
		return nil
	}
	permit := 0
	if free != name {
		_, permit, _ = scripts.LockOf(free, "")
	}
	i := max(0, slices.IndexFunc(k.waiters, func(w *waiter) bool { return permit < max(w.permits, 1) }))
	w := k.waiters[i]
	k.waiters, w.turn = slices.Delete(k.waiters, i, i+1), free
	return []*waiter{w}
}

// dequeueAll removes and returns all waiters.
func (k *key) dequeueAll() (all []*waiter) {
	all, k.waiters = k.waiters, nil
	return all
}

// wake tells waiters of a release. The Server must not be locked.
func wake(waiters []*waiter) {
	for _, w := range waiters {
		w.wake(true)
	}
}
