package check

import (
	"cmp"
	"slices"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/scripts"
)

// excuse returns a fault that may be the reason why both leases were held at once, or nil. Either may have
// been the first on the nodes, because its reply may have arrived after the other's.
func (c *checker) excuse(a, b *lease) *history.Injection {
	if in := c.stolenVote(a, b); in != nil {
		return in
	}
	return c.stolenVote(b, a)
}

// stolenVote returns a fault that may be the reason why b got a majority while a relied on its own.
//
// A majority had the key of a at its last confirmation, and b had all its votes at its grant. In between,
// faults must have taken that key from the nodes that the two majorities have in common. And the nodes
// that are known to have kept the key must leave a majority to b.
func (c *checker) stolenVote(a, b *lease) *history.Injection {
	if b.acquire.End < c.earliest(a, a.called) {
		return nil
	}
	confirmed := a.confirmed(b.called)
	var until time.Duration // of the majority's keys
	for _, o := range append([]*history.Op{a.acquire}, a.successful...) {
		if o.Start <= confirmed && !c.paused(o.Client, o.Start, o.End) {
			until = max(until, o.Until+a.acquire.Grace)
		}
	}
	taken, cause := c.takenFrom(c.breaks, a, term{confirmed, until}, b.acquire.End)
	n := c.nodeCount(a.acquire, b.acquire)
	switch {
	case n == 0, taken[anyNode]:
		return cause
	case len(taken) < commonNodes(n), n-c.keepers(a, b, n) < majority.Of(n):
		return nil
	}
	return cause
}

// commonNodes returns how many nodes two majorities of n have in common at least.
func commonNodes(n int) int { return 2*majority.Of(n) - n }

// nodeCount returns the number of nodes of the clients of two operations, or 0 if it is not known.
func (c *checker) nodeCount(a, b *history.Op) int {
	return cmp.Or(c.l.Nodes, max(len(c.h.Nodes[a.Client]), len(c.h.Nodes[b.Client])))
}

// earliest returns when a request of l may have been sent whose recorded start is given. A hook that runs late
// records a late start, but no request is older than the term of the grant.
func (c *checker) earliest(l *lease, start time.Duration) time.Duration {
	o := l.acquire
	if o.Until == 0 || o.TTL == 0 {
		return start - c.l.Slack
	}
	return max(start-c.l.Slack, min(l.called, o.Until+o.Grace-wholeMillis(o.TTL)))
}

// takenFrom returns the nodes from which faults may have taken the key of l within a term, by the given
// time, and one of these faults. A clock must have gained the rest of the term.
func (c *checker) takenFrom(faults *faultIndex, l *lease, t term, by time.Duration) (map[string]bool, *history.Injection) {
	from := c.earliest(l, t.from)
	taken, gained := make(map[string]bool), make(map[string]time.Duration)
	var cause *history.Injection
	for _, in := range faults.allDuring(from, by) {
		if in.Breaks == "" || lastChange(in) < from || !c.hitsLease(in, l.acquire) {
			continue
		}
		gain, isKnown := shift(in, by)
		for _, node := range c.usedNodes(in, l.acquire.Client) {
			gained[node] += gain
			if !isKnown || by+gained[node]+c.clockError(c.longest) >= t.until {
				taken[node], cause = true, cmp.Or(cause, in)
			}
		}
	}
	return taken, cause
}

// keepers returns how many of the n nodes certainly had the key of a during the whole attempt of b.
func (c *checker) keepers(a, b *lease, n int) int {
	votes, by := c.votes[a.acquire.Token], b.acquire.End
	if len(votes) == 0 {
		return c.undisturbed(a, b, n)
	}
	kept, unnamed := make(map[string]bool), make(map[string]bool)
	addresses := c.h.Nodes[a.acquire.Client]
	for _, v := range votes {
		if v.End > b.called || v.End < by-c.longest {
			continue
		}
		t := c.termOf(a, v)
		if t.until <= by {
			continue
		}
		taken, _ := c.takenFrom(c.faults, a, t, by)
		if !taken[v.Node] && !taken[anyNode] {
			kept[v.Node] = true
		}
		for node := range taken {
			if addresses != nil && !slices.Contains(addresses, node) {
				unnamed[node] = true // The client knows this node by another address, which may be one of kept.
			}
		}
	}
	return len(kept) - len(unnamed)
}

// undisturbed is keepers for a history without votes. A Locker asks all nodes, so a node has the key unless
// it has had a fault, or another caller was in the way, or it may have been too young to vote.
func (c *checker) undisturbed(a, b *lease, n int) int {
	mayAbstain := c.l.Guard > 0 && a.called < c.l.Guard+time.Second
	hadRival := c.presenceOn(a.key).hasOther(a.acquire.Token, a.acquire.Start-2*c.longest, a.acquire.End)
	if c.h.Partial || c.l.Late > 0 || mayAbstain || hadRival {
		return 0
	}
	disturbed := make(map[string]bool)
	for _, in := range c.faults.allDuring(-Forever, b.acquire.End) {
		isOnItsWay := in.Client == "" || in.Client == a.acquire.Client
		if isOnItsWay && c.hitsLock(in, a.acquire) {
			for _, node := range c.usedNodes(in, a.acquire.Client) {
				disturbed[node] = true
			}
		}
	}
	if disturbed[anyNode] {
		return 0
	}
	return n - len(disturbed)
}

// mayHaveLostSuccess reports whether faults may have taken a success of Once from enough nodes for the run r.
func (c *checker) mayHaveLostSuccess(success, r *history.Op) bool {
	from, taken := success.Start-c.longest, make(map[string]bool)
	if l := c.leases[success.Token]; l != nil {
		from = c.earliest(l, l.called)
	}
	for _, in := range c.faults.allDuring(from, r.Start) {
		isOnKey := c.hitsLease(in, success) || c.hitsKey(in, success, scripts.SuccessKey)
		if in.Breaks != "" && lastChange(in) >= from && isOnKey {
			for _, node := range c.usedNodes(in, success.Client) {
				taken[node] = true
			}
		}
	}
	return taken[anyNode] || len(taken) >= commonNodes(max(c.nodeCount(success, r), 1))
}
