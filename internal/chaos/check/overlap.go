package check

import (
	"cmp"
	"fmt"
	"slices"
	"sort"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/invariant"
)

// maxOpen bounds the number of open windows that a new one is compared with. Those that end last
// are kept. Only readers have that many if the lock works at all, and one of them is enough to show
// the overlap with a writer.
const maxOpen = 64

// checkOverlaps checks I1 and I15: leases of one key and permit do not overlap, unless both are shared.
//
// Windows can only be recorded too short. A grant is recorded after it was given, a release before
// it is requested, and a new end after it is confirmed. So no slack is allowed. If the client was
// paused before it could record, its window is short or empty. A paused holder that continues after
// its lease does not violate I1.
//
// An overlap is no violation if a fault could have caused it: see excuse.
func (c *checker) checkOverlaps() {
	for _, k := range c.locks {
		var all []window
		for _, l := range k.leases {
			all = append(all, l.windows()...)
		}
		slices.SortStableFunc(all, func(a, b window) int { return cmp.Compare(a.from, b.from) })
		var open []window
		for _, w := range all {
			open = slices.DeleteFunc(open, func(o window) bool { return o.to <= w.from })
			for _, o := range open {
				if o.l != w.l && o.l.excludes(w.l) {
					c.overlap(o, w)
				}
			}
			open = append(open, w)
			if len(open) > maxOpen {
				least := 0
				for i := range open {
					if open[i].to < open[least].to {
						least = i
					}
				}
				open = slices.Delete(open, least, least+1)
			}
		}
	}
}

// overlap checks two windows, where the second starts within the first.
func (c *checker) overlap(first, second window) {
	a, b := first.l, second.l
	to := min(first.to, second.to)
	text := "%s held %s from %v to %v (%s), and %s from %v to %v (%s), both for %v"
	args := []any{
		actorName(a.acquire), a.acquire.Key, formatTime(first.from), formatTime(first.to), a.describe(),
		actorName(b.acquire), formatTime(second.from), formatTime(second.to), b.describe(), formatTime(to - second.from),
	}
	if in := c.excuse(a, b); in != nil {
		c.found.Overlaps++
		c.demonstrated(in.Breaks, second.from, text+"; %s had broken an assumption; their fencing tokens are %d and %d",
			append(args, in.Fault, a.acquire.Fencing, b.acquire.Fencing)...)
		return
	}
	c.violated(exclusionInvariant(a, b), a.acquire.Key, second.from, []*history.Op{a.acquire, b.acquire}, text, args...)
}

// checkGraces checks the rest of I7: no other owner starts during the grace that follows a lease, unless
// its holder has released it. The same faults excuse that as for an overlap.
func (c *checker) checkGraces() {
	for _, k := range c.locks {
		for _, a := range k.leases {
			mayLackRelease := len(a.releases) == 0 && c.h.Partial || c.crashes.during(a.acquire.Client, a.acquire.Start, Forever)
			// A resumption that finds a detached lease lost deletes the rest of its keys.
			if a.acquire.Grace == 0 || a.resumed > 0 || a.detached() || mayLackRelease {
				continue
			}
			from, to := max(a.end(), a.acquire.End), a.graceEnd()
			if len(a.releases) > 0 { // it may be recorded late
				to = min(to, a.releases[0].Start-c.l.Slack)
			}
			first := sort.Search(len(k.leases), func(i int) bool { return k.leases[i].acquire.End >= from })
			for _, b := range k.leases[first:] {
				if b.acquire.End >= to {
					break
				}
				if b != a && a.excludes(b) && c.excuse(a, b) == nil {
					c.violated(invariant.EndsBeforeKeys, k.key, b.acquire.End, []*history.Op{a.acquire, b.acquire},
						"%s got %s at %v; the lease of %s had ended at %v, and its grace period lasted until %v",
						actorName(b.acquire), k.key, formatTime(b.acquire.End), actorName(a.acquire), formatTime(from), formatTime(to))
				}
			}
		}
	}
}

// excludes reports whether two leases of a key must not be held at once.
func (l *lease) excludes(other *lease) bool {
	a, b := l.acquire, other.acquire
	return a.Permit == b.Permit && (!a.Shared || !b.Shared)
}

// exclusionInvariant returns the invariant that an overlap of the leases violates.
func exclusionInvariant(a, b *lease) string {
	if a.acquire.Permit > 0 || a.acquire.Shared || b.acquire.Shared {
		return invariant.SafeSharing
	}
	return invariant.OneHolder
}

// describe returns the token of the lease, and its kind unless it is a plain one.
func (l *lease) describe() string {
	switch o := l.acquire; {
	case o.Shared:
		return "shared, token " + o.Token
	case o.Permit > 0:
		return fmt.Sprintf("permit %d, token %s", o.Permit, o.Token)
	default:
		return "token " + o.Token
	}
}

// checkPermits checks the rest of I15: a caller gets one of the permits that it asked for. So there
// are no more holders than the largest number of permits.
func (c *checker) checkPermits() {
	for _, k := range c.keys {
		for _, l := range k.leases {
			if o := l.acquire; o.Permit < 0 || o.Permits > 0 && o.Permit >= o.Permits {
				c.violated(invariant.SafeSharing, o.Key, o.End, []*history.Op{o},
					"%s asked for one of %d permits of %s, and got permit %d",
					actorName(o), o.Permits, o.Key, o.Permit)
			}
		}
	}
}
