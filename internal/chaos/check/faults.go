package check

import (
	"cmp"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/lilith/distlock/chaos/history"
)

// Failover begins the description of a chaos.Failover, which shares its row with a restart on older data.
const Failover = "failover"

// IsRestart reports whether a fault has restarted a node. A restart guard covers that, but not a failover: to a new
// client, the promoted replica is old.
func IsRestart(in *history.Injection) bool {
	return in.Row.Restarts() && !strings.HasPrefix(in.Fault, Failover+" ")
}

// A faultIndex finds the faults that were in effect during an interval. A nil index has none.
type faultIndex struct {
	faults []*history.Injection // sorted by Start
	latest []int                // latest[i] is the index of the fault in faults[:i+1] with the latest End
}

// indexFaults returns an index of the faults of h for which choose returns true.
func indexFaults(h *history.History, choose func(*history.Injection) bool) *faultIndex {
	x := &faultIndex{}
	for i := range h.Injections {
		if in := &h.Injections[i]; choose(in) {
			x.faults = append(x.faults, in)
		}
	}
	x.sort()
	return x
}

// indexByClient returns an index for each client, of the faults of h for which choose returns true.
// The index under "" has the faults that name no client.
func indexByClient(h *history.History, choose func(*history.Injection) bool) map[string]*faultIndex {
	all := make(map[string]*faultIndex)
	for i := range h.Injections {
		in := &h.Injections[i]
		if !choose(in) {
			continue
		}
		if all[in.Client] == nil {
			all[in.Client] = &faultIndex{}
		}
		all[in.Client].faults = append(all[in.Client].faults, in)
	}
	for _, x := range all {
		x.sort()
	}
	return all
}

func (x *faultIndex) sort() {
	slices.SortStableFunc(x.faults, func(a, b *history.Injection) int { return cmp.Compare(a.Start, b.Start) })
	x.latest = make([]int, len(x.faults))
	for i := range x.faults {
		x.latest[i] = i
		if i > 0 && x.faults[x.latest[i-1]].End >= x.faults[i].End {
			x.latest[i] = x.latest[i-1]
		}
	}
}

// during returns a fault that was in effect at any time in [from, to], or nil.
func (x *faultIndex) during(from, to time.Duration) *history.Injection {
	if x == nil || to < from {
		return nil
	}
	// Of the faults that began by then, it suffices to check the one that ended last.
	begun := sort.Search(len(x.faults), func(i int) bool { return x.faults[i].Start > to })
	if begun == 0 {
		return nil
	}
	if in := x.faults[x.latest[begun-1]]; in.End >= from {
		return in
	}
	return nil
}

// allDuring returns the faults that were in effect at any time in [from, to], the latest first.
func (x *faultIndex) allDuring(from, to time.Duration) (all []*history.Injection) {
	begun := sort.Search(len(x.faults), func(i int) bool { return x.faults[i].Start > to })
	for i := begun - 1; i >= 0 && x.faults[x.latest[i]].End >= from; i-- {
		if x.faults[i].End >= from {
			all = append(all, x.faults[i])
		}
	}
	return all
}
