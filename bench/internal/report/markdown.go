package report

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/lilith/distlock/bench/internal/contest"
	"github.com/lilith/distlock/bench/internal/figure"
	"github.com/lilith/distlock/bench/internal/peer"
)

// WriteMarkdown writes the full report. It refers to the figures as files in the same directory.
func (r *Record) WriteMarkdown(w io.Writer, figures []figure.Figure) error {
	p := &page{}
	p.head()
	p.run(r)
	for _, chapter := range contest.Chapters(r.Results) {
		p.chapter(chapter, figures)
	}
	p.contestants(r, func(string) bool { return true })
	_, err := io.WriteString(w, p.String())
	return err
}

// A page is the text of the report.
type page struct{ strings.Builder }

func (p *page) line(format string, args ...any) { fmt.Fprintf(p, format+"\n", args...) }

func (p *page) head() {
	p.line("# distlock compared with other locks on Redis\n")
	p.line("All contestants ran on the same redis-server processes. In each round, each had one turn, in")
	p.line("random order, so that changes of the machine's speed affect all alike. Each value is the")
	p.line("median of the rounds, with the quartiles in brackets. Ratios (×) are computed within each")
	p.line("round, so they are stable even if absolute times are not. Compare ratios; absolute")
	p.line("values depend on the machine.\n")
}

// run describes the run: its command, whether it ended early, the machine and the versions.
func (p *page) run(r *Record) {
	p.line("Measured by `%s`; see its `--help`.\n", r.Command)
	if r.Stopped != "" {
		p.line("**This run ended early: %s.** The report has what was measured by then.\n", clean(r.Stopped))
	}
	m := r.Machine
	p.line("| | |\n|---|---|")
	row := func(name, value string) {
		if value != "" {
			p.line("| %s | %s |", name, clean(value))
		}
	}
	row("date", r.Began.UTC().Format("2006-01-02 15:04 UTC")+", "+r.Took.Round(time.Second).String())
	row("processor", fmt.Sprintf("%s, %d cores", m.CPU, m.Cores))
	row("system", strings.TrimSpace(m.System+" "+m.Kernel))
	row("load before", m.Load)
	row("Go", m.Go)
	row("redis-server", m.Redis)
	row("distlock", m.Revision)
	for _, path := range peers {
		row(path, m.Modules[path])
	}
	row("rounds", fmt.Sprintf("%d (fewer for long turns), seed %d", r.Budget.Rounds, r.Budget.Seed))
	p.line("")
}

func (p *page) chapter(c contest.Chapter, figures []figure.Figure) {
	p.line("## %s\n", c.Name)
	p.figures(figures, c.Name, "")
	about := ""
	for _, r := range c.Results {
		w := r.Workload
		p.line("### %s\n", w.Title)
		if w.About != about {
			about = w.About
			p.line("%s\n", about)
		}
		p.table(r)
		p.notes(r)
		p.figures(figures, c.Name, w.Name)
	}
}

func (p *page) figures(all []figure.Figure, chapter, workload string) {
	for _, f := range all {
		if f.Chapter == chapter && f.Workload == workload {
			p.line("![%s](%s)\n", clean(f.Alt), f.File)
		}
	}
}

// notes lists the contestants' errors.
func (p *page) notes(r *contest.Result) {
	wrong := false
	for _, e := range r.Entries {
		if e.Err != "" {
			wrong = true
			p.line("- %s: %s", e.Name, shorten(clean(strings.ReplaceAll(e.Err, "\n", "; "))))
		}
	}
	if wrong {
		p.line("")
	}
}

// contestants describes the contestants of the run that the page shows.
func (p *page) contestants(r *Record, shown func(name string) bool) {
	var named []peer.Contestant
	for _, result := range r.Results {
		for _, c := range result.Workload.Contestants {
			if shown(c.Name) && !slices.ContainsFunc(named, func(n peer.Contestant) bool { return n.Name == c.Name }) {
				named = append(named, c)
			}
		}
	}
	if len(named) == 0 {
		return
	}
	p.line("## Contestants\n")
	for _, c := range named {
		p.line("- **%s**: %s.", c.Name, c.About)
	}
}

// clean removes line breaks from text, and escapes what would end a table cell.
func clean(text string) string {
	return strings.ReplaceAll(strings.Join(strings.Fields(text), " "), "|", `\|`)
}

// shorten truncates the text of an error.
func shorten(text string) string {
	const most = 240
	if runes := []rune(text); len(runes) > most {
		return string(runes[:most]) + " …"
	}
	return text
}
