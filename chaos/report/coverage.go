package report

import (
	"fmt"
	"slices"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/check"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/chaos/phrase"
)

// A gap is a cell of the matrix, or a whole row, that the run did not reach.
type gap struct {
	Row    history.Row
	Column history.Column
	Whole  bool // no cell of the row was reached
	Reason string
}

func (g gap) String() string {
	if g.Whole {
		return g.Row.String()
	}
	return g.Row.String() + "/" + g.Column.String()
}

// gaps returns the unreached cells in the order of the matrix, each with its reason.
func (r *Report) gaps() []gap {
	m := r.matrix()
	injected := r.faultCounts()
	var all []gap
	for _, row := range history.Rows() {
		var missing []history.Column
		for _, c := range history.Columns() {
			if m[row][c] == 0 {
				missing = append(missing, c)
			}
		}
		// If the cells of an unreached row have reasons of their own, list them one by one.
		own := slices.ContainsFunc(missing, func(c history.Column) bool {
			return r.Unreached[row.String()+"/"+c.String()] != ""
		})
		if len(missing) == numColumns && !own {
			all = append(all, gap{Row: row, Whole: true, Reason: r.reason(gap{Row: row, Whole: true}, injected[row])})
			continue
		}
		for _, c := range missing {
			g := gap{Row: row, Column: c}
			g.Reason = r.reason(g, injected[row])
			all = append(all, g)
		}
	}
	return all
}

// reason returns why a cell or row was not reached. It prefers the run's own reason.
func (r *Report) reason(g gap, injected int) string {
	for _, name := range []string{g.String(), g.Row.String()} {
		if why := r.Unreached[name]; why != "" {
			return why
		}
	}
	if injected == 0 {
		return "not injected in this run"
	}
	return phrase.NotMet(g.Row, g.Column)
}

// reached returns the number of reached cells, and the number of those that can be reached.
func (r *Report) reached() (n, of int) {
	m := r.matrix()
	for row, cells := range m {
		for c, count := range cells {
			if !history.Column(c).CanMeet(history.Row(row)) {
				continue
			}
			of++
			if count > 0 {
				n++
			}
		}
	}
	return n, of
}

// isMet reports whether an operation has met a fault of the row.
func (r *Report) isMet(row history.Row) bool { return r.matrix()[row] != [numColumns]int{} }

// untested returns the faults that no operation has met, and the checks that were not made.
func (r *Report) untested() (all []fact) {
	for _, d := range append([]Report{*r}, r.Others...) {
		where, injected := "", d.faultCounts()
		if len(r.Others) > 0 {
			where = "on " + d.Deployment() + ", "
		}
		missed := slices.DeleteFunc(history.Rows(), func(row history.Row) bool {
			isExpected := injected[row] > 0 || slices.Contains(d.Asked, row) || d.ClocksDiffer
			return !isExpected || d.isMet(row) || d.count("ops") == 0
		})
		if len(missed) > 0 {
			all = append(all, fact{"not covered", where + phrase.Missed(missed, func(row history.Row) bool { return injected[row] > 0 })})
		}
	}
	if r.OnlyScenarios {
		all = append(all, fact{"not checked", "anything beyond the questions of these scenarios"})
	}
	for _, i := range invariant.All {
		if reason := r.Unchecked[i.Number]; reason != "" {
			all = append(all, fact{"not checked", fmt.Sprintf("%q: %s", i.Description, phrase.Printable(reason))})
		}
	}
	return all
}

// missedEverywhere names the kinds of faults that no operation of any deployment has met, or returns "".
func (r *Report) missedEverywhere() string {
	all := append([]Report{*r}, r.Others...)
	missed := slices.DeleteFunc(slices.Clone(r.Asked), func(row history.Row) bool {
		return row >= numRows || slices.ContainsFunc(all, func(d Report) bool { return d.isMet(row) })
	})
	return phrase.Missed(missed, func(row history.Row) bool {
		return slices.ContainsFunc(all, func(d Report) bool { return d.faultCounts()[row] > 0 })
	})
}

// faultCounts returns the number of injected faults by row. It uses the run's counts if there are
// any, and the history otherwise.
func (r *Report) faultCounts() [numRows]int {
	var n [numRows]int
	for i := range r.records().Injections {
		if in := &r.records().Injections[i]; in.Err == "" && in.Row < numRows {
			n[in.Row]++
		}
	}
	for row := range numRows {
		if counted, ok := r.Counts["fault "+row.String()]; ok {
			n[row] = counted
		}
	}
	return n
}

// count returns one of the run's counts. Without them it counts the history.
func (r *Report) count(name string) int {
	if n, ok := r.Counts[name]; ok {
		return n
	}
	n := 0
	switch name {
	case "ops":
		n = len(r.records().Ops)
	case "acquired":
		for i := range r.records().Ops {
			if o := &r.records().Ops[i]; o.Kind == history.OpAcquire && o.Outcome == history.Done {
				n++
			}
		}
	case "faults":
		for _, k := range r.faultCounts() {
			n += k
		}
	}
	return n
}

// leases returns the number of leases during the random faults.
func (r *Report) leases() int { return r.count(check.FaultLeases) }

// matrix returns the report's matrix, or an empty one.
func (r *Report) matrix() *history.Matrix {
	if r.Matrix == nil {
		return new(history.Matrix)
	}
	return r.Matrix
}

// records returns the report's history, or an empty one.
func (r *Report) records() *history.History {
	if r.History == nil {
		return new(history.History)
	}
	return r.History
}

// The size of the matrix.
const (
	numRows    = history.Row(len(history.Matrix{}))
	numColumns = len(history.Matrix{}[0])
)
