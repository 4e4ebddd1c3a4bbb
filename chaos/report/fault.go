package report

import (
	"slices"
	"strings"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/phrase"
)

// imitation returns what the run did in place of a fault, or "" if the fault was real.
func (r *Report) imitation(kind history.Row) string {
	if traits := kind.Traits(); slices.Contains(strings.Fields(traits.ImitatedOn), r.Layer) {
		return traits.Imitation
	}
	return ""
}

// faultName returns the name of a kind of fault.
func (r *Report) faultName(kind history.Row) string {
	if r.imitation(kind) != "" {
		return kind.String() + " (emulated)"
	}
	return kind.String()
}

// faultMeaning says what the run did for a kind of fault.
func (r *Report) faultMeaning(kind history.Row) string {
	switch {
	case kind >= numRows: // a program's own
		return ""
	case r.imitation(kind) != "":
		return r.imitation(kind)
	case r.Layer == "servers" && kind.Restarts():
		return "not done: a run never restarts your servers"
	case r.Layer == "simulation":
		return "simulated: " + kind.Traits().Meaning
	case r.Layer == "embedded" && kind.Restarts():
		return strings.Replace(kind.Traits().Meaning, "killed", "stopped", 1) // an embedded node is no process
	default:
		return kind.Traits().Meaning
	}
}

// cause describes why two holders or a late write were no violation.
func (r *Report) cause(a history.Assumption) string {
	switch {
	case a == history.SoundClocks && r.imitation(history.ClockForward) != "":
		return "keys were made to expire early"
	case a == history.KeptMemory && r.Layer == "servers":
		return "the run deleted keys"
	default:
		return phrase.Cause(a)
	}
}

// retelling returns a function that prepares a text about the random faults for the reader: it names the
// nodes, and marks the faults that were imitated.
func (r *Report) retelling() func(text string) string {
	var pairs []string
	for _, in := range r.records().Injections {
		evicts := in.Row == history.KeysLost && strings.HasPrefix(in.Fault, "eviction") // by DEL, on every layer
		if in.Fault != "" && (evicts || r.imitation(in.Row) != "") {
			pairs = append(pairs, in.Fault, "emulated "+in.Fault)
		}
	}
	mark := strings.NewReplacer(pairs...)
	return func(text string) string { return r.withNodeNames(mark.Replace(text)) }
}
