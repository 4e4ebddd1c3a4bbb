package report

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/chaos/phrase"
)

// A Conclusion is the judgement of a [Report] on the library.
type Conclusion string

// Conclusions.
const (
	Safe         Conclusion = "safe"         // the invariants held, with the run's settings and faults
	Violated     Conclusion = "violated"     // an invariant did not hold
	Inconclusive Conclusion = "inconclusive" // none was violated, but that shows too little
)

// Conclusion judges the library. A run without violations is [Inconclusive] if any of these is true
// of it, or of one of its Others:
//
//   - It has ended early.
//   - It had no fault, or fewer than ten leases during the faults.
//   - A scenario has missed its timing.
//   - A setting of the servers is unsafe.
//   - Doubts has a warning, as it does if there were too few leases for the run's duration.
//
// With OnlyScenarios, leases and faults are not counted. Instead, each scenario must have run.
//
// [Safe] is printed as "Passed", and does not mean that leases never overlapped. Verdict and
// Scenarios have the harm that only a setting or fencing prevents, and the lines below the headline
// name it.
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
	Server   string `json:"server,omitempty"` // where the node is, if Node is no address
	ID       string `json:"id"`
}

// Unsafe reports whether the severity is [distlock.Unsafe].
func (f Finding) Unsafe() bool { return f.Severity == distlock.Unsafe.String() }

// neededLeases returns the minimum number of leases of a run that is Safe.
func (r *Report) neededLeases() int { return max(r.NeededLeases, 10) }

// whyInconclusive returns the reasons why a lack of violations shows too little, as sentences. A cause comes before
// its effects. Another deployment adds only its first reason.
func (r *Report) whyInconclusive() []string {
	all := r.ownDoubts()
	for i := range r.Others {
		if doubts := r.Others[i].ownDoubts(); len(doubts) > 0 && !slices.Contains(all, doubts[0]) {
			all = append(all, doubts[0]+" (on "+r.Others[i].Deployment()+")")
		}
	}
	return all
}

// ownDoubts is whyInconclusive without Others.
func (r *Report) ownDoubts() []string {
	if r.count("acquired") == 0 && !r.OnlyScenarios {
		switch {
		case len(r.Scenarios) == 0:
			return []string{"No lease was acquired"}
		case r.Stopped != "":
			return []string{"The run ended early, before its random faults"}
		default:
			return []string{"No lease was acquired under random faults"}
		}
	}
	var all []string
	if slices.ContainsFunc(r.Findings, Finding.Unsafe) {
		all = append(all, "A setting of the servers is unsafe")
	}
	if r.Stopped != "" && r.Seeds == 0 { // a sum over seeds has whole runs only
		all = append(all, "The run ended early")
	}
	all = slices.Concat(all, r.Doubts, r.missedScenarios())
	switch {
	case r.OnlyScenarios:
	case r.count("faults") == 0:
		all = append(all, "No fault was injected")
	case r.leases() < r.neededLeases() && len(r.Doubts) == 0:
		all = append(all, "The run had only "+phrase.Plural(r.leases(), "lease")+" during its faults")
	}
	return all
}

// missedScenarios returns sentences about the scenarios that derailed, or that were asked for and not run.
func (r *Report) missedScenarios() []string {
	if r.OnlyScenarios && len(r.Scenarios) == 0 {
		return []string{"No scenario was run"}
	}
	var names []string
	derailed := true // all of them
	for _, s := range r.Scenarios {
		if s.Derailed || r.OnlyScenarios && s.Outcome == NotRun {
			names, derailed = append(names, s.Name), derailed && s.Derailed
		}
	}
	if len(names) == 0 {
		return nil
	}
	subject, verb, whose := "The scenario "+names[0], " was not run", "its"
	if len(names) > 1 {
		subject, verb, whose = subject+" and "+strconv.Itoa(len(names)-1)+" more", " were not run", "their"
	}
	if derailed {
		verb = " missed " + whose + " timing, as happens on a busy machine"
	}
	return []string{subject + verb}
}

// groupedFindings returns the findings, with one entry for those that differ only in their node. Its Node lists
// their servers.
func (r *Report) groupedFindings() []Finding {
	var groups []Finding
	for _, f := range r.Findings {
		f.Node = cmp.Or(f.Server, f.Node)
		i := slices.IndexFunc(groups, func(g Finding) bool {
			return g == Finding{f.Severity, g.Node, f.Problem, f.Remedy, g.Server, f.ID}
		})
		if i < 0 {
			groups = append(groups, f)
		} else {
			groups[i].Node += ", " + f.Node
		}
	}
	return groups
}
