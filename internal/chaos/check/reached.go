package check

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"github.com/lilith/distlock/chaos/history"
)

// Reached returns the matrix of h. chaos.Reached has the contract.
func Reached(h *history.History) *history.Matrix {
	var m history.Matrix
	eachMeeting(h, func(in *history.Injection, column history.Column) {
		if int(in.Row) < len(m) {
			m[in.Row][column]++
		}
	})
	return &m
}

// Met returns how many faults of each row have met an operation.
func Met(h *history.History) map[history.Row]int {
	counts := make(map[history.Row]int)
	var last *history.Injection
	eachMeeting(h, func(in *history.Injection, _ history.Column) {
		if in != last {
			counts[in.Row]++
		}
		last = in
	})
	return counts
}

// A coverage finds the operations that a fault has met.
type coverage struct {
	*checker
	ops      []*history.Op   // sorted by End
	starts   []time.Duration // earliest start of ops[i:]
	restarts *faultIndex
	peers    map[[2]string]bool // pairs of nodes that have voted on the same token
}

// eachMeeting calls met for each fault in turn, with the columns of each operation that it has met.
func eachMeeting(h *history.History, met func(*history.Injection, history.Column)) {
	c := coverage{checker: newChecker(h, history.Limits{}), starts: make([]time.Duration, len(h.Ops)+1)}
	c.restarts = indexFaults(c.h, func(in *history.Injection) bool { return in.Row.Restarts() })
	c.findPeers()
	for i := range h.Ops {
		c.ops = append(c.ops, &h.Ops[i])
	}
	slices.SortStableFunc(c.ops, func(a, b *history.Op) int { return cmp.Compare(a.End, b.End) })
	c.starts[len(c.ops)] = Forever
	for i, o := range slices.Backward(c.ops) {
		c.starts[i] = min(c.starts[i+1], o.Start)
	}
	for i := range h.Injections {
		if in := &h.Injections[i]; in.Err == "" {
			c.meetings(in, func(column history.Column) { met(in, column) })
		}
	}
}

// meetings reports the operations that were in progress during a fault. If there is none, it reports the first one
// that has found the fault's consequences, such as the renewal of a deleted key.
func (c *coverage) meetings(in *history.Injection, met func(history.Column)) {
	isMet := false
	try := func(o *history.Op, until time.Duration) {
		for _, column := range c.columns(o, in, until) {
			isMet = true
			met(column)
		}
	}
	first := sort.Search(len(c.ops), func(i int) bool { return c.ops[i].End >= in.Start })
	for i := first; i < len(c.ops) && c.starts[i] <= in.End; i++ {
		try(c.ops[i], in.End)
	}
	lingers := in.Row.Traits().Instant || in.Breaks != ""
	for i := first; lingers && !isMet && i < len(c.ops) && c.starts[i] <= in.End+c.longest; i++ {
		l := c.leases[c.ops[i].Token]
		if wasHeld := l != nil && l.called <= in.End; wasHeld || in.Row == history.NoScript {
			try(c.ops[i], Forever)
		}
	}
}

// columns returns the columns in which o has met a fault that lasted until the given time.
func (c *coverage) columns(o *history.Op, in *history.Injection, until time.Duration) (columns []history.Column) {
	if o.Start > until || !c.isExposed(o, in) {
		return nil
	}
	switch o.Kind {
	case history.OpAcquire:
		// Of a call that has waited, only the last attempt of a grant has a known time.
		isWithin := in.Start <= o.Start && o.End <= until && o.Attempts > 0
		isGranted := o.Outcome == history.Done && c.called(o) <= until
		hasWaited := o.Waited || o.Attempts > 1
		if !hasWaited || isWithin || isGranted {
			columns = append(columns, history.AcquireColumn)
		}
		if o.Attempts > 1 {
			columns = append(columns, history.WaitColumn)
		}
	case history.OpExtend:
		columns = append(columns, history.ExtendColumn)
	case history.OpRelease:
		columns = append(columns, history.ReleaseColumn)
	case history.OpRenew:
		columns = append(columns, history.RenewalColumn)
	case history.OpOpen, history.OpWrite:
		columns = append(columns, history.FenceColumn)
	case history.OpAdd, history.OpDetach, history.OpSignal, history.OpOnce, history.OpRun:
	}
	return columns
}

// isExposed reports whether o has used the client, or the node and the key, that a fault has hit.
func (c *coverage) isExposed(o *history.Op, in *history.Injection) bool {
	switch {
	case in.Client != "" && in.Client != o.Client:
		return false
	case in.Row.Traits().OfClient:
		return true
	}
	isReached := func(node string) bool { return c.isOfItsLocker(o, node) && !c.isHidden(in, o, node) }
	return c.asksNodes(o) && c.hitsLock(in, o) && slices.ContainsFunc(c.usedNodes(in, o.Client), isReached)
}

// isOfItsLocker reports whether a node of the client belongs to the Locker of o. One client name may stand for
// several Lockers. The node may not have answered o, so it is enough that it has ever voted beside one that has.
func (c *coverage) isOfItsLocker(o *history.Op, node string) bool {
	votes := c.votes[o.Token]
	if len(votes) == 0 || !slices.Contains(c.h.Nodes[o.Client], node) {
		return true
	}
	return slices.ContainsFunc(votes, func(v *history.Vote) bool { return c.peers[[2]string{v.Node, node}] })
}

// findPeers sets peers. Only the clients of Recorder.Trace need them.
func (c *coverage) findPeers() {
	c.peers = make(map[[2]string]bool)
	for _, votes := range c.votes {
		var nodes []string
		for _, v := range votes {
			if c.h.Nodes[v.Client] != nil && !slices.Contains(nodes, v.Node) {
				nodes = append(nodes, v.Node)
			}
		}
		for _, a := range nodes {
			for _, b := range nodes {
				c.peers[[2]string{a, b}] = true
			}
		}
	}
}

// isHidden reports whether o could not meet a fault, because another one kept the node down all the time.
func (c *coverage) isHidden(in *history.Injection, o *history.Op, node string) bool {
	return !in.Row.Restarts() && slices.ContainsFunc(c.restarts.allDuring(o.Start, o.Start), func(down *history.Injection) bool {
		return down.End >= o.End && slices.Contains(nodesOf(down), node)
	})
}

// asksNodes reports whether o has sent requests to the nodes. The fenced resource is not in Redis, and the
// library answers by itself if a lease that has ended is extended, or released for the second time.
func (c *coverage) asksNodes(o *history.Op) bool {
	switch l := c.leases[o.Token]; {
	case o.Kind == history.OpOpen, o.Kind == history.OpWrite:
		return false
	case l == nil, o.Kind == history.OpAcquire, o.Outcome == history.Unavailable:
		return true
	case o.Kind == history.OpRelease:
		i := slices.Index(l.releases, o)
		return i == 0 || l.releases[i-1].Outcome == history.Unavailable
	default:
		return o.Outcome == history.Done || o.Start < l.end()
	}
}
