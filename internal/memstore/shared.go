package memstore

import (
	"context"
	"maps"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/owner"
)

// reservationTTL is how long a lock is reserved for readers that have waited.
const reservationTTL = time.Second

// leases has the end of the lease of each token. It may also have some that have ended.
type leases map[string]clock.Instant

func (ls leases) has(token string) bool {
	until, ok := ls[token]
	return ok && clock.Now().Before(until)
}

// last removes the leases that have ended, and returns the last end of the others, or the present.
func (ls leases) last() clock.Instant {
	last := clock.Now()
	maps.DeleteFunc(ls, func(_ string, until clock.Instant) bool { return !last.Before(until) })
	for _, until := range ls {
		last = max(last, until)
	}
	return last
}

// any reports whether a lease still runs.
func (ls leases) any() bool {
	ls.last()
	return len(ls) > 0
}

// with returns ls, which may be nil, with a lease of token that lasts for at least ttl.
func (ls leases) with(token string, ttl time.Duration) leases {
	if ls == nil {
		ls = make(leases)
	}
	until := clock.Now().Add(ttl)
	if old, ok := ls[token]; !ok || old.Before(until) {
		ls[token] = until
	}
	return ls
}

// readers returns the leases of the readers and of the reservations, or nil if the key has none.
func (k *key) readers() leases {
	if k.lease == nil {
		return nil
	}
	return k.lease.readers
}

// addReader adds or extends a lease of a key that is free or has readers.
func (k *key) addReader(token string, ttl time.Duration) {
	if k.lease == nil {
		k.lease = &lease{value: owner.Readers, until: clock.Now()}
	}
	k.lease.readers = k.lease.readers.with(token, ttl)
	k.lease.until = max(k.lease.until, k.lease.readers[token])
}

// dropReader removes a lease, and reports whether that has freed the key.
func (k *key) dropReader(token string) (freed bool) {
	until, has := k.readers()[token]
	delete(k.readers(), token)
	if has && until == k.lease.until {
		k.lease.until = k.lease.readers.last()
		k.expire(clock.Now())
	}
	return has && k.lease == nil
}

// share carries out a reader's request of Acquire.
func (k *key) share(req *backend.AcquireRequest) backend.AcquireResult {
	if k.lease != nil && k.readers() == nil {
		return k.refusal()
	}
	if k.waitingWriters.any() && !req.Overtake && !k.readers().has(req.Waiter) {
		waiting := key{lease: &lease{value: owner.WaitingWriter, until: k.waitingWriters.last()}}
		return waiting.refusal()
	}
	k.addReader(req.Token, req.TTL)
	return backend.AcquireResult{Decision: agreed()}
}

// reserve gives the readers that wait their turn, after a writer has released the lock. It reports
// whether there are any.
func (k *key) reserve() bool {
	if !k.waitingReaders.any() {
		return false
	}
	for token := range k.waitingReaders {
		k.addReader(token, reservationTTL)
	}
	k.waitingReaders = nil
	return true
}

// countReaders returns how many readers have the lock.
func (k *key) countReaders() (n int) {
	for token := range k.readers() {
		if owner.IsShared(token) && k.readers().has(token) {
			n++
		}
	}
	return n
}

// Announce implements [backend.Store].
func (s *store) Announce(ctx context.Context, req backend.AnnounceRequest) {
	var woken []*waiter
	s.do(ctx, req.Key, req.Limits, nil, func(k *key) backend.Decision {
		waiting := &k.waitingWriters
		if req.Shared {
			waiting = &k.waitingReaders
		}
		if req.TTL > 0 {
			*waiting = waiting.with(req.Waiter, req.TTL)
			return agreed()
		}
		delete(*waiting, req.Waiter)
		admitsReaders := !req.Shared && !waiting.any() && (k.lease == nil || k.readers() != nil)
		if freed := k.dropReader(req.Waiter); req.Wake && (freed || admitsReaders) {
			woken = k.dequeueAll()
		}
		return agreed()
	})
	wake(woken)
}
