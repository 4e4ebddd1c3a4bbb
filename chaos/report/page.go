package report

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"html/template"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/page"
	"github.com/lilith/distlock/internal/chaos/phrase"
)

// WriteHTML writes the report as one HTML page. The page loads nothing: its content security policy
// permits only its own style and script. All text from the run is escaped. Of histories with more
// than 50,000 operations it draws a part, and says so. Call it after the run, because it does not
// lock the history.
func (r *Report) WriteHTML(w io.Writer) error {
	t := newTimeline(r)
	// json.Marshal escapes <, > and &, so no text can end the script element or start a comment in
	// it.
	data, err := json.Marshal(t)
	if err != nil {
		return err
	}
	p := newPage(r, t)
	p.Data = template.JS(data) // valid JSON, escaped above
	var b bytes.Buffer
	if err := page.Template().Execute(&b, p); err != nil {
		return err
	}
	_, err = io.WriteString(w, validUTF8(b.String())) // texts from nodes may contain any bytes
	return err
}

// A pageContent is the data for the HTML template.
type pageContent struct {
	Data template.JS

	Headline          headline
	Doubts            []string
	Rows              []row
	Conditions        []fact
	Check             []Finding
	HasHistory        bool // false for a sum over seeds, and for a run without random faults
	HasMatrix         bool
	CanSay, CannotSay []string
	Command, Seed     string
	Facts, Counts     []fact
	Violations        pageFindings
	Demonstrations    pageFindings
	Omitted           string
	Matrix            pageMatrix
	Latency           pageLatency
	Levels            []history.Level
	Sightings         []pageSighting
	MoreSightings     int
}

// A fact is a name with its value.
type fact struct{ Name, Value string }

// A pageFinding is a violation or a demonstration.
type pageFinding struct {
	Title, Text  string
	When         string
	InTimeline   bool
	Micros       int64
	Key, Clients string
}

// pageFindings is a list of findings: those that are always visible, those in a fold, and the
// number of those that are left out.
type pageFindings struct {
	Class         string // CSS class
	First, Folded []pageFinding
	More          int
}

// Next returns the number of the first folded finding.
func (f pageFindings) Next() int { return len(f.First) + 1 }

// fold divides list into visible and folded findings. all is the number of findings in the
// report.
func fold(class string, list []pageFinding, all int) pageFindings {
	first := firstN(list, pageUnfolded)
	return pageFindings{Class: class, First: first, Folded: list[len(first):], More: all - len(list)}
}

// A pageSighting is a key that was left on a node.
type pageSighting struct{ Node, Key, Value, TTL, At string }

// pageRows is the maximum number of findings, and of leftover keys, on the page. pageUnfolded
// findings are visible without a click, so that the timeline is near the top.
const (
	pageRows     = 200
	pageUnfolded = 5
)

func newPage(r *Report, t *timeline) *pageContent {
	random := !r.OnlyScenarios && r.count("ops")+r.count("faults") > 0
	p := &pageContent{
		Headline: r.headline(), Doubts: r.allDoubts(), Rows: r.printedRows(),
		Conditions: append(r.conditions(), r.untested()...), Check: r.groupedFindings(),
		HasHistory: random && r.Seeds == 0, HasMatrix: random,
		Command: r.Command, Seed: fmt.Sprint(r.Seed),
		Facts: r.pageFacts(), Counts: r.pageCounts(),
		Matrix: newPageMatrix(r), Latency: newPageLatency(r.Latency),
		Levels: r.records().Levels, Omitted: strings.Join(t.omitted, ", and "),
	}
	p.CanSay, p.CannotSay = r.pageLimits()
	retell := r.retelling()
	var violations, demonstrations []pageFinding
	for _, v := range firstN(r.Verdict.Violations, pageRows) {
		if isInHistory(v) {
			v.Text = retell(v.Text)
		}
		violations = append(violations, pageFinding{
			Title: "Broken: " + guarantee(v), Text: v.Text, Key: v.Key,
			Clients: strings.Join(v.Clients, ", "), When: when(v),
			InTimeline: p.HasHistory && isInHistory(v), Micros: micros(v.At),
		})
	}
	p.Violations = fold("bad", violations, len(r.Verdict.Violations))
	for _, d := range firstN(r.Verdict.Demonstrations, pageRows) {
		demonstrations = append(demonstrations, pageFinding{
			Title: r.cause(d.Assumption), Text: retell(d.Text),
			When: "at " + phrase.Time(d.At).String(), InTimeline: p.HasHistory, Micros: micros(d.At),
		})
	}
	p.Demonstrations = fold("demo", demonstrations, len(r.Verdict.Demonstrations))
	for _, s := range firstN(r.records().Sightings, pageRows) {
		ttl := "none"
		if s.TTL >= 0 {
			ttl = phrase.Duration(s.TTL).String()
		}
		p.Sightings = append(p.Sightings, pageSighting{s.Node, s.Key, s.Value, ttl, phrase.Time(s.At).String()})
	}
	p.MoreSightings = len(r.records().Sightings) - len(p.Sightings)
	return p
}

// pageFacts describes the environment of the run.
func (r *Report) pageFacts() []fact {
	h := r.records()
	facts := []fact{{"Mode", r.Layer}}
	if r.Seeds > 0 {
		facts = append(facts, fact{"Seeds", r.seeds()})
	} else {
		facts = append(facts, fact{"Nodes", fmt.Sprintf("%d: %s", len(r.Nodes), strings.Join(r.Nodes, ", "))})
	}
	if len(r.Clients) > 0 {
		facts = append(facts, fact{"Clients", r.clients() + ": " + strings.Join(r.Clients, ", ")})
	}
	facts = append(facts, fact{"Started", r.Began.Format(time.RFC1123Z)})
	if !r.OnlyScenarios {
		facts = append(facts, fact{"Duration", r.duration()})
	}
	if h.Healed > 0 {
		facts = append(facts, fact{"Faults healed", "after " + phrase.Duration(h.Healed).String()})
	}
	var versions []fact
	for name, value := range r.Version {
		versions = append(versions, fact{name, value})
	}
	slices.SortFunc(versions, func(a, b fact) int { return cmp.Compare(a.Name, b.Name) })
	return append(facts, versions...)
}

// pageCounts returns the counts of the random faults.
func (r *Report) pageCounts() []fact {
	counts := []fact{
		{"acquired", fmt.Sprint(r.count("acquired"))},
		{"faults", fmt.Sprint(r.count("faults"))},
		{"operations", fmt.Sprint(r.count("ops"))},
	}
	var more []fact
	for name, n := range r.Counts {
		switch {
		case name == "acquired", name == "faults", name == "ops", name == "lost updates":
			continue // in the list below or above
		case strings.HasPrefix(name, "fault "):
			continue // in the matrix
		case name == "refused": // the name in the JSON; a reader would think of "connection refused"
			name = "attempts on a held key"
		}
		more = append(more, fact{name, fmt.Sprint(n)})
	}
	slices.SortFunc(more, func(a, b fact) int { return cmp.Compare(a.Name, b.Name) })
	return append(append(counts, more...),
		fact{"refusals judged by whether a rival was possible", fmt.Sprint(r.Verdict.JudgedRefusals)},
		fact{"overlaps while an assumption was broken", fmt.Sprint(r.Verdict.Overlaps)},
		fact{"stale writes refused by the resource", fmt.Sprint(r.Verdict.StaleWrites)},
		fact{"lost updates without fencing", fmt.Sprint(r.Verdict.LostUpdates)})
}

// pageLimits returns what the run shows, and what it does not.
func (r *Report) pageLimits() (can, cannot []string) {
	if len(r.Scenarios) > 0 {
		can = append(can, "Each scenario that ran injected one fault at a critical moment, with the settings above.")
	}
	if !r.OnlyScenarios {
		can = append(can, fmt.Sprintf("%s were checked against the guarantees of the library. The clients got %s during %s.",
			phrase.Plural(r.count("ops"), "operation"), phrase.Plural(r.leases(), "lease"),
			phrase.Plural(r.count("faults"), "random fault")))
	}
	cannot = []string{"That the library has no bugs. A run without violations proves nothing about what it did not reach."}
	switch r.Layer {
	case "embedded":
		cannot = append(cannot, "How real servers, disks and networks behave. "+
			"The nodes were miniredis servers in the clients' process, and replication was emulated.")
	case "processes":
		cannot = append(cannot, "How separate machines behave. "+
			"All processes ran on one machine, and clock faults changed the expiry of keys.")
	case "servers":
		cannot = append(cannot, "How your servers fail. None was stopped, restarted or reconfigured: "+
			"proxies emulated crashes, hangs and errors, and clock faults changed the expiry of keys.")
	case "simulation":
		cannot = append(cannot, "How real servers, threads and networks behave. All but the library was simulated in virtual time.")
	}
	cannot = append(cannot, "That leases never overlap when a clock runs ahead, a node loses data or a holder is paused. "+
		"No lock with leases can guarantee that. Only a resource that checks fencing tokens is safe then.")
	return can, cannot
}
