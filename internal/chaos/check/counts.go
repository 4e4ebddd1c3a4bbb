package check

import "github.com/lilith/distlock/chaos/history"

// Counts returns the number of events of each kind. chaos.Counts lists their names.
func Counts(h *history.History) map[string]int {
	counts := make(map[string]int)
	lost := make(map[string]bool)
	for i := range h.Ops {
		o := &h.Ops[i]
		counts["ops"]++
		if what := countName(o); what != "" {
			counts[what]++
		}
		if o.Kind == history.OpAcquire && o.Outcome == history.Done {
			countLease(counts, o)
		}
		if o.Outcome == history.Lost && !lost[o.Token] {
			lost[o.Token] = true
			counts["lost"]++
		}
	}
	for i := range h.Injections {
		in := &h.Injections[i]
		if in.Err != "" {
			counts["faults failed"]++
			continue
		}
		counts["faults"]++
		counts["fault "+in.Row.String()]++
	}
	if n := len(h.Erased); n > 0 {
		counts["lost updates"] = n
	}
	return counts
}

// countLease counts the successful acquisition o under each kind of lease that it belongs to.
func countLease(counts map[string]int, o *history.Op) {
	countIf := func(is bool, name string) {
		if is {
			counts[name]++
		}
	}
	countIf(o.Shared, "shared leases")
	countIf(o.Permits > 1 || o.Permit > 0, "permits")
	countIf(o.Grouped, "group leases")
	countIf(o.Resumed, "resumed")
	countIf(o.Grace > 0, "leases with grace")
}

// countNames are the names under which successful operations are counted.
var countNames = map[history.OpKind]string{
	history.OpAcquire: "acquired", history.OpExtend: "extended", history.OpRenew: "renewed", history.OpRelease: "released",
	history.OpSignal: "signals", history.OpOpen: "opens", history.OpWrite: "writes", history.OpAdd: "adds",
	history.OpOnce: "jobs done", history.OpRun: "runs", history.OpDetach: "detached",
}

// countName returns the name under which the operation is counted, or "".
func countName(o *history.Op) string {
	switch {
	case o.Outcome == history.Done, o.Kind == history.OpSignal: // a signal's outcome is the reason for the end of the lease
		return countNames[o.Kind]
	case o.Kind == history.OpAcquire && o.Outcome == history.Held:
		return "refused"
	case o.Kind == history.OpAcquire && o.Outcome != history.Lost: // "lost" counts leases
		return string(o.Outcome) // "unavailable", "rejected", ...
	case o.Kind == history.OpWrite && o.Outcome == history.Stale:
		return "stale writes refused"
	case o.Kind == history.OpOpen && o.Outcome == history.Stale:
		return "stale opens refused"
	default:
		return ""
	}
}

// FaultLeases is the name of the result of [LeasesDuringFaults] in the counts of a report.
const FaultLeases = "leases during faults"

// LeasesDuringFaults returns the number of leases that were granted between the start of the first fault and the
// end of the last. A lease that has moved to another handle counts once.
func LeasesDuringFaults(h *history.History) int {
	from, to := Forever, -Forever
	for i := range h.Injections {
		if in := &h.Injections[i]; in.Err == "" {
			from, to = min(from, in.Start), max(to, in.End)
		}
	}
	n := 0
	for i := range h.Ops {
		o := &h.Ops[i]
		if o.Kind == history.OpAcquire && o.Outcome == history.Done && !o.Resumed && from <= o.End && o.End <= to {
			n++
		}
	}
	return n
}
