package check

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/owner"
)

// checkSightings checks the keys that were left on the nodes. I4: no key is left that should have
// expired or been deleted. I13: all keys expire.
func (c *checker) checkSightings() {
	var after map[string]*faultIndex
	for i := range c.h.Sightings {
		s := &c.h.Sightings[i]
		if s.TTL < 0 {
			c.violated(invariant.BoundedKeys, s.Key, s.At, nil, "%s on %s never expires", s.Key, s.Node)
		}
		switch {
		case strings.HasSuffix(s.Key, ":fence"):
			if n, err := strconv.ParseInt(s.Value, 10, 64); err == nil && n >= maxToken {
				c.violated(invariant.BoundedKeys, s.Key, s.At, nil, "%s on %s is %d, beyond 2^53", s.Key, s.Node, n)
			}
		case IsCompanion(s.Key), s.Value == "":
			// A tombstone, a set of waiters, the record of a success, a marker, or another program's key.
		case owner.IsCompleted(s.Value):
			// A success. The key stays until its period ends.
		default:
			if after == nil {
				after = make(map[string]*faultIndex)
			}
			if after[s.Node] == nil {
				after[s.Node] = indexFaults(c.h, func(in *history.Injection) bool { return hitsNode(in, s.Node) })
			}
			c.checkLock(s, after[s.Node])
		}
	}
}

// checkLock checks a lock that is left on a node. faults are those of the node.
//
// Releases and failed acquisitions delete the lock, and bar its token, on each node that is up.
// Such a lock may remain only if its client was killed before it had done so, or if the node lost
// the deletion. Any other lock may remain for its TTL after the last request that set it. A fault
// may have delayed that request. If a fault moved the node's clock, the expiry is not checked.
func (c *checker) checkLock(s *history.Sighting, faults *faultIndex) {
	// A set of readers has one token a line, and expires with the last one's lease.
	token := s.Value[strings.LastIndexByte(s.Value, '\n')+1:]
	l, acquires := c.leases[token], c.acquiresOf(s.Key)
	whose := "an acquisition that failed"
	if l != nil {
		whose, acquires = actorName(l.acquire), []*history.Op{l.acquire}
	}
	since := c.sentSince(s, faults)
	moved := false
	var live []*history.Op // operations that may have set it
	for _, o := range acquires {
		last := o.End
		if l != nil {
			last = l.lastRequest()
		}
		moved = moved || c.clockMoved(s.Node, o.Start, s.At)
		if moved || last+c.l.Slack >= since {
			live = append(live, o)
		}
	}
	text := ""
	switch {
	case !moved && s.TTL > c.longest+time.Millisecond:
		text = "has a longer TTL than any lease"
	case len(live) == 0:
		text = "should have expired"
	case !c.mayLinger(s, l, live, faults):
		text = "has no holder any more"
	default:
		return
	}
	c.violated(invariant.NoLeftovers, s.Key, s.At, acquires[:min(1, len(acquires))],
		"%s is still on %s at %v, expires in %v, and %s: it belongs to %s (token %s)",
		s.Key, s.Node, formatTime(s.At), formatTime(s.TTL), text, whose, token)
}

// sentSince returns the earliest time at which the request that set an existing key may have been
// sent. That is the longest TTL before the sighting, or earlier if faults delayed the request.
func (c *checker) sentSince(s *history.Sighting, faults *faultIndex) time.Duration {
	since := s.At - c.longest - time.Millisecond - c.l.Slack - c.l.Late
	byEnd := slices.Clone(faults.faults)
	slices.SortStableFunc(byEnd, func(a, b *history.Injection) int { return cmp.Compare(b.End, a.End) })
	for _, in := range byEnd {
		if in.End+c.l.Slack < since {
			break
		}
		since = min(since, in.Start-c.l.Slack)
	}
	return since
}

// mayLinger reports whether a lock that has not expired may exist. Its lease l may be held or not
// released, or its client may have been killed before deleting it. If l is nil, the lock is from
// one of the failed acquisitions live.
func (c *checker) mayLinger(s *history.Sighting, l *lease, live []*history.Op, faults *faultIndex) bool {
	if l != nil && !slices.ContainsFunc(l.releases, func(r *history.Op) bool { return r.Outcome == history.Done && r.End < s.At }) {
		return true
	}
	for _, o := range live {
		if c.l.Late >= wholeMillis(o.TTL) {
			return true // a token is barred only for the duration of its lease
		}
		if l == nil && (o.Outcome == history.Unknown || o.End >= s.At) || c.crashes.during(o.Client, o.Start, s.At) {
			return true
		}
		for _, in := range faults.faults {
			if in.End >= o.Start && in.Start <= s.At && in.Breaks == history.KeptMemory && c.hitsLock(in, o) {
				return true // the node also lost the tombstone that barred the token
			}
		}
	}
	return false
}

// lastRequest returns the end of the last request that may have set or extended the lease's key.
func (l *lease) lastRequest() time.Duration {
	last := l.acquire.End
	for _, o := range l.extensions {
		last = max(last, o.End)
	}
	return last
}

// clockMoved reports whether a fault moved the node's clock in [from, to].
func (c *checker) clockMoved(node string, from, to time.Duration) bool {
	for _, in := range c.clocks.faults {
		if hitsNode(in, node) && in.Start <= to && in.End >= from {
			return true
		}
	}
	return false
}

// acquiresOf returns the acquisitions of a key. nodeKey is its name on the node, with the prefix.
// For the key of a permit, or if no key matches, it returns all acquisitions.
func (c *checker) acquiresOf(nodeKey string) []*history.Op {
	best := -1
	for i, k := range c.keys {
		if strings.HasSuffix(nodeKey, k.key) && (best < 0 || len(k.key) > len(c.keys[best].key)) {
			best = i
		}
	}
	if best >= 0 && !strings.Contains(nodeKey, permitInfix) {
		return c.keys[best].acquires
	}
	var all []*history.Op
	for _, k := range c.keys {
		all = append(all, k.acquires...)
	}
	return all
}

// IsCompanion reports whether a key belongs to a lock without being one: it is the fencing counter, a
// tombstone, a set of waiters or the record of a success. The marker of a promotion counts too.
func IsCompanion(name string) bool {
	hasSuffix := func(suffix string) bool { return strings.HasSuffix(name, suffix) }
	suffixes := []string{":fence", ":queue", ":success", ":distlock:readers", ":distlock:writers", ":distlock:promotion"}
	return strings.Contains(name, ":dead:") || slices.ContainsFunc(suffixes, hasSuffix)
}
