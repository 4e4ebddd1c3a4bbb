package check

import (
	"cmp"
	"slices"
	"time"

	"github.com/lilith/distlock/chaos/history"
)

// Latencies returns the durations of operations by kind. chaos.Latencies has the contract.
func Latencies(h *history.History) []history.Latency {
	onNodes := indexFaults(h, func(in *history.Injection) bool { return in.Err == "" && in.Client == "" })
	onClient := indexByClient(h, func(in *history.Injection) bool { return in.Err == "" && in.Client != "" })
	type class struct {
		kind   history.OpKind
		faulty bool
	}
	took := make(map[class][]time.Duration)
	for i := range h.Ops {
		o := &h.Ops[i]
		if !isLatency(o) {
			continue
		}
		k := class{o.Kind, onNodes.during(o.Start, o.End) != nil || onClient[o.Client].during(o.Start, o.End) != nil}
		took[k] = append(took[k], o.End-o.Start)
	}
	all := make([]history.Latency, 0, len(took))
	for k, d := range took {
		slices.Sort(d)
		rank := func(percent int) time.Duration { return d[(len(d)*percent+99)/100-1] }
		all = append(all, history.Latency{
			Kind: k.kind, Faulty: k.faulty, Count: len(d),
			P50: rank(50), P90: rank(90), P99: rank(99), Max: d[len(d)-1],
		})
	}
	slices.SortFunc(all, func(a, b history.Latency) int {
		if a.Kind == b.Kind && a.Faulty != b.Faulty {
			if a.Faulty {
				return 1
			}
			return -1
		}
		return cmp.Compare(a.Kind, b.Kind)
	})
	return all
}

// isLatency reports whether the duration of o is that of requests, and not that of a wait or of work.
func isLatency(o *history.Op) bool {
	switch o.Kind {
	case history.OpSignal, history.OpDetach, history.OpOnce, history.OpRun:
		return false
	case history.OpAcquire:
		return o.Outcome != history.Unknown && o.Attempts <= 1 && !o.Waited && !o.Resumed
	default:
		return o.Outcome != history.Unknown
	}
}
