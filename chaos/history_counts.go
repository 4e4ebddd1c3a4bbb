package chaos

// Counts returns the number of events of each kind, under the names of the report: "ops",
// "acquired", "refused" and the other outcomes of acquisitions; "extended", "renewed", "released",
// "detached", "signals"; "lost" (leases); "opens", "writes", "stale opens refused", "stale writes
// refused", "adds", "lost updates"; "faults", "faults failed" (could not be injected), and "fault "
// with the name of each row. It omits zeros.
func Counts(h *History) map[string]int {
	counts := make(map[string]int)
	lost := make(map[string]bool)
	for i := range h.Ops {
		o := &h.Ops[i]
		counts["ops"]++
		if what := o.count(); what != "" {
			counts[what]++
		}
		if o.Outcome == Lost && !lost[o.Token] {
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

// countNames are the names under which successful operations are counted.
var countNames = map[OpKind]string{
	OpAcquire: "acquired", OpExtend: "extended", OpRenew: "renewed", OpRelease: "released",
	OpSignal: "signals", OpOpen: "opens", OpWrite: "writes", OpAdd: "adds", OpOnce: "jobs done", OpRun: "runs",
	OpDetach: "detached",
}

// count returns the name under which the operation is counted, or "".
func (o *Op) count() string {
	switch {
	case o.Outcome == Done, o.Kind == OpSignal: // a signal's outcome is the reason for the end of the lease
		return countNames[o.Kind]
	case o.Kind == OpAcquire && o.Outcome == Held:
		return "refused"
	case o.Kind == OpAcquire:
		return string(o.Outcome) // "unavailable", "rejected", ...
	case o.Kind == OpWrite && o.Outcome == Stale:
		return "stale writes refused"
	case o.Kind == OpOpen && o.Outcome == Stale:
		return "stale opens refused"
	default:
		return ""
	}
}
