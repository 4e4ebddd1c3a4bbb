package scenario

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/chaos/phrase"
	"github.com/lilith/distlock/internal/scripts"
)

// This file compares the leases of a trial with one another, and with the keys on the nodes.

// A holding is a lease that a client has got and not ended.
type holding struct {
	*distlock.Handle
	terms
	by         *actor
	term       time.Duration // the TTL of the request that has set the lease's end, or less
	longest    time.Duration // of all its requests
	robbed     nodeSet       // have lost the key since that request
	isDetached bool          // and not yet resumed
	isDoomed   bool          // no majority has the key, which the library may not know yet
}

// isIntact reports whether the leases of the call still keep others out.
func (t *trial) isIntact() bool {
	return !slices.ContainsFunc(t.subject, func(l *holding) bool { return l.isDoomed || l.isOver() })
}

// isOver reports whether the lease has ended, or is about to. Unlike IsHeld, it does not end it.
func (l *holding) isOver() bool { return time.Until(l.ValidUntil()) < 2*signalLead }

// excludes reports whether l keeps a caller from a permit of a key.
func (l *holding) excludes(key string, permit int, shared bool) bool {
	return l.Key() == key && l.Permit() == permit && (!l.shared || !shared)
}

// isBlocked reports whether the trial's leases keep a caller from one of keys.
func (t *trial) isBlocked(x terms, keys ...string) bool {
	return slices.ContainsFunc(keys, func(key string) bool {
		for permit := range x.permits {
			if !slices.ContainsFunc(t.held, func(l *holding) bool { return l.excludes(key, permit, x.shared) }) {
				return false
			}
		}
		return true
	})
}

// admit enrols a lease, and checks the keys.
func (t *trial) admit(a *actor, key string, h *distlock.Handle, x terms) *holding {
	l := t.enrol(a, key, h, x)
	t.audit()
	return l
}

// enrol compares a lease on key that was just granted with those that are held, and adds it to them.
func (t *trial) enrol(a *actor, key string, h *distlock.Handle, x terms) *holding {
	if h == nil || h.Key() != key {
		t.violated(invariant.OneHolder, "%s works without a lease on %q", a.name, key)
	}
	a.leases = append(a.leases, h)
	t.step("%s gets %s%q (%v)", a.name, onlyIf(x.permits > 1, fmt.Sprintf("permit %d of ", h.Permit())), key, x)
	if h.Permit() < 0 || h.Permit() >= x.permits {
		t.violated(invariant.SafeSharing, "%s asked for one of %d permits, and got permit %d", a.name, x.permits, h.Permit())
	}
	for _, l := range t.held {
		if l.excludes(key, h.Permit(), x.shared) && !l.isDoomed && l.IsHeld() {
			broken := invariant.OneHolder
			if l.shared || x.shared || h.Permit() > 0 {
				broken = invariant.SafeSharing
			}
			t.violated(broken, "%s got permit %d of %q while %s held it", a.name, h.Permit(), key, l.by.name)
		}
	}
	a.granted(h)
	l := &holding{Handle: h, terms: x, by: a, term: x.ttl, longest: x.ttl}
	t.held = append(t.held, l)
	return l
}

// drift returns the part of a TTL by which a lease must end before its keys.
func (s *stage) drift(ttl time.Duration) time.Duration {
	return time.Duration(float64(ttl) * s.cfg.DriftFactor)
}

// audit checks all keys that should be on the nodes.
func (t *trial) audit() {
	for _, l := range t.held {
		t.auditLease(l)
	}
	t.auditForeign()
}

// auditLease checks that a majority keeps a lease until its end, with its grace and the allowance for drift,
// that no node keeps it for longer than was asked, and that a majority knows its fencing token.
func (t *trial) auditLease(l *holding) {
	needed := l.ValidUntil().Add(l.grace) // read first: a renewal sets the keys before it moves the end
	if !t.setup.Existing && !l.shared {   // a real clock, or the rounding in a set of readers, may use the allowance up
		needed = needed.Add(t.drift(l.term))
	}
	lasting, counted, key := l.robbed, l.robbed, t.keyOf(l.Handle)
	for i := range t.n {
		left := t.left(i, key, l.Token())
		if !time.Now().Add(left).Before(needed) {
			lasting |= 1 << i
		}
		if left > l.longest+t.drift(l.longest)+time.Second/10 {
			t.violated(invariant.NoLeftovers,
				"node %d keeps %q for %v, but its longest TTL is %v", i, l.Key(), phrase.Duration(left), l.longest)
		}
		if counted.len() < t.quorum && t.keepsCounter(i, l) {
			counted |= 1 << i
		}
	}
	if (lasting.len() < t.quorum || counted.len() < t.quorum) && !l.IsHeld() && !l.isDetached {
		return // the call may have released it
	}
	if lasting.len() < t.quorum {
		t.violated(invariant.EndsBeforeKeys,
			"the lease of %s on %q outlasts its key on all but %v", l.by.name, l.Key(), lasting)
	}
	if counted.len() < t.quorum {
		t.violated(invariant.RisingTokens,
			"only %v keep the fencing token of %q until their clocks have passed it", counted, l.Key())
	}
}

// keepsCounter reports whether a node can give no lower token than that of l. The counter must stay until
// the clock is a minute past the token, because a clock may be set back.
func (t *trial) keepsCounter(node int, l *holding) bool {
	if l.FencingToken() == 0 {
		return true
	}
	key := scripts.FenceKey(t.keyOf(l.Handle))
	counter, _ := strconv.ParseInt(t.value(node, key), 10, 64) // 0 if it is missing
	if t.setup.Existing {                                      // its clock may be far from ours
		return counter >= l.FencingToken()
	}
	left, _ := t.do(node, "pttl", key).(int64)
	lowestHint := time.Now().Add(time.Duration(left)*time.Millisecond - time.Minute).UnixMicro() // once it has expired
	return counter >= l.FencingToken() && lowestHint > l.FencingToken()
}

// auditForeign checks that the keys of other owners are neither deleted, nor shortened, nor extended.
func (t *trial) auditForeign() {
	const tolerance = time.Second // of an existing server's clock, and of the reading
	for _, k := range t.foreign {
		before := time.Now()
		left := t.left(k.node, k.key, k.value)
		if time.Now().Add(left+tolerance).Before(k.earliest) || before.Add(left-tolerance).After(k.latest) {
			t.violated(invariant.SafeRelease,
				"the key of another holder on node %d was changed: it has %v left", k.node, phrase.Duration(left))
		}
	}
}

func (t *trial) nodesWith(l *holding) (set nodeSet) {
	for i := range t.n {
		if t.has(i, l.Handle) {
			set |= 1 << i
		}
	}
	return set
}
