package report

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/advice/deployment"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/chaos/phrase"
)

// A headline is the summary of a printed report. Its title is the Conclusion, which judges the library alone, as the exit
// code of the command does. The rest speaks of the deployments and the settings. Its texts are printable.
type headline struct {
	Title     string
	Class     string   // CSS class; only "safe" is green
	Sentences []string // each with its full stop
	Survived  string   // a list of faults, or ""
	Answers   []answer
	Heading   string   // of the answers; "" if they have no risks
	Notes     []string // sentences that hold for several answers
}

// Text returns the sentences as one text.
func (h headline) Text() string { return strings.Join(h.Sentences, " ") }

func (r *Report) headline() headline {
	conclusion := r.Conclusion()
	h := headline{Class: string(conclusion), Answers: r.answers()}
	var unsafeIn []string
	for _, a := range h.Answers {
		unsafeIn = append(unsafeIn, a.unsafeIn...)
	}
	switch {
	case slices.ContainsFunc(unsafeIn, isEventOfRedis):
		h.Heading = "Known limitations: these faults can cause two holders, or repeat a job of Once."
	case slices.ContainsFunc(h.Answers, func(a answer) bool { return len(a.Risks) > 0 }):
		h.Heading = "Known limitations, and what to do about them:"
	}
	h.Notes = r.notes(h.Answers)
	switch conclusion {
	case Violated:
		h.Title = "Violated"
		h.Sentences = []string{phrase.Plural(len(r.Verdict.Violations), "violation") + " of the library's guarantees."}
		h.Sentences = append(h.Sentences, fmt.Sprintf("The first breaks %q.", phrase.Printable(guarantee(r.Verdict.Violations[0]))))
	case Inconclusive:
		h.Title, h.Sentences, h.Survived = "Inconclusive", []string{r.mainDoubt()}, r.survived()
	case Safe:
		h.Title, h.Survived = "Passed", r.survived()
		h.Sentences = []string{"No bug was found in " + r.extent() + ", with " + r.settings() + "."}
		if r.Layer != "servers" {
			break
		}
		h.Sentences = append(h.Sentences, "No restart or failover was tried.")
		if len(unsafeIn) > 0 {
			h.Class, h.Sentences[1] = "needs-setting", "But your servers need a setting, or they can lose a lock."
		}
	}
	return h
}

// extent says what the run has tried.
func (r *Report) extent() string {
	played := len(slices.DeleteFunc(slices.Clone(r.Scenarios), func(s Scenario) bool { return s.Outcome == NotRun }))
	faults := r.count("faults")
	for i := range r.Others {
		faults += r.Others[i].count("faults")
	}
	switch {
	case r.OnlyScenarios:
		return phrase.Plural(played, "scenario") + " without random faults"
	case played == 0:
		return phrase.Plural(faults, "random fault")
	}
	return phrase.Plural(played, "scenario") + " and " + phrase.Plural(faults, "random fault")
}

// notes explains the fixes that several answers have in common.
func (r *Report) notes(answers []answer) (all []string) {
	hasFix := func(prefix string) bool {
		return slices.ContainsFunc(answers, func(a answer) bool {
			return slices.ContainsFunc(a.Risks, func(x risk) bool { return strings.HasPrefix(x.Fix, prefix) })
		})
	}
	if hasFix(turnOnPersistence) {
		all = append(all, "For AOF, set appendonly to yes and appendfsync to always with CONFIG SET, and then in redis.conf. "+
			"Changing only the file loses the data at the next restart.")
	}
	if r.Layer == "servers" && (hasFix(turnOnPersistence) || hasFix("set ")) {
		all = append(all, "If "+deployment.Elsewhere(r.limitHarm())+".")
	}
	if r.Layer == "servers" && answers != nil && r.Replicas+r.MinReplicas == 0 {
		all = append(all, "No replica was seen, so this verdict does not hold for a service that hides one.")
	}
	return all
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
	var all []fact
	if r.Conclusion() != Safe { // otherwise the headline has them
		all = append(all, fact{"settings", r.settings()})
	}
	if len(r.Nodes)+r.Seeds > 0 { // otherwise the run did not start
		all = append(all, fact{phrase.Printable(r.Layer), r.stage()})
	}
	if r.Stopped != "" {
		all = append(all, fact{"ended early", phrase.Printable(r.Stopped)})
	}
	if r.Layer == "servers" && len(r.rows()) > 0 {
		gap := "real restarts and failovers, which may lose locks. Crashes, hangs and clock jumps were emulated"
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
	if r.Guard > 0 {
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
	if r.Layer == "simulation" {
		return strings.Join(all, ", ")
	}
	return "the default Config except for " + strings.Join(all, ", ")
}
