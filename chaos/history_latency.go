package chaos

import (
	"cmp"
	"slices"
	"time"
)

// Latency has the durations of the operations of one kind, either with or without a fault.
type Latency struct {
	Kind   OpKind        `json:"kind"`
	Faulty bool          `json:"faulty"` // during a fault
	Count  int           `json:"count"`
	P50    time.Duration `json:"p50"`
	P90    time.Duration `json:"p90"`
	P99    time.Duration `json:"p99"`
	Max    time.Duration `json:"max"`
}

// Latencies returns the durations of operations by kind, separately for operations during a fault
// of a node, the network or the client. It omits signals, and operations whose client was killed.
// Percentiles use the nearest-rank method.
func Latencies(h *History) []Latency {
	onNodes := indexFaults(h, func(in *Injection) bool { return in.Err == "" && in.Client == "" })
	onClient := indexByClient(h, func(in *Injection) bool { return in.Err == "" && in.Client != "" })
	type class struct {
		kind   OpKind
		faulty bool
	}
	took := make(map[class][]time.Duration)
	for i := range h.Ops {
		o := &h.Ops[i]
		if o.Outcome == Unknown || o.Kind == OpSignal {
			continue
		}
		k := class{o.Kind, onNodes.During(o.Start, o.End) != nil || onClient[o.Client].During(o.Start, o.End) != nil}
		took[k] = append(took[k], o.End-o.Start)
	}
	all := make([]Latency, 0, len(took))
	for k, d := range took {
		slices.Sort(d)
		rank := func(percent int) time.Duration { return d[(len(d)*percent+99)/100-1] }
		all = append(all, Latency{
			Kind: k.kind, Faulty: k.faulty, Count: len(d),
			P50: rank(50), P90: rank(90), P99: rank(99), Max: d[len(d)-1],
		})
	}
	slices.SortFunc(all, func(a, b Latency) int {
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
