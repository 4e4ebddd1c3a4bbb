package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/internal/phrase"
)

// A headline is the top of a printed report. The Conclusion judges the library alone; the headline also
// speaks for the settings.
type headline struct {
	Title     string
	Class     string   // CSS class; only "safe" is green
	Sentences []string // printable, each with its full stop
}

// Text returns the sentences as one text.
func (h headline) Text() string { return strings.Join(h.Sentences, " ") }

func (r *Report) headline() headline {
	conclusion, rows := r.Conclusion(), r.rows()
	h := headline{Title: "Safe", Class: string(conclusion)}
	var say []string
	setting := slices.IndexFunc(rows, func(s row) bool { return s.Outcome == NeedsSetting })
	switch {
	case conclusion == Violated:
		h.Title, say = "Violated", []string{phrase.Plural(len(r.Verdict.Violations), "violation") + " of the library's promises"}
	case conclusion == Inconclusive:
		h.Title, say = "Inconclusive", r.whyInconclusive()
	case setting >= 0:
		h.Title, h.Class = "Unsafe with these settings", "needs-setting"
	case r.restartIsOpen():
		h.Title, h.Class, say = "Safe only if no node loses its data", "inconclusive", []string{"No violation found"}
	default:
		say = []string{"No violation found"}
	}
	if setting >= 0 {
		say = append(say, "The library works as documented, but a fault did harm that a setting prevents",
			"To do: "+cmp.Or(rows[setting].Remedy, "see "+rows[setting].Name))
		if conclusion == Violated {
			say[1] = "A fault also did harm that a setting prevents"
		}
	} else if advice := r.guardAdvice(); advice != "" && conclusion != Violated && len(rows) > 0 {
		say = append(say, advice)
	}
	if slices.ContainsFunc(rows, func(s row) bool { return s.Outcome == NeedsFencing }) {
		say = append(say, "Some faults defeat any lease: your data needs fencing tokens")
	}
	played := len(slices.DeleteFunc(slices.Clone(r.Scenarios), func(s Scenario) bool { return s.Outcome == NotRun }))
	switch {
	case r.OnlyScenarios && played > 0:
		say = append(say, "Only "+phrase.Plural(played, "scenario")+" ran, and no random faults")
	case !r.OnlyScenarios && played < len(r.Scenarios):
		say = append(say, fmt.Sprintf("%d of %d scenarios ran", played, len(r.Scenarios)))
	}
	for _, sentence := range say {
		h.Sentences = append(h.Sentences, phrase.Printable(sentence)+".")
	}
	return h
}

// guardAdvice says how the result depends on RestartGuard, or returns "" if it does not.
func (r *Report) guardAdvice() string {
	switch {
	case r.Seeds > 0:
		return "Set RestartGuard, which is off by default: without it, a node that restarts empty can give a lock two holders"
	case r.Guard > 0:
		return "This result depends on RestartGuard, which is off by default: set it, as this run did"
	case r.restartIsOpen():
		return "A restart without data can give two holders, and is untested and unguarded: set RestartGuard to your longest TTL"
	default:
		return ""
	}
}

// restartIsOpen reports whether neither RestartGuard nor a scenario covers a restart without data.
func (r *Report) restartIsOpen() bool {
	return r.Seeds == 0 && r.Guard == 0 && !slices.ContainsFunc(r.Scenarios, func(s Scenario) bool {
		return s.Name == "restart-without-data" && s.Outcome != NotRun
	})
}

// overlappedAfterRestart reports whether the random faults gave a lock two holders that RestartGuard would
// have prevented. No lease of a run lasts two TTLs without an extension, so older restarts do not count.
func (r *Report) overlappedAfterRestart() bool {
	return r.Guard == 0 && slices.ContainsFunc(r.Verdict.Demonstrations, func(d history.Demonstration) bool {
		return d.Assumption == history.KeptMemory && slices.ContainsFunc(r.records().Injections, func(in history.Injection) bool {
			lostData := in.Row.Restarts() && in.Breaks == history.KeptMemory && in.Err == ""
			return lostData && in.Start <= d.At && d.At <= in.End+2*r.TTL
		})
	})
}

// conditions returns what a reader has to know beside the headline.
func (r *Report) conditions() []fact {
	all := []fact{{"settings", r.settings()}}
	if len(r.Nodes)+r.Seeds > 0 { // otherwise the run did not start
		all = append(all, fact{phrase.Printable(r.Layer), r.stage()})
	}
	if r.Stopped != "" {
		all = append(all, fact{"ended early", phrase.Printable(r.Stopped)})
	}
	if r.Layer == "servers" && len(r.rows()) > 0 {
		const gap = "real restarts and failovers, which may lose locks. Crashes, hangs and clock jumps were imitated"
		all = append(all, fact{"not tested", gap})
	}
	return all
}

// stage describes the nodes and the clients.
func (r *Report) stage() string {
	if r.Seeds > 0 {
		return r.seeds() + ", " + r.duration()
	}
	text := phrase.Plural(len(r.Nodes), "node")
	if r.Layer == "servers" {
		text += " (" + phrase.Printable(strings.Join(r.Nodes, ", ")) + ")"
	}
	if r.OnlyScenarios {
		return text
	}
	return text + ", " + r.clients() + ", " + r.duration()
}

// settings describes the Config of the run's clients.
func (r *Report) settings() string {
	if r.Seeds > 0 {
		return "drawn from each seed, with and without RestartGuard"
	}
	all := []string{fmt.Sprintf("TTL %v", r.TTL)}
	if r.NodeTimeout > 0 {
		all = append(all, fmt.Sprintf("NodeTimeout %v", r.NodeTimeout))
	}
	if r.Guard > 0 {
		all = append(all, fmt.Sprintf("RestartGuard %v (off by default in the library)", r.Guard))
	} else {
		all = append(all, "RestartGuard off (the library's default)")
	}
	if r.MinReplicas > 0 {
		all = append(all, fmt.Sprintf("MinReplicas %d", r.MinReplicas))
	}
	if r.KeyPrefix != "" {
		all = append(all, fmt.Sprintf("KeyPrefix %q", r.KeyPrefix))
	}
	return strings.Join(all, ", ")
}
