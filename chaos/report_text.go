package chaos

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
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
		plural(r.count("acquired"), "acquisition"), plural(r.count("faults"), "fault"),
		reached, cells, r.seeds(), r.duration())
	if r.Stopped != "" {
		s += ", ended early: " + printable(r.Stopped)
	}
	return s
}

// seeds returns the seeds of the run.
func (r *Report) seeds() string {
	if r.Seeds > 0 {
		return fmt.Sprintf("%s from %d on", plural(r.Seeds, "seed"), r.Seed)
	}
	return fmt.Sprintf("seed %d", r.Seed)
}

// duration returns the duration of the run on its own clock.
func (r *Report) duration() string {
	const day, year = 24 * time.Hour, 8766 * time.Hour
	switch d := r.history().Elapsed; {
	case r.Seeds == 0:
		return roundDuration(d).String()
	case d >= year:
		return fmt.Sprintf("%.2f years of virtual time", d.Hours()/year.Hours())
	case d >= day:
		return fmt.Sprintf("%.1f days of virtual time", d.Hours()/day.Hours())
	default:
		return fmt.Sprintf("%v of virtual time", roundDuration(d))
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
	fmt.Fprintf(&b, "%s. To repeat:\n  %s\n", strings.ToUpper(seeds[:1])+seeds[1:], printable(r.Command))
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
		fmt.Fprintf(b, "  ended early: %s\n", printable(r.Stopped))
	}
	nodes := plural(len(r.Nodes), "node")
	if r.Layer == "servers" {
		nodes += " (" + printable(strings.Join(r.Nodes, ", ")) + ")"
	}
	if r.Seeds > 0 {
		fmt.Fprintf(b, "  %s: %s, %s\n", printable(r.Layer), r.seeds(), r.duration())
	} else {
		fmt.Fprintf(b, "  %s: %s, %s, %s\n", printable(r.Layer), nodes, r.clients(), r.duration())
	}
	fmt.Fprintf(b, "  %s, %s, %s\n", plural(r.count("acquired"), "acquisition"),
		plural(r.count("ops"), "operation"), plural(r.count("faults"), "fault"))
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
			printable(f.Severity), printable(cmp.Or(f.Node, "all")), printable(f.Problem), printable(f.Remedy))
	}
}

// commonFaults lists the injected faults, the most frequent first. For a sum over many seeds, which
// has no page, it lists all kinds.
func (r *Report) commonFaults() string {
	n := faultCounts(r)
	list := slices.DeleteFunc(Rows(), func(row Row) bool { return n[row] == 0 })
	slices.SortStableFunc(list, func(x, y Row) int { return n[y] - n[x] })
	var parts []string
	for i, row := range list {
		if i == textFaults && r.Seeds == 0 {
			parts = append(parts, plural(len(list)-i, "more kind"))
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
		fmt.Fprintf(b, "  %s at %v", printable(v.Invariant), roundTime(v.At))
		if v.Key != "" {
			fmt.Fprintf(b, ", key %q", v.Key)
		}
		if len(v.Clients) > 0 {
			fmt.Fprintf(b, ", by %s", printable(strings.Join(v.Clients, " and ")))
		}
		fmt.Fprintf(b, ":\n    %s\n", truncate(printable(r.withNodeNames(v.Text)), textWidth))
	}
	for i, d := range r.Verdict.Demonstrations {
		if i == 0 {
			fmt.Fprintln(b, "Expected anomalies, after a broken assumption or a late write:")
		}
		if i == textFindings {
			fmt.Fprintf(b, "  … and %d more\n", len(r.Verdict.Demonstrations)-i)
			break
		}
		fmt.Fprintf(b, "  %s at %v: %s\n", causeOf(d.Assumption), roundTime(d.At), truncate(printable(r.withNodeNames(d.Text)), textWidth))
	}
}

// causeOf describes the broken assumption.
func causeOf(a Assumption) string {
	switch a {
	case "":
		return "holder was paused"
	case SoundClocks:
		return "clock ran ahead"
	case KeptMemory:
		return "node lost data"
	default:
		return printable(string(a))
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
		fmt.Fprintf(b, "  %s: %s\n", strings.Join(cells, ", "), printable(why))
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
				cells[i] = fmt.Sprintf("%v / %v / %v", roundDuration(l.P50), roundDuration(l.P99), roundDuration(l.Max))
			}
		}
		fmt.Fprintf(table, "  %s\t%s\t%s\n", printable(string(kind)), cells[0], cells[1])
	}
	_ = table.Flush() // a bytes.Buffer returns no errors
}

// latencyKinds returns the kinds of operations in list, in order of first occurrence.
func latencyKinds(list []Latency) []OpKind {
	var kinds []OpKind
	for _, l := range list {
		if !slices.Contains(kinds, l.Kind) {
			kinds = append(kinds, l.Kind)
		}
	}
	return kinds
}
