package check

import (
	"cmp"
	"slices"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/invariant"
)

// checkStale checks I3: the resource accepts no token after a newer one. It uses only the order of
// calls and returns, and works for histories of any length. It also counts the writes that the
// resource refused.
func (c *checker) checkStale() {
	for _, k := range c.locks {
		called := slices.Clone(k.fenced)
		slices.SortStableFunc(called, func(a, b *history.Op) int { return cmp.Compare(a.Start, b.Start) })
		ended := slices.DeleteFunc(slices.Clone(k.fenced), func(o *history.Op) bool { return o.Outcome != history.Done })
		slices.SortStableFunc(ended, func(a, b *history.Op) int { return cmp.Compare(a.End, b.End) })
		var newest *history.Op
		next := 0
		for _, o := range called {
			for ; next < len(ended) && ended[next].End < o.Start; next++ {
				if newest == nil || ended[next].Fencing >= newest.Fencing {
					newest = ended[next]
				}
			}
			switch {
			case o.Outcome == history.Stale && o.Kind == history.OpWrite:
				c.found.StaleWrites++
				c.refused(o)
			case o.Outcome == history.Done && newest != nil && isStale(o, newest):
				c.violated(invariant.NoStaleWrite, k.key, o.End, []*history.Op{newest, o},
					"the resource accepted the %s of %s at %v with token %d, after %s had shown it at %v the newer token %d",
					o.Kind, actorName(o), formatTime(o.End), o.Fencing, actorName(newest), formatTime(newest.End), newest.Fencing)
			}
		}
	}
}

// isStale reports whether a resource that has seen newest must refuse o.
func isStale(o, newest *history.Op) bool {
	return o.Fencing < newest.Fencing || o.Fencing == newest.Fencing && ownerOf(o) != ownerOf(newest)
}

// ownerOf returns the owner of the token that was shown to the resource.
func ownerOf(o *history.Op) string {
	if o.Token == "" {
		return o.Client
	}
	return o.Token
}

// refused adds a demonstration for a write that the resource refused. If the writer still held the
// lease, a fault let another client acquire it. If there was no such fault, checkOverlaps or
// checkTokens reports it.
func (c *checker) refused(o *history.Op) {
	l := c.leases[o.Token]
	if l != nil && l.holds(o) {
		if _, in := c.takenFrom(c.breaks, l, term{from: l.called}, o.End); in != nil {
			c.demonstrated(in.Breaks, o.End, "%s wrote to %s at %v with token %d within its lease, and the resource refused it, because it had seen a newer token; %s had broken an assumption",
				actorName(o), o.Key, formatTime(o.End), o.Fencing, in.Fault)
			return
		}
	}
	late := "without a recorded lease"
	if l != nil {
		late = "within its lease"
		if end := min(l.until(o.Start), l.endedAt); o.End > end {
			late = (o.End - end).Round(time.Microsecond).String() + " after its lease"
		}
	}
	c.demonstrated("", o.End, "%s wrote to %s at %v with token %d, %s, and the resource refused it, because it had seen a newer token",
		actorName(o), o.Key, formatTime(o.End), o.Fencing, late)
}

// checkErasures counts the lost updates of the unfenced resource, which show overlaps without
// comparing clocks. If both clients wrote within their leases and no broken assumption excuses it,
// I1 is violated. If one wrote after its lease, because it was paused or did not check, a lease
// cannot prevent it. The same is assumed if a client was killed before its write was recorded.
func (c *checker) checkErasures() {
	c.found.LostUpdates = len(c.h.Erased)
	if len(c.h.Erased) == 0 {
		return
	}
	type update struct {
		key   string
		value int64
	}
	adds := make(map[update]*history.Op)
	for i := range c.h.Ops {
		if o := &c.h.Ops[i]; o.Kind == history.OpAdd {
			adds[update{o.Key, o.Value}] = o
		}
	}
	for _, e := range c.h.Erased {
		lost, by := adds[update{e.Key, e.Value}], adds[update{e.Key, e.By}]
		if lost == nil || by == nil {
			continue
		}
		a, b := c.leases[lost.Token], c.leases[by.Token]
		if a != nil && b != nil && a != b && a.excludes(b) {
			c.erased(lost, by, a, b)
		}
	}
}

// erased checks an update under lease a that a write under lease b overwrote.
func (c *checker) erased(lost, by *history.Op, a, b *lease) {
	const text = "%s added %d to %s at %v, and %s overwrote it at %v without having read it"
	args := []any{actorName(lost), lost.Value, lost.Key, formatTime(lost.End), actorName(by), formatTime(by.End)}
	// If b began after the update, its holder read the update, or the result of another write.
	if !a.holds(lost) || !b.holds(by) || b.acquire.End > lost.End {
		c.demonstrated("", by.End, text+"; a write outside a lease has caused that, and this resource has no fencing", args...)
		return
	}
	if in := c.excuse(a, b); in != nil {
		c.demonstrated(in.Breaks, by.End, text+"; %s had broken an assumption", append(args, in.Fault)...)
		return
	}
	c.violated(exclusionInvariant(a, b), lost.Key, by.End, []*history.Op{lost, by}, text+"; both held the lock", args...)
}
