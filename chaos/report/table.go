package report

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/phrase"
)

// A row of the table at the top of a report is a scenario, or the sum of the random faults.
type row Scenario

// byUrgency has the outcomes in the order of the table.
var byUrgency = []Outcome{Broken, NeedsSetting, NeedsFencing, NotRun, Passed}

// Verdict returns the outcome in words.
func (s row) Verdict() string {
	switch {
	case s.Outcome == NeedsSetting:
		return "needs a setting"
	case s.Outcome == NotRun && s.Derailed:
		return "inconclusive"
	}
	return strings.ReplaceAll(string(s.Outcome), "-", " ")
}

// ownRows returns the rows for the report's own nodes.
func (r *Report) ownRows() []row {
	var all []row
	for _, s := range r.Scenarios {
		all = append(all, row(s))
	}
	if !r.OnlyScenarios && len(all)+r.count("acquired") > 0 {
		all = append(all, r.randomRow())
	}
	return all
}

// rows returns the table, with the rows that need action first. Of other deployments it has the random faults,
// and the scenarios that did not end as usual.
func (r *Report) rows() []row {
	all := r.ownRows()
	for i := range r.Others {
		for _, s := range r.Others[i].ownRows() {
			if s.Name == randomFaults || s.Outcome == Broken || s.Outcome == NeedsSetting || s.Derailed {
				s.Name += " on " + r.Others[i].Deployment()
				all = append(all, s)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b row) int {
		return slices.Index(byUrgency, a.Outcome) - slices.Index(byUrgency, b.Outcome)
	})
	return all
}

// printedRows returns the rows, with a reference in place of each remedy that the summary or an earlier row has.
func (r *Report) printedRows() []row {
	rows, places := r.rows(), make(map[string]string)
	for _, a := range r.answers() {
		for _, x := range a.Risks {
			places[x.Fix] = "see the summary"
		}
	}
	for i, s := range rows {
		switch place, isRepeated := places[s.Remedy]; {
		case s.Outcome != NeedsSetting && s.Outcome != NeedsFencing:
		case isRepeated:
			rows[i].Remedy = place
		default:
			places[s.Remedy] = "the same as for " + s.Name
		}
	}
	return rows
}

// againstRestart returns the remedies for a restart without data, in terms of the user's TTL.
func (r *Report) againstRestart() string {
	if r.UsersTTL {
		return phrase.AgainstRestart(r.server().Kind(), r.TTL)
	}
	return phrase.AgainstRestart(r.server().Kind(), 0)
}

const randomFaults = "random faults"

// randomRow sums up the random faults.
func (r *Report) randomRow() row {
	leases, faults := r.leases(), r.count("faults")
	s := row{Name: randomFaults, Outcome: Passed, Result: r.harm()}
	s.Fault = phrase.Plural(leases, "lease") + " during " + phrase.Plural(faults, "fault")
	if kinds := r.injectedKinds(); kinds > 0 {
		s.Fault += " of " + phrase.Plural(kinds, "kind")
	}
	violations := len(r.randomViolations())
	switch {
	case violations > 0:
		s.Outcome, s.Result = Broken, phrase.Plural(violations, "violation")+" of the library's guarantees"
		s.Remedy = "report this as a bug, with the report's JSON file"
	case r.overlappedAfterRestart():
		s.Outcome = NeedsSetting
		s.Remedy = r.againstRestart()
	case r.count("acquired") == 0 || faults == 0:
		s.Outcome, s.Result = NotRun, "nothing was tested"
	case leases < r.neededLeases():
		s.Outcome, s.Derailed, s.Result = NotRun, true, fmt.Sprintf("too few leases: the run needs %d", r.neededLeases())
	case s.Result != "":
		s.Outcome, s.Remedy = NeedsFencing, r.useFencing()
	default:
		s.Result = "no lock had two holders, and no update was lost"
	}
	return s
}

// randomViolations returns the violations that the history shows.
func (r *Report) randomViolations() []history.Violation {
	return slices.DeleteFunc(slices.Clone(r.Verdict.Violations), func(v history.Violation) bool { return !isInHistory(v) })
}

func isInHistory(v history.Violation) bool { return v.Scenario == "" && v.Deployment == "" }

// harm describes the harm during the random faults that is no violation, or returns "".
func (r *Report) harm() string {
	var all []string
	v := &r.Verdict
	if v.Overlaps > 0 {
		all = append(all, "two holders at once "+phrase.Plural(v.Overlaps, "time"))
	}
	if v.StaleWrites > 0 {
		all = append(all, "fencing tokens stopped "+phrase.Plural(v.StaleWrites, "stale write"))
	}
	if v.LostUpdates > 0 {
		all = append(all, "data without fencing lost "+phrase.Plural(v.LostUpdates, "update"))
	}
	return strings.Join(all, "; ")
}

// injectedKinds returns the number of rows of the matrix that had a fault.
func (r *Report) injectedKinds() int {
	n := r.faultCounts()
	return len(slices.DeleteFunc(history.Rows(), func(kind history.Row) bool { return n[kind] == 0 }))
}
