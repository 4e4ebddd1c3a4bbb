package chaos

import (
	"cmp"
	"slices"
)

// maxOpen bounds the number of open windows that a new one is compared with. Those that end last
// are kept. A lock that works at all never has that many.
const maxOpen = 64

// checkOverlaps checks I1: leases of one key do not overlap.
//
// Windows can only be recorded too short. A grant is recorded after it was given, a release before
// it is requested, and a new end after it is confirmed. So no slack is allowed. If the client was
// paused before it could record, its window is short or empty. A paused holder that continues after
// its lease does not violate I1.
//
// An overlap is excused only if a fault broke an assumption at a time when it mattered. It mattered
// if one lease, B, could get the vote of a node that the other, A, still relied on. A quorum had
// A's key after A's last attempt began, and after the start of each successful extension. B had all
// its votes when it was granted. So the fault must have been in effect between the start of A's
// last extension that ended before B's attempt began (or of A's own attempt) and B's grant. Earlier
// faults do not matter, because A's keys were set again; later ones do not, because B had its
// votes. Lasting faults, such as a fast clock, count for their whole duration. Either lease may be
// A, because the reply to the first one may have arrived after the reply to the second.
func (c *checker) checkOverlaps() {
	for _, k := range c.keys {
		var all []window
		for _, l := range k.leases {
			all = append(all, l.windows()...)
		}
		slices.SortStableFunc(all, func(a, b window) int { return cmp.Compare(a.from, b.from) })
		var open []window
		for _, w := range all {
			open = slices.DeleteFunc(open, func(o window) bool { return o.to <= w.from })
			for _, o := range open {
				if o.l != w.l {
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
	text := "%s held %s from %v to %v (token %s), and %s from %v to %v (token %s), both for %v"
	args := []any{
		actorName(a.acquire), a.acquire.Key, formatTime(first.from), formatTime(first.to), a.acquire.Token,
		actorName(b.acquire), formatTime(second.from), formatTime(second.to), b.acquire.Token, formatTime(to - second.from),
	}
	if in := c.excuse(a, b); in != nil {
		c.found.Overlaps++
		c.demonstrated(in.Breaks, second.from, text+"; %s had broken an assumption; their fencing tokens are %d and %d",
			append(args, in.Fault, a.acquire.Fencing, b.acquire.Fencing)...)
		return
	}
	c.violated("I1", a.acquire.Key, second.from, []*Op{a.acquire, b.acquire}, text, args...)
}

// excuse returns a fault that may be the reason why both leases were held at once, or nil: see
// checkOverlaps.
func (c *checker) excuse(a, b *lease) *Injection {
	if in := c.stolenVote(a, b); in != nil {
		return in
	}
	return c.stolenVote(b, a)
}

// stolenVote returns a fault that may be the reason why b got a vote that a relied on.
func (c *checker) stolenVote(a, b *lease) *Injection {
	return c.breaks.During(a.confirmed(b.called)-c.l.Slack, b.acquire.End+c.l.Slack)
}
