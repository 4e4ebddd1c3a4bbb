package report

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/internal/phrase"
)

// Limits of the text for a terminal. The page and the JSON have more.
const (
	textWidth      = 120
	textLines      = 28 // so that the headline stays on the screen; only passed scenarios give way
	textViolations = 5
	textViolation  = 2 * textWidth // runes
)

// Summary returns the headline and the size of the run in one line, without a newline.
func (r *Report) Summary() string {
	h := r.headline()
	var size []string
	if len(r.Scenarios) > 0 && !r.OnlyScenarios {
		size = append(size, phrase.Plural(len(r.Scenarios), "scenario"))
	}
	if !r.OnlyScenarios {
		size = append(size, phrase.Plural(r.leases(), "lease"), phrase.Plural(r.count("faults"), "fault"), r.duration())
	}
	size = append(size, r.seeds())
	if r.Stopped != "" {
		size = append(size, "ended early: "+phrase.Printable(r.Stopped))
	}
	return fmt.Sprintf("%s: %s (%s)", h.Title, h.Text(), strings.Join(size, ", "))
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

// WriteText writes a summary for a terminal of 120 columns and 30 lines: the headline, a table of what
// happened, what came of it and what to do, and the command that repeats the run. Violations, findings and
// the steps of scenarios can make it longer. Control characters in texts from the run are replaced.
func (r *Report) WriteText(w io.Writer) error {
	h := r.headline()
	lines := fill(h.Title+": ", "  ", h.Sentences)
	for _, f := range r.conditions() {
		lines = append(lines, wrap("  "+f.Name+": ", f.Value)...)
	}
	lines = append(lines, "")
	var passed []row
	for _, s := range r.rows() {
		if s.Outcome == Passed && !r.OnlyScenarios {
			passed = append(passed, s)
		} else {
			lines = append(lines, s.text(r.OnlyScenarios || s.Outcome == Broken)...)
		}
	}
	seeds := r.seeds()
	repeat := fmt.Sprintf("%s. To repeat: %s", strings.ToUpper(seeds[:1])+seeds[1:], phrase.Printable(r.Command))
	last := slices.Concat(r.violationsText(), r.findingsText(), []string{"", repeat})
	lines = slices.Concat(lines, passedText(passed, textLines-len(lines)-len(last)), last)
	_, err := io.WriteString(w, strings.Join(slices.CompactFunc(lines, func(a, b string) bool { return a+b == "" }), "\n")+"\n")
	return err
}

// text returns the lines of a row in full.
func (s row) text(withSteps bool) []string {
	lines := wrap(phrase.Printable(strings.ToUpper(s.Verdict()))+"  ", s.Name+": "+s.Fault)
	label := "    result: "
	if s.Outcome == NotRun {
		label = "    reason: "
	}
	lines = append(lines, wrap(label, s.Result)...)
	if s.Remedy != "" {
		lines = append(lines, wrap("    to do:  ", s.Remedy)...)
	}
	if withSteps {
		for _, step := range s.Steps {
			lines = append(lines, wrap("      ", step)...)
		}
	}
	return lines
}

// passedText returns a line for each row. If that takes more than room lines, it only names the last rows.
func passedText(rows []row, room int) []string {
	var full, names []string
	width := 0
	for _, s := range rows {
		names = append(names, s.Name)
		width = max(width, len(s.Name))
	}
	for _, s := range rows {
		line := fmt.Sprintf("passed  %-*s  %s → %s", width, s.Name, s.Fault, s.Result)
		if utf8.RuneCountInString(line) > textWidth { // the name stands for the fault
			line = fmt.Sprintf("passed  %-*s  %s", width, s.Name, s.Result)
		}
		full = append(full, phrase.Truncate(phrase.Printable(line), textWidth))
	}
	lines := full
	for n := len(rows) - 2; n > 0 && len(lines) > room; n-- {
		lines = slices.Concat(full[:n], wrap("passed  ", "also "+strings.Join(names[n:], ", ")))
	}
	return lines
}

func (r *Report) violationsText() []string {
	if r.OK() {
		return nil
	}
	lines, retell := []string{"", "Violations:"}, r.retelling()
	for _, v := range firstN(r.Verdict.Violations, textViolations) {
		head, text := v.Invariant, v.Text
		if meaning := phrase.Invariants[v.Invariant]; meaning != "" {
			head += " (" + meaning + ")"
		}
		if head += " " + when(v); v.Key != "" {
			head += fmt.Sprintf(", key %q", v.Key)
		}
		if len(v.Clients) > 0 {
			head += ", by " + strings.Join(v.Clients, " and ")
		}
		if v.Scenario == "" {
			text = retell(text)
		}
		lines = slices.Concat(lines, wrap("  ", head+":"), wrap("    ", phrase.Truncate(text, textViolation)))
	}
	if more := len(r.Verdict.Violations) - textViolations; more > 0 {
		lines = append(lines, fmt.Sprintf("  … and %d more", more))
	}
	return lines
}

// when says where to look for a violation.
func when(v history.Violation) string {
	if v.Scenario != "" {
		return "in the scenario " + v.Scenario
	}
	return "at " + phrase.Time(v.At).String()
}

// findingsText returns the findings of Locker.Check.
func (r *Report) findingsText() []string {
	if len(r.Findings) == 0 {
		return nil
	}
	lines := []string{"", "Check of the servers:"}
	for _, f := range r.groupedFindings() { // not wrapped: a remedy may be a command to copy
		lines = append(lines,
			phrase.Printable(fmt.Sprintf("  %-8s%s: %s", f.Severity, cmp.Or(f.Node, "all"), f.Problem)),
			"          "+phrase.Printable(f.Remedy))
	}
	return lines
}

// wrap returns the printable form of text after a label, in lines that are indented to the end of the label.
func wrap(label, text string) []string {
	return fill(label, strings.Repeat(" ", utf8.RuneCountInString(label)), strings.Split(phrase.Printable(text), " "))
}

// fill joins pieces with spaces, and starts a new line before a piece that would exceed textWidth.
func fill(label, indent string, pieces []string) []string {
	lines := []string{label}
	for i, piece := range pieces {
		switch line := &lines[len(lines)-1]; {
		case i == 0:
			*line += piece
		case utf8.RuneCountInString(*line+piece) < textWidth:
			*line += " " + piece
		default:
			lines = append(lines, indent+piece)
		}
	}
	return lines
}
