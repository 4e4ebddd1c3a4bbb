package check

import (
	"cmp"
	"slices"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/invariant"
)

// maxToken is the limit of fencing tokens. Lua and JavaScript do not represent all larger integers
// exactly.
const maxToken = 1 << 53

// checkTokens checks I2 and I13. Owner tokens are unique. The fencing tokens of one permit are
// unique, and each is larger than those of all leases that were granted before its acquisition began.
// A shared lease has none, and a resumed one gets no new tokens. Only a loss of data together with wrong
// clocks excuses a violation: see mayFall.
func (c *checker) checkTokens() {
	for i := range c.h.Ops {
		o := &c.h.Ops[i]
		if o.Kind != history.OpAcquire || o.Outcome != history.Done || o.Resumed {
			continue
		}
		if first := c.leases[o.Token].acquire; first != o {
			c.violated(invariant.RisingTokens, o.Key, o.End, []*history.Op{first, o},
				"token %q was given to %s at %v and to %s at %v",
				o.Token, actorName(first), formatTime(first.End), actorName(o), formatTime(o.End))
		}
		if o.Token == "" {
			c.violated(invariant.RisingTokens, o.Key, o.End, []*history.Op{o}, "%s acquired without a token", actorName(o))
		}
		switch {
		case o.Shared && o.Fencing != 0:
			c.violated(invariant.RisingTokens, o.Key, o.End, []*history.Op{o},
				"%s acquired a shared lease with fencing token %d", actorName(o), o.Fencing)
		case c.l.Unfenced, o.Shared:
		case o.Fencing <= 0:
			c.violated(invariant.RisingTokens, o.Key, o.End, []*history.Op{o},
				"%s acquired with fencing token %d", actorName(o), o.Fencing)
		case o.Fencing >= maxToken:
			c.violated(invariant.BoundedKeys, o.Key, o.End, []*history.Op{o},
				"%s acquired with fencing token %d, beyond 2^53", actorName(o), o.Fencing)
		}
	}
	if c.l.Unfenced {
		return
	}
	for _, k := range c.locks {
		c.checkRise(k)
	}
}

// checkRise compares each lease of a permit with the largest token that was granted before its
// acquisition began.
func (c *checker) checkRise(k *lockHistory) {
	byCall := slices.Clone(k.fencing)
	slices.SortStableFunc(byCall, func(a, b *lease) int { return cmp.Compare(a.called, b.called) })
	byToken := make(map[int64]*history.Op, len(byCall))
	var largest *history.Op
	next := 0
	for _, l := range byCall {
		for ; next < len(k.fencing) && k.fencing[next].acquire.End < l.called; next++ {
			if o := k.fencing[next].acquire; largest == nil || o.Fencing > largest.Fencing {
				largest = o
			}
		}
		o := l.acquire
		if o.Fencing <= 0 {
			continue
		}
		if other := byToken[o.Fencing]; other != nil && !c.mayFall(other, o) {
			c.violated(invariant.RisingTokens, k.key, max(o.End, other.End), []*history.Op{other, o},
				"%s (token %s) and %s (token %s) both have fencing token %d",
				actorName(other), other.Token, actorName(o), o.Token, o.Fencing)
			continue
		}
		byToken[o.Fencing] = o
		if largest != nil && largest.Fencing > o.Fencing && !c.mayFall(largest, o) {
			c.violated(invariant.RisingTokens, k.key, o.End, []*history.Op{largest, o},
				"%s acquired by %v with fencing token %d; %s requested it after %v and got %d",
				actorName(largest), formatTime(largest.End), largest.Fencing, actorName(o), formatTime(l.called), o.Fencing)
		}
	}
}

// mayFall reports whether faults have ended the guarantee that later has a larger token than earlier. That
// takes a loss of data between them, and wrong clocks:
//
//   - On a lone node, its clock has gone back between them. Or the earlier token is still ahead of
//     its clock: see isAheadOfClock.
//   - On a quorum, several clocks are wrong. Or some clock is off, and the tokens are closer than a quorum
//     can tell clocks apart.
//
// No fault of a clock heals: a jump is not undone, and another rate leaves an offset.
func (c *checker) mayFall(earlier, later *history.Op) bool {
	const blindTime = 2 * time.Second
	isLost, wentBack, wrong := false, false, make(map[string]bool)
	for _, in := range c.h.Injections {
		switch {
		case in.Start > max(earlier.End, later.End), len(c.usedNodes(&in, later.Client)) == 0:
		case in.Breaks == history.KeptMemory:
			isBetween := lastChange(&in) >= min(earlier.Start, later.Start)
			hasLost := isBetween && c.hitsLock(&in, later)
			isLost = isLost || hasLost
		case in.Row == history.ClientPause && in.Client == "": // a simulated suspend leaves the wall clock behind
			wrong["the clients"] = true
		case in.Row.Traits().MovesClock:
			wentBack = wentBack || in.Row == history.ClockBackward && in.End >= min(earlier.Start, later.Start)
			for _, node := range append([]string{in.Node}, in.Nodes...) {
				wrong[node] = true
			}
		}
	}
	delete(wrong, "")
	isClose := earlier.Fencing-later.Fencing < (blindTime + 2*c.l.ClockError).Microseconds()
	onQuorum := len(wrong) > 1 || isClose && (len(wrong) == 1 || c.l.ClockError > 0)
	if isLost && onQuorum && c.l.Nodes != 1 {
		return true
	}
	return c.l.Nodes <= 1 && (isLost && wentBack || c.isAheadOfClock(earlier, later, isLost))
}

// isAheadOfClock reports whether a lone node may have taken the token of later from a clock that was behind
// the token of earlier. The counter must be lost or have expired, and the token may fall by no more than the
// clock is behind.
func (c *checker) isAheadOfClock(earlier, later *history.Op, isLost bool) bool {
	for _, clock := range c.nodeClocks {
		if !isLost && !clock.mayHaveExpired(earlier, later) {
			continue
		}
		lead := clock.lead(earlier, later, c.began, c.l.Slack)
		if lead >= 0 && max(earlier.Fencing-later.Fencing, 0) <= lead.Microseconds() {
			return true
		}
	}
	return false
}
