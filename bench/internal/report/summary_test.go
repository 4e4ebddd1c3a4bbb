package report_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/bench/internal/contest"
	"github.com/lilith/distlock/bench/internal/report"
	"github.com/lilith/distlock/bench/internal/resulttest"
)

func summary(t *testing.T, r *report.Record) string {
	t.Helper()
	var b strings.Builder
	require.NoError(t, r.WriteSummary(&b))
	return b.String()
}

func TestTheSummaryHasOneRowForEachWorkload(t *testing.T) {
	text := summary(t, record(resulttest.Catalogue()...))
	for _, w := range contest.Catalogue() {
		require.Equal(t, 1, strings.Count(text, "\n| "+w.Title+" | "), w.Name)
	}
	require.NotContains(t, text, ".svg")
}

func TestTheSummaryMarksWhatIsBetterThanTheLibrary(t *testing.T) {
	w := workload() // redsync has 1.5 in each metric, and the library 3
	w.Metrics = []contest.Metric{{Name: contest.Rate, Unit: contest.PerSecond, More: true}, {Name: contest.LockP99}}
	require.Contains(t, summary(t, record(resulttest.Of(w))), `| workload | distlock | redsync |
|---|---|---|
| Comparison | 3/s · 3 s | 1.50/s · **1.50 s** |
`)
}

func TestTheSummaryShowsTheFaultAndMarksErrors(t *testing.T) {
	w := workload()
	w.Phases = []contest.Phase{{Name: "healthy"}, {Name: "hung"}}
	r := resulttest.Of(w)
	r.Entries[0].Values["hung: "+contest.Pair] = []float64{10}
	r.Entries[0].Err = "timeout"
	require.Contains(t, summary(t, record(r)), "| Comparison | 3 s | 10 s (with errors) |\n")
}
