package chaos

import (
	"slices"
	"time"
)

// A leaseEnd is the reason why a lease ended.
type leaseEnd int

const (
	leaseReleased leaseEnd = iota // the holder called Release
	leaseExpired
	leaseLost      // an extension returned ErrLost
	leaseSignalled // Done was closed
	leaseHeld      // still held at the end of the history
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

// A leaseID identifies a lease.
type leaseID struct {
	key, token, client string
	fencing            int64
}

func leaseIDOf(o *Op) leaseID {
	if o.Token != "" {
		return leaseID{key: o.Key, token: o.Token}
	}
	return leaseID{key: o.Key, client: o.Client, fencing: o.Fencing}
}

// leasesOf returns the leases of h in the order of their acquisitions. It is for display only;
// package check has exact rules.
func leasesOf(h *History) []drawnLease {
	var all []drawnLease
	byID := make(map[leaseID]int)
	for i := range h.Ops {
		o := &h.Ops[i]
		if o.Kind == OpAcquire && o.Outcome == Done {
			byID[leaseIDOf(o)] = len(all)
			all = append(all, drawnLease{
				key: o.Key, client: o.Client, from: o.End, until: o.Until, fencing: o.Fencing, how: leaseExpired, op: i,
			})
		}
	}
	for i := range h.Ops { // extensions first: operations are recorded in the order of their ends
		o := &h.Ops[i]
		l, ok := byID[leaseIDOf(o)]
		if ok && (o.Kind == OpExtend || o.Kind == OpRenew) && o.Outcome == Done {
			all[l].until = max(all[l].until, o.Until)
			all[l].extended++
		}
	}
	for i := range all {
		all[i].to = max(all[i].from, all[i].until)
	}
	for i := range h.Ops {
		if l, ok := byID[leaseIDOf(&h.Ops[i])]; ok {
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
func (l *drawnLease) endAt(o *Op) {
	switch {
	case o.Kind == OpRelease && o.Start <= l.to:
		l.to, l.how = o.Start, leaseReleased
	case o.Kind == OpSignal && o.End < l.to:
		l.to, l.how = o.End, leaseSignalled
	case (o.Kind == OpExtend || o.Kind == OpRenew) && o.Outcome == Lost && o.End < l.to:
		l.to, l.how = o.End, leaseLost
	}
}

// lanes has the names of the lanes, in the order in which they are drawn.
type lanes struct{ keys, clients, nodes []string }

// lanesOf returns the lanes of r. Names from the report come before those that only the history
// has. Keys with violations and many operations come first.
func lanesOf(r *Report) lanes {
	h := r.history()
	clients, nodes, keys := newNames(r.Clients), newNames(r.Nodes), newNames(nil)
	weight := make(map[string]int)
	for i := range h.Ops {
		clients.add(h.Ops[i].Client)
		keys.add(h.Ops[i].Key)
		weight[h.Ops[i].Key]++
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
	for _, v := range r.Verdict.Violations {
		weight[v.Key] += len(h.Ops)
	}
	slices.SortStableFunc(keys.list, func(a, b string) int { return weight[b] - weight[a] })
	return lanes{keys: keys.list, clients: clients.list, nodes: nodes.list}
}
