package report

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/internal/phrase"
)

// A Conclusion is the headline of a [Report].
type Conclusion string

// Conclusions.
const (
	Safe         Conclusion = "safe"         // the invariants held, with the run's settings and faults
	Violated     Conclusion = "violated"     // an invariant did not hold
	Inconclusive Conclusion = "inconclusive" // none was violated, but that shows too little
)

// Conclusion returns the headline. A run without violations is [Inconclusive] if it ended early, if it
// had fewer than ten leases or no fault, if a setting of the servers is unsafe, or if it has Doubts.
//
// Safe does not mean that leases never overlapped: Verdict counts what only fencing stopped.
func (r *Report) Conclusion() Conclusion {
	switch {
	case !r.OK():
		return Violated
	case len(r.whyInconclusive()) > 0:
		return Inconclusive
	default:
		return Safe
	}
}

// A Finding is a [distlock.Finding] of Locker.Check, in the form of the report's JSON.
type Finding struct {
	Severity string `json:"severity"` // "unsafe", "risky" or "advice"
	Node     string `json:"node"`     // "" if it concerns all
	Problem  string `json:"problem"`
	Remedy   string `json:"remedy"`
}

// Unsafe reports whether the severity is [distlock.Unsafe].
func (f Finding) Unsafe() bool { return f.Severity == distlock.Unsafe.String() }

// conclusiveLeases is the minimum number of leases of a run that is Safe.
const conclusiveLeases = 10

// whyInconclusive returns the reasons why a lack of violations shows too little, as sentences.
func (r *Report) whyInconclusive() []string {
	leases := r.count("acquired")
	if leases == 0 {
		return []string{"No lease was acquired"}
	}
	var all []string
	if slices.ContainsFunc(r.Findings, Finding.Unsafe) {
		all = append(all, "A setting of the servers is unsafe")
	}
	if r.Stopped != "" && r.Seeds == 0 { // a sum over seeds has whole runs only
		all = append(all, "The run ended early")
	}
	if r.count("faults") == 0 {
		all = append(all, "No fault was injected")
	}
	if leases < conclusiveLeases {
		all = append(all, "The run had only "+phrase.Plural(leases, "lease"))
	}
	return append(all, r.Doubts...)
}

// headline returns the conclusion as a title, and the reason for it.
func (r *Report) headline() (title, reason string) {
	switch r.Conclusion() {
	case Violated:
		return "Violated", phrase.Plural(len(r.Verdict.Violations), "violation")
	case Inconclusive:
		return "Inconclusive", phrase.Printable(strings.Join(r.whyInconclusive(), ". "))
	default:
		return "Safe", "No violation found"
	}
}

// conditions returns what a reader has to know beside the headline.
func (r *Report) conditions() []fact {
	all := []fact{{"settings", r.settings()}}
	if r.count("acquired") == 0 {
		return all
	}
	v := &r.Verdict
	all = append(all, fact{"only fencing stopped", fmt.Sprintf(
		"%s of leases and %s, which the run provoked; a resource without fencing lost %s",
		phrase.Plural(v.Overlaps, "overlap"), phrase.Plural(v.StaleWrites, "stale write"), phrase.Plural(v.LostUpdates, "update"))})
	for _, f := range r.groupedFindings() {
		if f.Unsafe() || f.Severity == distlock.Risky.String() {
			all = append(all, fact{f.Severity, phrase.Printable(f.Problem)})
		}
	}
	if r.Layer == "servers" {
		all = append(all, fact{"not tested", "real restarts and failovers of these servers, which may lose locks"})
	}
	return all
}

// settings describes the Config of the run's clients.
func (r *Report) settings() string {
	if r.Seeds > 0 {
		return "drawn from each seed, with and without RestartGuard (off by default in the library)"
	}
	all := []string{fmt.Sprintf("TTL %v", r.TTL)}
	if r.NodeTimeout > 0 {
		all = append(all, fmt.Sprintf("NodeTimeout %v", r.NodeTimeout))
	}
	if r.Guard > 0 {
		all = append(all, fmt.Sprintf("RestartGuard %v (off by default in the library)", r.Guard))
	} else {
		all = append(all, "RestartGuard off (a restart that loses data can give two holders)")
	}
	if r.MinReplicas > 0 {
		all = append(all, fmt.Sprintf("MinReplicas %d", r.MinReplicas))
	}
	if r.KeyPrefix != "" {
		all = append(all, fmt.Sprintf("KeyPrefix %q", r.KeyPrefix))
	}
	return strings.Join(all, ", ")
}

// groupedFindings returns the findings, with one entry for those that differ only in their node.
func (r *Report) groupedFindings() []Finding {
	var groups []Finding
	for _, f := range r.Findings {
		i := slices.IndexFunc(groups, func(g Finding) bool { return g == Finding{f.Severity, g.Node, f.Problem, f.Remedy} })
		if i < 0 {
			groups = append(groups, f)
		} else {
			groups[i].Node += ", " + f.Node
		}
	}
	return groups
}
