package check

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"github.com/lilith/distlock/chaos/history"
)

// A faultIndex finds the faults that were in effect during an interval. A nil index has none.
type faultIndex struct {
	Faults []*history.Injection // sorted by Start
	latest []int                // latest[i] is the index of the fault in Faults[:i+1] with the latest End
}

// indexFaults returns an index of the faults of h for which choose returns true.
func indexFaults(h *history.History, choose func(*history.Injection) bool) *faultIndex {
	x := &faultIndex{}
	for i := range h.Injections {
		if in := &h.Injections[i]; choose(in) {
			x.Faults = append(x.Faults, in)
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
		all[in.Client].Faults = append(all[in.Client].Faults, in)
	}
	for _, x := range all {
		x.sort()
	}
	return all
}

func (x *faultIndex) sort() {
	slices.SortStableFunc(x.Faults, func(a, b *history.Injection) int { return cmp.Compare(a.Start, b.Start) })
	x.latest = make([]int, len(x.Faults))
	for i := range x.Faults {
		x.latest[i] = i
		if i > 0 && x.Faults[x.latest[i-1]].End >= x.Faults[i].End {
			x.latest[i] = x.latest[i-1]
		}
	}
}

// During returns a fault that was in effect at any time in [from, to], or nil.
func (x *faultIndex) During(from, to time.Duration) *history.Injection {
	if x == nil || to < from {
		return nil
	}
	// Of the faults that began by then, it suffices to check the one that ended last.
	begun := sort.Search(len(x.Faults), func(i int) bool { return x.Faults[i].Start > to })
	if begun == 0 {
		return nil
	}
	if in := x.Faults[x.latest[begun-1]]; in.End >= from {
		return in
	}
	return nil
}
