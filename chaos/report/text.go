package report

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/internal/phrase"
)

// Maximum lengths in the text summary. The page and the JSON have more.
const (
	textFindings = 5
	textGaps     = 8
	textFaults   = 6
	textCells    = 6   // for each reason
	textWidth    = 160 // runes in a finding
)

// Summary returns the headline and the size of the run in one line, without a newline.
func (r *Report) Summary() string {
	title, reason := r.headline()
	return title + ": " + reason + "; " + r.scope()
}

// scope returns the size of the run.
func (r *Report) scope() string {
	reached, cells := r.reached()
	s := fmt.Sprintf("%s, %s, %d of %d cells reached, %s, %s",
		phrase.Plural(r.count("acquired"), "acquisition"), phrase.Plural(r.count("faults"), "fault"),
		reached, cells, r.seeds(), r.duration())
	if r.Stopped != "" {
		s += ", ended early: " + phrase.Printable(r.Stopped)
	}
	return s
}

// seeds returns the seeds of the run.
func (r *Report) seeds() string {
	if r.Seeds > 0 {
		return fmt.Sprintf("%s from %d on", phrase.Plural(r.Seeds, "seed"), r.Seed)
	}
	return fmt.Sprintf("seed %d", r.Seed)
}

// duration returns the duration of the run on its own clock.
func (r *Report) duration() string {
	const day, year = 24 * time.Hour, 8766 * time.Hour
	switch d := r.records().Elapsed; {
	case r.Seeds == 0:
		return phrase.Duration(d).String()
	case d >= year:
		return fmt.Sprintf("%.2f years of virtual time", d.Hours()/year.Hours())
	case d >= day:
		return fmt.Sprintf("%.1f days of virtual time", d.Hours()/day.Hours())
	default:
		return fmt.Sprintf("%v of virtual time", phrase.Duration(d))
	}
}

// WriteText writes a summary of about twenty lines for a terminal. The headline and the violations
// come first, the command that repeats the run last. Control characters in texts from the run are
// replaced.
func (r *Report) WriteText(w io.Writer) error {
	var b bytes.Buffer
	r.textHead(&b)
	r.textCheck(&b)
	r.textFindings(&b)
	if r.count("ops") > 0 {
		r.textMatrix(&b)
	}
	r.textLatency(&b)
	seeds := r.seeds()
	fmt.Fprintf(&b, "%s. To repeat:\n  %s\n", strings.ToUpper(seeds[:1])+seeds[1:], phrase.Printable(r.Command))
	_, err := b.WriteTo(w)
	return err
}

func (r *Report) textHead(b *bytes.Buffer) {
	title, reason := r.headline()
	fmt.Fprintf(b, "%s: %s\n", title, reason)
	for _, f := range r.conditions() {
		fmt.Fprintf(b, "  %s: %s\n", f.Name, f.Value)
	}
	if r.Stopped != "" {
		fmt.Fprintf(b, "  ended early: %s\n", phrase.Printable(r.Stopped))
	}
	nodes := phrase.Plural(len(r.Nodes), "node")
	if r.Layer == "servers" {
		nodes += " (" + phrase.Printable(strings.Join(r.Nodes, ", ")) + ")"
	}
	if r.Seeds > 0 {
		fmt.Fprintf(b, "  %s: %s, %s\n", phrase.Printable(r.Layer), r.seeds(), r.duration())
	} else {
		fmt.Fprintf(b, "  %s: %s, %s, %s\n", phrase.Printable(r.Layer), nodes, r.clients(), r.duration())
	}
	fmt.Fprintf(b, "  %s, %s, %s\n", phrase.Plural(r.count("acquired"), "acquisition"),
		phrase.Plural(r.count("ops"), "operation"), phrase.Plural(r.count("faults"), "fault"))
	if list := r.commonFaults(); list != "" {
		fmt.Fprintf(b, "  faults: %s\n", list)
	}
}

// textCheck writes the findings of Locker.Check.
func (r *Report) textCheck(b *bytes.Buffer) {
	for i, f := range r.groupedFindings() {
		if i == 0 {
			fmt.Fprintln(b, "Check of the servers:")
		}
		fmt.Fprintf(b, "  %-8s%s: %s\n          %s\n",
			phrase.Printable(f.Severity), phrase.Printable(cmp.Or(f.Node, "all")), phrase.Printable(f.Problem), phrase.Printable(f.Remedy))
	}
}

// commonFaults lists the injected faults, the most frequent first. For a sum over many seeds, which
// has no page, it lists all kinds.
func (r *Report) commonFaults() string {
	n := r.faultCounts()
	list := slices.DeleteFunc(history.Rows(), func(row history.Row) bool { return n[row] == 0 })
	slices.SortStableFunc(list, func(x, y history.Row) int { return n[y] - n[x] })
	var parts []string
	for i, row := range list {
		if i == textFaults && r.Seeds == 0 {
			parts = append(parts, phrase.Plural(len(list)-i, "more kind"))
			break
		}
		parts = append(parts, fmt.Sprintf("%v %d", row, n[row]))
	}
	return strings.Join(parts, ", ")
}

func (r *Report) textFindings(b *bytes.Buffer) {
	for i, v := range r.Verdict.Violations {
		if i == 0 {
			fmt.Fprintln(b, "Violations:")
		}
		if i == textFindings {
			fmt.Fprintf(b, "  … and %d more\n", len(r.Verdict.Violations)-i)
			break
		}
		fmt.Fprintf(b, "  %s at %v", phrase.Printable(v.Invariant), phrase.Time(v.At))
		if v.Key != "" {
			fmt.Fprintf(b, ", key %q", v.Key)
		}
		if len(v.Clients) > 0 {
			fmt.Fprintf(b, ", by %s", phrase.Printable(strings.Join(v.Clients, " and ")))
		}
		fmt.Fprintf(b, ":\n    %s\n", phrase.Truncate(phrase.Printable(r.withNodeNames(v.Text)), textWidth))
	}
	for i, d := range r.Verdict.Demonstrations {
		if i == 0 {
			fmt.Fprintln(b, "Expected anomalies, after a broken assumption or a late write:")
		}
		if i == textFindings {
			fmt.Fprintf(b, "  … and %d more\n", len(r.Verdict.Demonstrations)-i)
			break
		}
		fmt.Fprintf(b, "  %s at %v: %s\n", phrase.Cause(d.Assumption), phrase.Time(d.At), phrase.Truncate(phrase.Printable(r.withNodeNames(d.Text)), textWidth))
	}
}

func (r *Report) textMatrix(b *bytes.Buffer) {
	n, of := r.reached()
	fmt.Fprintf(b, "Matrix: %d of %d cells reached", n, of)
	gaps := r.gaps()
	if len(gaps) == 0 {
		fmt.Fprintln(b)
		return
	}
	fmt.Fprintln(b, "; not reached:")
	var reasons []string
	byReason := make(map[string][]string)
	for _, g := range gaps {
		if byReason[g.Reason] == nil {
			reasons = append(reasons, g.Reason)
		}
		byReason[g.Reason] = append(byReason[g.Reason], g.String())
	}
	for i, why := range reasons {
		if i == textGaps-1 && len(reasons) > textGaps {
			fmt.Fprintf(b, "  … for %d more reasons\n", len(reasons)-i)
			break
		}
		cells := byReason[why]
		if more := len(cells) - textCells; more > 1 {
			cells = append(cells[:textCells:textCells], fmt.Sprintf("%d more", more))
		}
		fmt.Fprintf(b, "  %s: %s\n", strings.Join(cells, ", "), phrase.Printable(why))
	}
}

// textLatency writes a table with the latencies of each kind of operation, with and without faults.
func (r *Report) textLatency(b *bytes.Buffer) {
	if len(r.Latency) == 0 {
		return
	}
	fmt.Fprintln(b, "Latency, p50 / p99 / longest:")
	table := tabwriter.NewWriter(b, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "  \twithout faults\tduring faults")
	for _, kind := range latencyKinds(r.Latency) {
		cells := [2]string{"-", "-"}
		for _, l := range r.Latency {
			if l.Kind == kind && l.Count > 0 {
				i := 0
				if l.Faulty {
					i = 1
				}
				cells[i] = fmt.Sprintf("%v / %v / %v", phrase.Duration(l.P50), phrase.Duration(l.P99), phrase.Duration(l.Max))
			}
		}
		fmt.Fprintf(table, "  %s\t%s\t%s\n", phrase.Printable(string(kind)), cells[0], cells[1])
	}
	_ = table.Flush() // a bytes.Buffer returns no errors
}

// latencyKinds returns the kinds of operations in list, in order of first occurrence.
func latencyKinds(list []history.Latency) []history.OpKind {
	var kinds []history.OpKind
	for _, l := range list {
		if !slices.Contains(kinds, l.Kind) {
			kinds = append(kinds, l.Kind)
		}
	}
	return kinds
}
