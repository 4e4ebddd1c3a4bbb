package report_test

import (
	"bytes"
	"flag"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/bench/internal/contest"
	"github.com/lilith/distlock/bench/internal/figure"
	"github.com/lilith/distlock/bench/internal/peer"
	"github.com/lilith/distlock/bench/internal/report"
	"github.com/lilith/distlock/bench/internal/resulttest"
)

func record(results ...*contest.Result) *report.Record {
	return &report.Record{
		Began: time.Date(2026, 3, 14, 15, 9, 26, 0, time.UTC), Took: 12 * time.Minute,
		Command: "go -C bench run .", Budget: contest.Full,
		Machine: report.Machine{
			CPU: "A Processor", Cores: 2, System: "linux/amd64", Kernel: "Linux 6.1", Go: "go1.26.8", Redis: "7.0.15",
			Modules: map[string]string{"github.com/bsm/redislock": "v0.9.4"},
		},
		Results: results,
	}
}

func markdown(t *testing.T, r *report.Record) string {
	t.Helper()
	figures, err := figure.All(r.Results)
	require.NoError(t, err)
	var b bytes.Buffer
	require.NoError(t, r.WriteMarkdown(&b, figures))
	return b.String()
}

// workload returns a workload that compares the library with redsync.
func workload() *contest.Workload {
	return &contest.Workload{
		Name: "comparison", Chapter: "Comparisons", Title: "Comparison", About: "Two contestants.",
		Contestants: []peer.Contestant{peer.Redsync, peer.Distlock}, Reference: peer.Redsync.Name,
		Metrics: []contest.Metric{{Name: contest.Pair, Ratio: true}, {Name: contest.Allocs, Unit: contest.Count}},
	}
}

func TestTheReportDescribesTheMachine(t *testing.T) {
	text := markdown(t, record(resulttest.Of(workload())))
	for _, want := range []string{
		"2026-03-14 15:09 UTC, 12m0s", "A Processor, 2 cores", "linux/amd64 Linux 6.1", "go1.26.8", "7.0.15",
		"| github.com/bsm/redislock | v0.9.4 |", "`go -C bench run .`",
	} {
		require.Contains(t, text, want)
	}
}

func TestTableRowsAreSortedByRatio(t *testing.T) {
	r := resulttest.Of(workload())
	r.Entries[1].Values[contest.Pair] = []float64{0.0005, 0.0012, 0.0018} // the reference has 1, 2 and no value
	text := markdown(t, record(r))
	require.Contains(t, text, `| | acquire + release, p50 | allocations |
|---|---|---|
| distlock | 0.00055 × (0.000525 – 0.000575 ×) · 1.20 ms | 3 (2.50 – 3.50) |
| *redsync* | 1.00 × · 1.50 s | 1.50 (1.25 – 1.75) |
`)
	require.Contains(t, text, "3 rounds; × is relative to *redsync*.")
}

func TestErrorsAreListedBelowTheTable(t *testing.T) {
	r := resulttest.Of(workload())
	r.Entries[0].Err = "two | nodes\n\trefused " + strings.Repeat("x", 500)
	text := markdown(t, record(r))
	require.Contains(t, text, "\n- redsync: two \\| nodes; refused xxx")
	require.NotContains(t, text, strings.Repeat("x", 400), "long errors are truncated")
}

func TestTheReportSaysIfTheRunEndedEarly(t *testing.T) {
	r := record(resulttest.Of(workload()))
	r.Stopped = "interrupted in comparison"
	text := markdown(t, r)
	require.Contains(t, text, "**This run ended early: interrupted in comparison.**")
}

func TestSavedResultsGiveTheSameReport(t *testing.T) {
	r := record(resulttest.Catalogue()...)
	var saved bytes.Buffer
	require.NoError(t, r.Save(&saved))
	loaded, err := report.Load(&saved, contest.Catalogue())
	require.NoError(t, err)
	text := markdown(t, r)
	require.Equal(t, text, markdown(t, loaded))
	require.Contains(t, text, "![calls that succeed in time, by offered load](loads-overload.svg)")
}

var update = flag.Bool("update", false, "write the committed summary and figures anew from the committed results")

func TestTheCommittedReportShowsTheCommittedResults(t *testing.T) {
	const committed = "../../report"
	want := readFiles(t, committed)
	r, err := report.Load(strings.NewReader(want[report.ResultsFile]), contest.Catalogue())
	require.NoError(t, err)
	if *update {
		require.NoError(t, r.WriteCommitted(committed))
		return
	}
	dir := t.TempDir()
	require.NoError(t, r.WriteCommitted(dir))
	got := readFiles(t, dir)
	require.ElementsMatch(t, slices.Collect(maps.Keys(want)), slices.Collect(maps.Keys(got)))
	for name := range want {
		require.True(t, want[name] == got[name], "%s differs; run: go -C bench test ./internal/report -update", name)
	}
}

// readFiles returns the text of each file in dir, by its name.
func readFiles(t *testing.T, dir string) map[string]string {
	t.Helper()
	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	texts := make(map[string]string)
	for _, f := range files {
		text, err := os.ReadFile(filepath.Join(dir, f.Name()))
		require.NoError(t, err)
		texts[f.Name()] = string(text)
	}
	return texts
}

func TestThisMachine(t *testing.T) {
	m := report.ThisMachine()
	require.NotEmpty(t, m.Go)
	require.NotEmpty(t, m.System)
	require.Positive(t, m.Cores)
}
