package scenario

import (
	"errors"
	"fmt"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/chaos/phrase"
	"github.com/lilith/distlock/internal/owner"
)

// This file has the steps of a schedule that concern one lease. Each checks what the library promises
// for it, so that every scenario checks the order of tokens.

// A permit is a lock with fencing tokens of its own.
type permit struct {
	key    string
	number int
}

// take acquires a free lock. A slow node may still have the key of an earlier attempt.
func (a *actor) take(key string, opts ...distlock.Option) (h *distlock.Handle) {
	var err error
	a.s.await(a.s.cfg.NodeTimeout, func() bool {
		h, err = a.try(key, opts...)
		return !errors.Is(err, distlock.ErrHeld)
	})
	a.s.must(err, fmt.Sprintf("the acquisition of the free key %q", key))
	return h
}

// takeEverywhere acquires the free key "lock", and waits until each node that the actor reaches has the key.
func (a *actor) takeEverywhere() *distlock.Handle {
	h := a.take("lock")
	a.awaitKeys(h)
	return h
}

func (a *actor) awaitKeys(h *distlock.Handle) {
	for i := range a.reaches.all {
		if !a.s.await(a.s.patience(), func() bool { return a.s.has(i, h) }) {
			a.s.miss("node %d did not grant %q", i, h.Key())
		}
	}
}

// try makes one attempt to acquire a lock.
func (a *actor) try(key string, opts ...distlock.Option) (*distlock.Handle, error) {
	h, err := a.TryAcquire(a.s.ctx, key, opts...)
	if err == nil {
		a.leases = append(a.leases, h)
		a.granted(h)
	}
	return h, err
}

// granted records a lease, and checks that its fencing token is larger than the earlier ones.
func (a *actor) granted(h *distlock.Handle) {
	s, token := a.s, h.FencingToken()
	if s.cfg.NoFencing || owner.IsShared(h.Token()) {
		s.step("%s acquires %q", a.name, h.Key())
		return
	}
	if token <= 0 {
		s.violated(invariant.RisingTokens, "%s got %q without a fencing token", a.name, h.Key())
	}
	s.step("%s acquires %q with fencing token %d", a.name, h.Key(), token)
	p := permit{h.Key(), h.Permit()}
	if last := s.tokens[p]; token <= last {
		s.violated(invariant.RisingTokens, "%s got fencing token %d, after an earlier holder had got %d", a.name, token, last)
	}
	s.tokens[p] = token
}

// release releases a lease that is held.
func (a *actor) release(h *distlock.Handle) {
	a.s.must(h.Release(a.s.ctx), fmt.Sprintf("the release of %q", h.Key()))
	a.s.step("%s releases %q", a.name, h.Key())
}

// extend extends a lease that is held.
func (a *actor) extend(h *distlock.Handle, ttl time.Duration) {
	a.s.must(h.Extend(a.s.ctx, ttl), fmt.Sprintf("the extension of %q", h.Key()))
	a.s.step("%s extends %q by %v", a.name, h.Key(), ttl)
}

// isKeptOut checks that the actor does not get the key of holders, which keep it out together.
func (a *actor) isKeptOut(broken string, holders []*distlock.Handle, opts ...distlock.Option) {
	s, key := a.s, holders[0].Key()
	_, err := a.TryAcquire(s.ctx, key, opts...)
	for _, h := range holders {
		s.stillHeld(h)
	}
	if err == nil {
		s.violated(broken, "%s got %q although it was held", a.name, key)
	}
	if !errors.Is(err, distlock.ErrHeld) {
		s.must(err, "an attempt on a held key")
	}
	s.step("%s is told that %q is held", a.name, key)
}

// isRefused checks that the actor does not get the lock of h.
func (a *actor) isRefused(h *distlock.Handle) {
	a.isKeptOut(invariant.OneHolder, []*distlock.Handle{h})
}

// stillHeld ends the play as missed if the lease has ended.
func (s *stage) stillHeld(h *distlock.Handle) {
	if !h.IsHeld() {
		s.miss("the lease on %q ended too soon", h.Key())
	}
}

// hasNoMajority checks that an actor without a majority of the nodes gets no answer about a free key.
func (a *actor) hasNoMajority(key string) {
	switch _, err := a.TryAcquire(a.s.ctx, key); {
	case err == nil:
		a.s.violated(invariant.OneHolder, "%s got %q without a majority of the nodes", a.name, key)
	case errors.Is(err, distlock.ErrHeld):
		a.s.violated(invariant.TrueResults, "%s was told that the free key %q is held, when no majority answered", a.name, key)
	}
	a.s.step("%s is told that too few nodes answer", a.name)
}

// checkKeys checks that a majority keeps the key until the end of the lease and its grace.
func (s *stage) checkKeys(broken string, h *distlock.Handle, grace time.Duration) {
	needed, lasting := h.ValidUntil().Add(grace), 0
	for i := range s.n {
		if left := s.left(i, s.keyOf(h), h.Token()); !time.Now().Add(left).Before(needed) {
			lasting++
		}
	}
	if lasting < s.quorum {
		s.violated(broken, "the key %q does not last as long as its lease on %d of %s", h.Key(), s.n-lasting, phrase.Plural(s.n, "node"))
	}
}

// findsLost checks that the actor can neither extend nor release h, whose key has the lease next by now.
func (a *actor) findsLost(h, next *distlock.Handle) {
	s := a.s
	switch err := h.Extend(s.ctx, 0); {
	case err == nil:
		s.violated(invariant.SafeExtension, "%s revived its lease on %q", a.name, h.Key())
	case errors.Is(err, distlock.ErrRejected):
		s.must(err, "an extension")
	case errors.Is(err, distlock.ErrUnavailable): // the lease goes on, so its release may succeed
		s.late(invariant.SafeExtension, s.cfg.NodeTimeout, "%s got no answer about its lost lease on %q", a.name, h.Key())
	case !errors.Is(err, distlock.ErrLost):
		s.violated(invariant.SafeExtension, "the extension of a lost lease did not return ErrLost (%s)", history.OutcomeOf(err))
	}
	if !errors.Is(h.Release(s.ctx), distlock.ErrLost) {
		s.violated(invariant.SafeRelease, "the release of a lost lease did not return ErrLost")
	}
	s.stillHeld(next)
	s.checkKeys(invariant.SafeRelease, next, 0)
	s.step("%s is told that it has lost the lock; its release leaves the key of the next holder", a.name)
}

// fence lets two holders write to a resource, the earlier one last.
func (s *stage) fence(first, second *distlock.Handle) {
	if s.cfg.NoFencing {
		s.step("without fencing tokens, a resource accepts the writes of both")
		return
	}
	var resource history.Register
	write := func(h *distlock.Handle) bool { return resource.Write(h.Key(), h.Token(), h.FencingToken(), 1) }
	if !write(second) || write(first) {
		s.violated(invariant.NoStaleWrite,
			"fencing tokens %d and %d do not stop the stale write", first.FencingToken(), second.FencingToken())
	}
	s.step("a resource accepts the write with token %d, and then refuses token %d", second.FencingToken(), first.FencingToken())
}

// needsFencing ends a play with harm that no lease can prevent. Call fence first.
func (s *stage) needsFencing(harm string) {
	if s.cfg.NoFencing {
		s.conclude(report.NeedsSetting, harm+"; nothing stopped the stale write", phrase.TurnOnFencing)
	}
	s.conclude(report.NeedsFencing, harm+"; the fencing token stopped the stale write", phrase.UseFencing)
}
