package report

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// An excerpt selects the drawn part of a history. Short histories are drawn in full. Of long ones
// it selects the surroundings of violations, then those of demonstrations, and an even sample of
// the rest.
type excerpt struct {
	ops, faults        []bool
	keptOps, keptFault int
	around             []timeRange // drawn in full; sorted by time
}

// A timeRange is an interval of the history.
type timeRange struct{ from, to time.Duration }

// newExcerpt selects the drawn part of r's history.
func newExcerpt(r *Report) *excerpt {
	h := r.records()
	x := &excerpt{ops: make([]bool, len(h.Ops)), faults: make([]bool, len(h.Injections))}
	x.chooseAround(r)
	x.keptOps = sample(x.ops, timelineOps, func(i int) (start, end time.Duration) {
		return h.Ops[i].Start, h.Ops[i].End
	}, x.around)
	x.keptFault = sample(x.faults, timelineFaults, func(i int) (start, end time.Duration) {
		return h.Injections[i].Start, h.Injections[i].End
	}, x.around)
	return x
}

// chooseAround sets the ranges that are drawn in full. It leaves a quarter of the operations for
// the sample.
func (x *excerpt) chooseAround(r *Report) {
	h := r.records()
	starts := make([]time.Duration, len(h.Ops))
	for i := range h.Ops {
		starts[i] = h.Ops[i].Start
	}
	slices.Sort(starts)
	within := func(span timeRange) int {
		first, _ := slices.BinarySearch(starts, span.from)
		last, _ := slices.BinarySearch(starts, span.to)
		return last - first
	}
	budget := timelineOps * 3 / 4
	margin := max(4*r.TTL, time.Second)
	for i, at := range findingTimes(r) {
		// The first finding is always drawn, if necessary with a smaller margin.
		for i == 0 && margin > time.Millisecond && within(timeRange{at - margin, at + margin}) > budget {
			margin /= 2
		}
		span := timeRange{at - margin, at + margin}
		if budget -= within(span); budget < 0 {
			break
		}
		x.around = append(x.around, span)
	}
	slices.SortFunc(x.around, func(a, b timeRange) int { return cmp.Compare(a.from, b.from) })
	x.around = slices.CompactFunc(x.around, func(a, b timeRange) bool { return a == b })
}

// findingTimes returns the times of the marked violations, then those of the marked demonstrations.
func findingTimes(r *Report) []time.Duration {
	var at []time.Duration
	for _, f := range firstN(r.randomViolations(), timelineMarks) {
		at = append(at, f.At)
	}
	for _, f := range firstN(r.Verdict.Demonstrations, timelineMarks) {
		at = append(at, f.At)
	}
	return at
}

// sample sets keep for the selected items and returns their number. Up to limit items it selects
// all. Otherwise it selects those that overlap a range, and fills the rest with an even sample of
// the others.
func sample(keep []bool, limit int, when func(i int) (start, end time.Duration), around []timeRange) int {
	kept := 0
	for i := range keep {
		start, end := when(i)
		if len(keep) <= limit || kept < limit && overlapsAny(around, start, end) {
			keep[i] = true
			kept++
		}
	}
	rest, room := len(keep)-kept, limit-kept
	if rest == 0 || room <= 0 {
		return kept
	}
	seen := 0
	for i := range keep {
		if keep[i] {
			continue
		}
		if seen*room/rest != (seen+1)*room/rest { // true for room of the rest items, evenly distributed
			keep[i] = true
			kept++
		}
		seen++
	}
	return kept
}

// overlapsAny reports whether [start, end] overlaps one of the ranges. They must have the same length
// and be sorted by time.
func overlapsAny(around []timeRange, start, end time.Duration) bool {
	i, _ := slices.BinarySearchFunc(around, start, func(s timeRange, at time.Duration) int { return cmp.Compare(s.to, at) })
	return i < len(around) && around[i].from <= end
}

// keepsLease reports whether a lease is drawn: if its acquisition is, or if it overlaps a range.
func (x *excerpt) keepsLease(l *drawnLease) bool {
	return x.ops[l.op] || overlapsAny(x.around, l.from, l.to)
}

// omitted describes what is not drawn.
func (x *excerpt) omitted() []string {
	var list []string
	if n := len(x.ops); x.keptOps < n {
		list = append(list, fmt.Sprintf("%d of %d operations", n-x.keptOps, n))
	}
	if n := len(x.faults); x.keptFault < n {
		list = append(list, fmt.Sprintf("%d of %d faults", n-x.keptFault, n))
	}
	return list
}
