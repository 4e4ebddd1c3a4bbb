package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/advice/deployment"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/chaos/phrase"
)

// A headline is the verdict of a printed report. The Conclusion judges the library alone; the headline also
// speaks for the deployments and the settings.
type headline struct {
	Title     string
	Class     string   // CSS class; only "safe" is green
	Sentences []string // printable, each with its full stop
	Answers   []answer
	Note      string // follows the answers, or ""
}

// Text returns the sentences as one text.
func (h headline) Text() string { return strings.Join(h.Sentences, " ") }

func (r *Report) headline() headline {
	conclusion := r.Conclusion()
	h := headline{Title: "Safe", Class: string(conclusion), Answers: withoutRepeats(r.answers())}
	var tested, unsafeIn []string
	var restart deployment.Loss
	for _, a := range h.Answers {
		if a.Deployment != anyDeployment {
			tested, unsafeIn, restart = append(tested, a.Deployment), append(unsafeIn, a.unsafeIn...), max(restart, a.restart)
		}
	}
	if conclusion != Violated && slices.ContainsFunc(unsafeIn, isEventOfRedis) {
		h.Note = "A restart or a failover does the same to any lock on Redis."
	}
	say := []string{"No violation found on " + strings.Join(tested, ", ") + ", with " + r.settings()}
	switch {
	case conclusion == Violated:
		h.Title, say = "Violated", []string{phrase.Plural(len(r.Verdict.Violations), "violation") + " of the library's invariants"}
	case conclusion == Inconclusive:
		h.Title, h.Sentences = "Inconclusive", []string{r.mainDoubt()}
		return h
	case slices.ContainsFunc(r.rows(), func(s row) bool { return s.Outcome == NeedsSetting }):
		h.Title, h.Class = "Unsafe with these settings", "needs-setting"
		say = []string{"No bug was found in the library, but a fault did harm that a setting prevents"}
	case len(unsafeIn) > 0:
		h.Title, h.Class = "Unsafe in "+cmp.Or(unsafeIn[0], string(deployment.Failover)), "needs-setting"
		say = []string{"No bug was found in the library, but Redis can lose locks with these settings"}
	case restart == deployment.Locks:
		h.Title, h.Class = "Safe only if no node loses its data", "inconclusive"
	case restart == deployment.Successes && r.RunsGuard:
		h.Title, h.Class = "Safe only with RestartGuard", "inconclusive"
		say = append(say, "Without the guard, a restart can give a lock two holders, and even with it repeat a job of Once")
	case restart == deployment.Successes:
		say = append(say, "A restart without data can still repeat a job of Once")
	case slices.ContainsFunc(h.Answers, func(a answer) bool { return a.failover == deployment.Successes }):
		say = append(say, "A failover can still repeat a job of Once")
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

// isEventOfRedis reports whether an entry of answer.unsafeIn is a restart or a failover.
func isEventOfRedis(event string) bool {
	return event == string(deployment.Restart) || event == string(deployment.Failover)
}

// mainDoubt returns the first reason for Inconclusive as a sentence that fits two lines of a terminal, with the title.
func (r *Report) mainDoubt() string {
	const title = "Inconclusive: "
	doubt := phrase.Printable(r.whyInconclusive()[0]) + "."
	for runes := 2 * textWidth; len(wording.Fill(title, "  ", doubt)) > 2 || utf8.RuneCountInString(doubt) > runes; runes-- {
		doubt = phrase.Truncate(doubt, runes)
	}
	return doubt
}

// allDoubts returns all reasons for Inconclusive, or none if the headline has them in full.
func (r *Report) allDoubts() []string {
	all := r.whyInconclusive()
	if !r.OK() || len(all) == 0 || len(all) == 1 && !strings.HasSuffix(r.mainDoubt(), "…") {
		return nil
	}
	for i := range all {
		all[i] = phrase.Printable(all[i])
	}
	return all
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
		return "random settings for each seed"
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
	if r.FailoverGuard > 0 {
		usedIn := "the scenario failover"
		if r.Layer == "servers" {
			usedIn = "the check"
		}
		all = append(all, fmt.Sprintf("FailoverGuard %v in %s only", r.FailoverGuard, usedIn))
	}
	if r.KeyPrefix != "" {
		all = append(all, fmt.Sprintf("KeyPrefix %q", r.KeyPrefix))
	}
	return strings.Join(all, ", ")
}
