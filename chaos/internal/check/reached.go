package check

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"github.com/lilith/distlock/chaos/history"
)

// Reached returns the matrix of h. For each fault it looks only at the operations near it.
func Reached(h *history.History) *history.Matrix {
	ops := make([]*history.Op, len(h.Ops))
	for i := range ops {
		ops[i] = &h.Ops[i]
	}
	slices.SortFunc(ops, func(a, b *history.Op) int { return cmp.Compare(a.End, b.End) })
	earliest := make([]time.Duration, len(ops)+1) // earliest start of ops[i:]
	earliest[len(ops)] = Forever
	for i, o := range slices.Backward(ops) {
		earliest[i] = min(earliest[i+1], o.Start)
	}
	var m history.Matrix
	for i := range h.Injections {
		in := &h.Injections[i]
		if in.Err != "" || int(in.Row) >= len(m) {
			continue
		}
		first := sort.Search(len(ops), func(j int) bool { return ops[j].End >= in.Start })
		for j := first; j < len(ops) && earliest[j] <= in.End; j++ {
			meets(ops[j], in, m[in.Row][:])
		}
	}
	return &m
}

// meets adds the operation to each column of row in which it overlapped the injection.
func meets(o *history.Op, in *history.Injection, row []int) {
	if in.Client != "" && in.Client != o.Client || o.End < in.Start || o.Start > in.End {
		return
	}
	switch o.Kind {
	case history.OpAcquire:
		row[history.AcquireColumn]++
		if o.Attempts > 1 {
			row[history.WaitColumn]++
		}
	case history.OpExtend:
		row[history.ExtendColumn]++
	case history.OpRelease:
		row[history.ReleaseColumn]++
	case history.OpRenew:
		row[history.RenewalColumn]++
	case history.OpOpen, history.OpWrite:
		row[history.FenceColumn]++
	case history.OpAdd, history.OpDetach, history.OpSignal, history.OpOnce, history.OpRun:
	}
}
