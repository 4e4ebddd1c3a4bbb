package report

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/internal/phrase"
)

// A headline is the verdict of a printed report. The Conclusion judges the library alone; the headline also
// speaks for the deployments and the settings.
type headline struct {
	Title     string
	Class     string   // CSS class; only "safe" is green
	Sentences []string // printable, each with its full stop
	Answers   []answer
}

// Text returns the sentences as one text.
func (h headline) Text() string { return strings.Join(h.Sentences, " ") }

func (r *Report) headline() headline {
	conclusion := r.Conclusion()
	h := headline{Title: "Safe", Class: string(conclusion), Answers: r.answers()}
	var tested []string
	for _, a := range h.Answers {
		if a.Deployment != anyDeployment {
			tested = append(tested, a.Deployment)
		}
	}
	say := []string{"No violation found on " + strings.Join(tested, ", ") + ", with " + r.settings()}
	switch {
	case conclusion == Violated:
		h.Title, say = "Violated", []string{phrase.Plural(len(r.Verdict.Violations), "violation") + " of the library's promises"}
	case conclusion == Inconclusive:
		h.Title, say = "Inconclusive", r.whyInconclusive()
	case slices.ContainsFunc(r.rows(), func(s row) bool { return s.Outcome == NeedsSetting }):
		h.Title, h.Class = "Unsafe with these settings", "needs-setting"
		say = []string{"The library kept its promises, but a fault did harm that a setting prevents"}
	case r.failoverIsOpen():
		h.Title, h.Class = "Unsafe in a failover", "needs-setting"
		say = slices.Insert(say, 0, "Redis does not wait for its replicas, so a promoted one may lack a lock")
		say[1] = strings.Replace(say[1], "No violation found", "Without a failover, no violation was found", 1)
	case r.restartIsOpen() || slices.ContainsFunc(r.Others, func(o Report) bool { return o.restartIsOpen() }):
		h.Title, h.Class = "Safe only if no node loses its data", "inconclusive"
	}
	if r.Layer == "servers" && conclusion == Safe {
		say = append(say, fmt.Sprintf("No failover was tried, and MinReplicas is %d", r.MinReplicas))
	}
	played := len(slices.DeleteFunc(slices.Clone(r.Scenarios), func(s Scenario) bool { return s.Outcome == NotRun }))
	if r.OnlyScenarios && played > 0 {
		say = append(say, "Only "+phrase.Plural(played, "scenario")+" ran, and no random faults")
	}
	for _, sentence := range say {
		h.Sentences = append(h.Sentences, phrase.Printable(sentence)+".")
	}
	return h
}

// failoverIsOpen reports whether existing servers can fail over to a replica that lacks a lock.
func (r *Report) failoverIsOpen() bool {
	return r.MinReplicas < r.Replicas || r.Topology == Sentinel && r.MinReplicas == 0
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
	settings := r.settings()
	if r.Seeds == 0 && r.Layer != "simulation" {
		settings += "; all others are the library's defaults"
	}
	all := []fact{{"settings", settings}}
	if len(r.Nodes)+r.Seeds > 0 { // otherwise the run did not start
		all = append(all, fact{phrase.Printable(r.Layer), r.stage()})
	}
	if r.Stopped != "" {
		all = append(all, fact{"ended early", phrase.Printable(r.Stopped)})
	}
	if r.Layer == "servers" && len(r.rows()) > 0 {
		gap := "real restarts and failovers, which may lose locks. Crashes, hangs and clock jumps were imitated"
		switch r.Topology {
		case Sentinel:
			gap += ". Only the connections to the master had faults, not those to the Sentinels"
		case Cluster:
			gap += ". Only the connections to one master had faults, and no slot moved"
		}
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
	if r.OnlyScenarios && r.Layer != "servers" && len(r.Scenarios) == 1 && r.Scenarios[0].Name == failover {
		return "a master with replicas"
	}
	if r.OnlyScenarios {
		return text
	}
	text += ", " + r.clients() + ", " + r.duration()
	for _, other := range r.Others {
		text += "; also " + phrase.Plural(len(other.Nodes), "node")
		if other.ClocksDiffer {
			text += ", with clients whose clocks differ"
		}
	}
	return text
}

// settings describes the Config of the run's clients.
func (r *Report) settings() string {
	if r.Seeds > 0 {
		return "settings that each seed draws"
	}
	all := []string{fmt.Sprintf("TTL %v", r.TTL)}
	if r.NodeTimeout > 0 && r.Layer == "simulation" {
		all = append(all, fmt.Sprintf("NodeTimeout %v", r.NodeTimeout))
	}
	for _, setting := range r.Departures {
		all = append(all, phrase.Printable(setting))
	}
	switch {
	case r.Guard == 0:
		all = append(all, "RestartGuard off")
	case len(r.Others) > 0 && r.Others[0].Guard == 0:
		all = append(all, fmt.Sprintf("RestartGuard %v on %s only", r.Guard, phrase.Plural(len(r.Nodes), "node")))
	default:
		all = append(all, fmt.Sprintf("RestartGuard %v", r.Guard))
	}
	if r.MinReplicas > 0 {
		all = append(all, fmt.Sprintf("MinReplicas %d", r.MinReplicas))
	}
	if r.KeyPrefix != "" {
		all = append(all, fmt.Sprintf("KeyPrefix %q", r.KeyPrefix))
	}
	return strings.Join(all, ", ")
}
