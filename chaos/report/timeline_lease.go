package report

import (
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/lilith/distlock/chaos/history"
)

// A leaseEnd is the reason why a lease ended.
type leaseEnd int

const (
	leaseReleased leaseEnd = iota // the holder called Release
	leaseExpired
	leaseLost      // an extension returned ErrLost
	leaseSignalled // Done was closed
	leaseHeld      // still held at the end of the history
	leaseDetached  // the holder called Detach
)

// A drawnLease is the interval in which a client considered itself the holder of a key. It ends at
// until, at the call of Release, or when the client learned that it had lost the lease.
type drawnLease struct {
	key, client string
	from, to    time.Duration
	until       time.Duration // after the last extension
	how         leaseEnd
	fencing     int64
	extended    int
	op          int // index of the acquisition in History.Ops
}

// A leaseID identifies the handles that one client has for a lease.
type leaseID struct {
	key, token, client string
	fencing            int64
}

func leaseIDOf(o *history.Op) leaseID {
	if o.Token != "" {
		return leaseID{key: o.Key, token: o.Token, client: o.Client}
	}
	return leaseID{key: o.Key, client: o.Client, fencing: o.Fencing}
}

// laneOf returns the lane of the lease that an acquisition got. Readers and further permits have lanes
// of their own, because they overlap other leases of the key.
func laneOf(o *history.Op) string {
	switch {
	case o.Shared:
		return o.Key + " (shared)"
	case o.Permit > 0:
		return fmt.Sprintf("%s (permit %d)", o.Key, o.Permit)
	default:
		return o.Key
	}
}

// leasesOf returns the leases of h in the order of their acquisitions. It is for display only;
// Check has exact rules.
func leasesOf(h *history.History) []drawnLease {
	var all []drawnLease
	byID := make(map[leaseID][]int) // several, if a client resumed a lease that it had before
	for i := range h.Ops {
		o := &h.Ops[i]
		if o.Kind == history.OpAcquire && o.Outcome == history.Done {
			byID[leaseIDOf(o)] = append(byID[leaseIDOf(o)], len(all))
			all = append(all, drawnLease{
				key: laneOf(o), client: o.Client, from: o.End, until: o.Until, fencing: o.Fencing, how: leaseExpired, op: i,
			})
		}
	}
	find := func(op int) (int, bool) { // the last handle recorded before the operation, or the first
		handles := byID[leaseIDOf(&h.Ops[op])]
		if len(handles) == 0 {
			return 0, false
		}
		before := sort.Search(len(handles), func(i int) bool { return all[handles[i]].op > op })
		return handles[max(before-1, 0)], true
	}
	for i := range h.Ops { // extensions first: operations are recorded in the order of their ends
		o := &h.Ops[i]
		l, ok := find(i)
		if ok && (o.Kind == history.OpExtend || o.Kind == history.OpRenew) && o.Outcome == history.Done {
			all[l].until = max(all[l].until, o.Until)
			all[l].extended++
		}
	}
	for i := range all {
		all[i].to = max(all[i].from, all[i].until)
	}
	for i := range h.Ops {
		if l, ok := find(i); ok {
			all[l].endAt(&h.Ops[i])
		}
	}
	for i := range all {
		if all[i].to > h.Elapsed {
			all[i].to, all[i].how = h.Elapsed, leaseHeld
		}
	}
	return all
}

// endAt shortens the lease if the operation o ended it earlier.
func (l *drawnLease) endAt(o *history.Op) {
	switch {
	case o.Kind == history.OpRelease && o.Start <= l.to:
		l.to, l.how = o.Start, leaseReleased
	case o.Kind == history.OpDetach && o.End <= l.to:
		l.to, l.how = o.End, leaseDetached
	case o.Kind == history.OpSignal && o.End < l.to:
		l.to, l.how = o.End, leaseSignalled
	case (o.Kind == history.OpExtend || o.Kind == history.OpRenew) && o.Outcome == history.Lost && o.End < l.to:
		l.to, l.how = o.End, leaseLost
	}
}

// lanes has the names of the lanes, the most important first.
type lanes struct{ keys, clients, nodes []string }

// lanesOf returns the lanes of r. Names from the report come before those that only the history
// has. Keys with violations and many operations come first.
func lanesOf(r *Report) lanes {
	h := r.records()
	clients, nodes, keys := newNames(r.Clients), newNames(r.Nodes), newNames(nil)
	weight := make(map[string]int)
	for i := range h.Ops {
		clients.add(h.Ops[i].Client)
		keys.add(h.Ops[i].Key)
		weight[h.Ops[i].Key]++
		if lane := laneOf(&h.Ops[i]); lane != h.Ops[i].Key {
			keys.add(lane)
			weight[lane]++
		}
	}
	for i := range h.Injections {
		in := &h.Injections[i]
		for _, n := range append([]string{in.Node}, in.Nodes...) {
			if n != "" {
				nodes.add(n)
			}
		}
		if in.Client != "" {
			clients.add(in.Client)
		}
	}
	for _, v := range r.randomViolations() {
		weight[v.Key] += len(h.Ops)
	}
	slices.SortStableFunc(keys.list, func(a, b string) int { return weight[b] - weight[a] })
	return lanes{keys: keys.list, clients: clients.list, nodes: nodes.list}
}
