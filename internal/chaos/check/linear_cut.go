package check

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"github.com/lilith/distlock/chaos/history"
)

// minPiece is the minimum number of operations in a piece, if there are that many.
const minPiece = 32

// An interval is an operation with the ranks of its call and its return in the order of time. At
// the same time, calls come before returns, so that the operations count as concurrent.
type interval struct {
	op        *history.Op
	call, ret int64
}

const never = int64(1) << 62

// intervals returns the operations of a key that matter for the order, sorted by return.
func (c *checker) intervals(k *lockHistory) []interval {
	type moment struct {
		at  time.Duration
		ret bool
		x   *interval
	}
	var all []*interval
	var moments []moment
	for _, o := range k.fenced {
		x := &interval{op: o, ret: never}
		all = append(all, x)
		moments = append(moments, moment{o.Start, false, x})
		if o.Outcome == history.Done || o.Outcome == history.Stale {
			moments = append(moments, moment{o.End, true, x})
		}
	}
	slices.SortStableFunc(moments, func(a, b moment) int {
		if a.at == b.at && a.ret != b.ret {
			if a.ret {
				return 1
			}
			return -1
		}
		return cmp.Compare(a.at, b.at)
	})
	for i, m := range moments {
		if rank := 2 * int64(i); m.ret {
			m.x.ret = rank
		} else {
			m.x.call = rank
		}
	}
	return endUnknown(all)
}

// endUnknown sets the return of operations with outcome Unknown. It returns all intervals sorted by
// return, without those that were refused before they began.
func endUnknown(all []*interval) []interval {
	var done []*interval
	for _, x := range all {
		if x.op.Outcome == history.Done {
			done = append(done, x)
		}
	}
	slices.SortFunc(done, func(a, b *interval) int { return cmp.Compare(a.ret, b.ret) })
	largest := make([]int64, len(done)) // largest token of done[:i+1]
	for i, x := range done {
		largest[i] = x.op.Fencing
		if i > 0 {
			largest[i] = max(largest[i], largest[i-1])
		}
	}
	sorted := make([]interval, 0, len(all))
	for _, x := range all {
		if x.ret == never {
			first := sort.Search(len(largest), func(i int) bool { return largest[i] > x.op.Fencing })
			if first < len(done) {
				x.ret = done[first].ret + 1
			}
		}
		if x.call < x.ret {
			sorted = append(sorted, *x)
		}
	}
	slices.SortStableFunc(sorted, func(a, b interval) int { return cmp.Compare(a.ret, b.ret) })
	return sorted
}

// cut divides intervals, sorted by return, into pieces with no operation in progress between them.
func cut(all []interval) [][]interval {
	earliest := make([]int64, len(all)+1) // earliest call of all[i:]
	earliest[len(all)] = never
	for i := len(all) - 1; i >= 0; i-- {
		earliest[i] = min(earliest[i+1], all[i].call)
	}
	var pieces [][]interval
	from := 0
	var top, before *interval // the last two accepted with the largest token
	for i := range all {
		x := &all[i]
		if x.op.Outcome == history.Done {
			switch {
			case top == nil || x.op.Fencing > top.op.Fencing:
				top, before = x, nil
			case x.op.Fencing == top.op.Fencing:
				top, before = x, top
			}
		}
		clear := before == nil || before.ret < top.call || before.op.Value == top.op.Value
		if i+1-from >= minPiece && x.ret < earliest[i+1] && clear {
			pieces = append(pieces, all[from:i+1])
			from = i + 1
		}
	}
	if from < len(all) {
		pieces = append(pieces, all[from:])
	}
	return pieces
}
