package memstore

import (
	"slices"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/owner"
)

// This file has the queue of the Lockers that wait for a key. It decides as the scripts do for one Redis, so that a test
// sees the order and the delays that its program has there.

// A waiter is the subscription of one Locker to one key.
type waiter struct {
	store   *store
	since   clock.Instant
	permits int // see backend.AwaitRequest.Permits
	wake    func(released bool)
}

// Await implements [backend.Store]. The subscription is in place at once, so req.Fallback is never needed.
func (s *store) Await(req backend.AwaitRequest) (stop func()) {
	w := &waiter{store: s, since: clock.Now().Add(-req.CallerWaited), permits: req.Permits, wake: req.OnWake}
	shouldTry := false
	s.server.update(req.Key, func(k *key) {
		wasQueued := slices.ContainsFunc(k.waiters, func(other *waiter) bool { return other.store == s && other.permits >= w.permits })
		k.dequeue(s)
		k.enqueue(w)
		switch { // as in scripts/enqueue.lua
		case s.server.down, req.Yields:
		case req.Recheck:
			shouldTry = !wasQueued
		case k.lease == nil:
			shouldTry = k.waiters[0] == w // Otherwise the release has notified a Locker that has waited longer.
		default:
			shouldTry = req.Record == "" && owner.IsCompleted(k.lease.value)
		}
	})
	if shouldTry {
		req.OnWake(false)
	}
	return func() {
		s.server.update(req.Key, func(k *key) {
			if slices.Contains(k.waiters, w) { // otherwise it was notified or replaced
				k.dequeue(s)
			}
		})
	}
}

// yield returns the refusal of an attempt of s that yields, if the lock is free and other Lockers wait for it. See
// scripts/contend.lua.
func (k *key) yield(s *store) (res backend.AcquireResult, isRefused bool) {
	others := 0
	for _, w := range k.waiters {
		if w.store != s {
			others++
		}
	}
	if k.lease != nil || others == 0 {
		return res, false
	}
	res.Decision, res.Owner, res.Remaining = k.denied(), owner.Waiters, time.Duration(others)*backend.TurnTime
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

// next removes and returns the first waiter that can use the permit, or else the first of all, as
// scripts/lib/permit.lua does. It returns nil if there is none.
func (k *key) next(permit int) *waiter {
	if len(k.waiters) == 0 {
		return nil
	}
	i := max(0, slices.IndexFunc(k.waiters, func(w *waiter) bool { return permit < max(w.permits, 1) }))
	w := k.waiters[i]
	k.waiters = slices.Delete(k.waiters, i, i+1)
	return w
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
