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
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/chaos/phrase"
)

// Limits of the text for a terminal. The page and the JSON have more.
const (
	textWidth      = wording.Width
	textViolations = 5
	textViolation  = 3 * textWidth // runes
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
	if doubts := r.allDoubts(); doubts != nil {
		h.Sentences = []string{strings.Join(doubts, ". ") + "."}
	}
	if r.Stopped != "" {
		size = append(size, "ended early: "+phrase.Printable(r.Stopped))
	}
	if h.Heading != "" {
		h.Sentences = append(h.Sentences, h.Heading)
	}
	for _, a := range h.Answers {
		for _, x := range a.statements() {
			h.Sentences = append(h.Sentences, strings.TrimSuffix(x.Harm+"; fix: "+x.Fix, "; fix: ")+".")
		}
	}
	h.Sentences = append(h.Sentences, h.Notes...)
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

// WriteText writes the report for a terminal of 80 columns. It ends with a summary that fits into 24 lines: the
// verdict, what the lock has survived, and what to set. Before that stand the result of each fault and the command that
// repeats the run. A run of several deployments that has passed leaves those results to [Report.WriteHTML]. Control
// characters in texts from the run are replaced.
func (r *Report) WriteText(w io.Writer) error {
	repeat := fmt.Sprintf("%s. To repeat: %s", capitalize(r.seeds()), phrase.Printable(r.Command))
	var lines []string
	if len(r.Others) > 0 && r.Conclusion() == Safe {
		if missed := r.missedEverywhere(); missed != "" {
			lines = wrap("Not covered: ", missed)
		}
		lines = append(lines, repeat)
	} else {
		lines = append(r.detailsText(), "", repeat)
		for _, f := range slices.Backward(r.conditions()) {
			lines = append(lines, wrap("  "+f.Name+": ", f.Value)...)
		}
		lines = append(lines, "")
	}
	lines = append(lines, r.headline().lines()...)
	_, err := io.WriteString(w, strings.Join(slices.CompactFunc(lines, func(a, b string) bool { return a+b == "" }), "\n")+"\n")
	return err
}

// detailsText returns the result of each fault, the violations, the findings, and what was not tested.
func (r *Report) detailsText() []string {
	lines := []string{""}
	for _, doubt := range r.allDoubts() {
		lines = append(lines, wrap("warning ", doubt)...)
	}
	for _, s := range slices.Backward(r.printedRows()) { // the most urgent stay on the screen
		if s.Outcome == Passed && !r.OnlyScenarios {
			if strings.HasPrefix(s.Name, randomFaults) { // the name of a scenario stands for its fault
				s.Result = s.Fault + "; " + s.Result
			}
			lines = append(lines, wrap("passed  ", s.Name+": "+s.Result)...)
		} else {
			lines = append(lines, s.text(r.OnlyScenarios || s.Outcome == Broken)...)
		}
	}
	lines = slices.Concat(lines, r.violationsText(), r.findingsText(), []string{""})
	for _, f := range r.untested() {
		lines = append(lines, wrap(capitalize(f.Name)+": ", f.Value)...)
	}
	return lines
}

// lines returns the summary for a terminal.
func (h headline) lines() []string {
	lines := wording.Fill(h.Title+": ", "  ", h.Text())
	if h.Survived != "" {
		lines = append(lines, wording.Fill("Survived: ", "  ", h.Survived+".")...)
	}
	for _, a := range h.Answers {
		for _, x := range a.statements() {
			if x.Fix != "" && !slices.Contains(lines, h.Heading) { // A verdict without a risk may stand before it.
				lines = append(lines, h.Heading)
			}
			lines = append(lines, wording.Fill("", "  ", x.Harm)...)
			if x.Fix != "" {
				lines = append(lines, wrap("  fix: ", x.Fix)...)
			}
		}
	}
	if h.Notes != nil {
		lines = append(lines, wording.Fill("", "", strings.Join(h.Notes, " "))...)
	}
	return lines
}

// capitalize is for texts that begin with a letter of ASCII.
func capitalize(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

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

func (r *Report) violationsText() []string {
	if r.OK() {
		return nil
	}
	lines, retell := []string{"", "Broken guarantees:"}, r.retelling()
	for _, v := range firstN(r.Verdict.Violations, textViolations) {
		head, text := fmt.Sprintf("%q %s", guarantee(v), when(v)), v.Text
		if v.Key != "" {
			head += fmt.Sprintf(", key %q", v.Key)
		}
		if len(v.Clients) > 0 {
			head += ", by " + strings.Join(v.Clients, " and ")
		}
		if isInHistory(v) {
			text = retell(text)
		}
		lines = slices.Concat(lines, wrap("  ", head+":"), wrap("    ", phrase.Truncate(text, textViolation)))
	}
	if more := len(r.Verdict.Violations) - textViolations; more > 0 {
		lines = append(lines, fmt.Sprintf("  … and %d more", more))
	}
	return lines
}

// guarantee returns the words for what v has broken. A program may record violations of its own.
func guarantee(v history.Violation) string {
	return cmp.Or(invariant.Describe(v.Invariant), v.Invariant)
}

// when says where to look for a violation.
func when(v history.Violation) string {
	text := "at " + phrase.Time(v.At).String()
	if v.Scenario != "" {
		text = "in the scenario " + v.Scenario
	}
	if v.Deployment != "" {
		text += " on " + v.Deployment
	}
	return text
}

// findingsText returns the findings of Locker.Check.
func (r *Report) findingsText() []string {
	if len(r.Findings) == 0 {
		return nil
	}
	lines := []string{"", "Check of the servers:"}
	for _, f := range r.groupedFindings() {
		label, problem := phrase.Printable(fmt.Sprintf("  %-8s", f.Severity)), cmp.Or(f.Node, "all")+": "+f.Problem+wording.Tag(f.ID)
		lines = append(lines, wording.FillFinding(label, phrase.Printable(problem), phrase.Printable(f.Remedy))...)
	}
	return lines
}

// wrap returns the printable form of text after a label, in lines that are indented to the end of the label.
func wrap(label, text string) []string {
	return wording.Fill(label, strings.Repeat(" ", utf8.RuneCountInString(label)), phrase.Printable(text))
}
