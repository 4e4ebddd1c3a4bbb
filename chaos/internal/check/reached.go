package check

import "github.com/lilith/distlock/chaos/history"

// Reached returns the matrix of h.
func Reached(h *history.History) *history.Matrix {
	var m history.Matrix
	for i := range h.Injections {
		in := &h.Injections[i]
		if in.Err != "" || int(in.Row) >= len(m) {
			continue
		}
		for j := range h.Ops {
			meets(&h.Ops[j], in, m[in.Row][:])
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
