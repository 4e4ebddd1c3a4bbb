package memstore

import (
	"maps"
	"strings"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/owner"
)

// A key is what a Server knows of one key.
type key struct {
	lease     *lease     // nil if the key does not exist
	completed completion // the last one; its zero value is none
	waiters   []*waiter  // the one that has waited longest comes first

	waitingReaders, waitingWriters leases // see Announce
}

// A lease is the value of a key and its expiry.
type lease struct {
	value   string // see package owner
	until   clock.Instant
	fencing int64  // 0 without fencing
	readers leases // nil unless value is owner.Readers; until is the end of the last one
}

// A completion is the end of a lease by Complete.
type completion struct {
	token string
	at    clock.Instant
}

// completionKept is how long a completion is remembered at least.
const completionKept = time.Hour

// update calls f with the key of that name, in one step that no other request comes between.
func (s *Server) update(name string, f func(k *key)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f(s.keyLocked(name))
}

// keyLocked returns the key of that name, without a lease that has expired.
func (s *Server) keyLocked(name string) *key {
	k, now := s.keys[name], clock.Now()
	if k == nil {
		if len(s.keys) >= s.sweepAt {
			maps.DeleteFunc(s.keys, func(_ string, k *key) bool { return k.isUnused(now) })
			s.sweepAt = 2*len(s.keys) + 64
		}
		if s.keys == nil {
			s.keys = make(map[string]*key)
		}
		k = new(key)
		s.keys[strings.Clone(name)] = k // The caller may reuse the bytes of name.
	}
	k.expire(now)
	return k
}

// peekLocked is like keyLocked, but returns nil instead of adding a key.
func (s *Server) peekLocked(name string) *key {
	k := s.keys[name]
	if k != nil {
		k.expire(clock.Now())
	}
	return k
}

func (k *key) expire(now clock.Instant) {
	if k.lease != nil && !now.Before(k.lease.until) {
		k.lease = nil
	}
}

func (k *key) isUnused(now clock.Instant) bool {
	k.expire(now)
	forgotten := k.completed.token == "" || now.Sub(k.completed.at) > completionKept
	return k.lease == nil && len(k.waiters) == 0 && forgotten && !k.waitingReaders.any() && !k.waitingWriters.any()
}

// acquire carries out a request of Acquire. s.mu is locked.
func (s *Server) acquire(k *key, req *backend.AcquireRequest) backend.AcquireResult {
	if req.Shared {
		return k.share(req)
	}
	if k.lease != nil {
		return k.refusal()
	}
	k.lease = &lease{value: req.Token, until: clock.Now().Add(req.TTL)}
	if req.FencingHint > 0 {
		s.fencing = max(s.fencing+1, req.FencingHint)
		k.lease.fencing = s.fencing
	}
	return backend.AcquireResult{Decision: agreed(), FencingToken: k.lease.fencing}
}

// release carries out a request of Release. forAll means that it may end the wait of any waiter.
func (k *key) release(req *backend.ReleaseRequest) (d backend.Decision, forAll bool) {
	switch {
	case k.readers().has(req.Token):
		forAll = k.dropReader(req.Token)
	case k.isHeldBy(req.Token):
		k.lease = nil
		forAll = !req.Abandon && k.reserve()
	case !req.Repeated:
		return k.denied(), false
	}
	return agreed(), forAll
}

// isHeldBy reports whether token has the lease.
func (k *key) isHeldBy(token string) bool { return k.lease != nil && k.lease.value == token }

// remaining returns the rest of the lease. It is rounded up to milliseconds, because 0 means unknown.
func (k *key) remaining() time.Duration {
	left := k.lease.until.Sub(clock.Now())
	return max(left+time.Millisecond-1, time.Millisecond).Truncate(time.Millisecond)
}

// agreed returns the decision on a request that was carried out.
func agreed() backend.Decision {
	return backend.Decision{Verdict: backend.Agreed, Votes: []backend.Vote{{Node: node, Outcome: backend.Granted}}}
}

// denied returns the decision on a request that was not carried out, because k has another owner or none.
func (k *key) denied() backend.Decision {
	vote := backend.Vote{Node: node, Outcome: backend.Refused}
	if k.lease != nil {
		vote.Owner, vote.Value, vote.Remaining = owner.Name(k.lease.value), k.lease.value, k.lease.until.Sub(clock.Now())
	}
	return backend.Decision{Verdict: backend.Denied, Votes: []backend.Vote{vote}}
}

// refusal returns the result of an attempt that the lease of k is in the way of.
func (k *key) refusal() backend.AcquireResult {
	return backend.AcquireResult{
		Decision: k.denied(), Owner: k.lease.value, MetReaders: k.readers() != nil,
		Obstacle: backend.Obstacle{Remaining: k.remaining(), HolderWontNotify: k.holderWontNotify()},
	}
}

// holderWontNotify reports whether the owner of the lease will not notify of its release.
// Of readers, the one whose lease ends last counts.
func (k *key) holderWontNotify() bool {
	for token, until := range k.readers() {
		if until == k.lease.until {
			return !owner.Notifies(token)
		}
	}
	return !owner.Notifies(k.lease.value)
}
