package figure_test

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/bench/internal/contest"
	"github.com/lilith/distlock/bench/internal/figure"
	"github.com/lilith/distlock/bench/internal/peer"
	"github.com/lilith/distlock/bench/internal/resulttest"
)

// textOf returns the text in an SVG file, which must be well-formed.
func textOf(t *testing.T, svg []byte) string {
	t.Helper()
	var all strings.Builder
	for d := xml.NewDecoder(bytes.NewReader(svg)); ; {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			return all.String()
		}
		require.NoError(t, err)
		if text, ok := token.(xml.CharData); ok {
			all.Write(text)
			all.WriteByte('\n')
		}
	}
}

func TestTheCatalogueHasTheChartsOfTheManual(t *testing.T) {
	figures, err := figure.All(resulttest.Catalogue())
	require.NoError(t, err)
	var files []string
	for _, f := range figures {
		files = append(files, f.File)
		require.NotEmpty(t, f.Alt)
		text := textOf(t, f.SVG)
		require.NotContains(t, text, "NaN", f.File)
		require.NotContains(t, string(f.SVG), "NaN", f.File)
		require.NotContains(t, string(f.SVG), "Inf", f.File)
	}
	require.Equal(t, []string{
		"latency-network-5.svg", "curve-locks-a-second-by-goroutines-one-node.svg", "loads-overload.svg",
	}, files)
}

func TestTheSameResultsGiveTheSameFiles(t *testing.T) {
	first, err := figure.All(resulttest.Catalogue())
	require.NoError(t, err)
	second, err := figure.All(resulttest.Catalogue())
	require.NoError(t, err)
	require.Equal(t, first, second)
}

func TestAContestantHasOneColourInAllFigures(t *testing.T) {
	const blue = "#0072B2" // the library's
	figures, err := figure.All(resulttest.Catalogue())
	require.NoError(t, err)
	for _, f := range figures {
		require.Contains(t, string(f.SVG), blue, f.File)
	}
}

func TestResultsWithoutValuesHaveNoFigures(t *testing.T) {
	w := &contest.Workload{
		Contestants: []peer.Contestant{peer.Distlock},
		Metrics:     []contest.Metric{{Name: "figure"}},
		Draw:        contest.Drawings{Latency: true},
	}
	r := &contest.Result{Workload: w, Entries: []*contest.Entry{
		{Name: peer.Distlock.Name, Err: "it failed", Values: map[string][]float64{"figure": {math.NaN()}}},
	}}
	figures, err := figure.All([]*contest.Result{r})
	require.NoError(t, err)
	require.Empty(t, figures)
}

func TestFiguresShowACollapseToZero(t *testing.T) {
	all := resulttest.Catalogue()
	r := all[slices.IndexFunc(all, func(r *contest.Result) bool { return r.Workload.Draw.Loads != "" })]
	for _, e := range r.Entries {
		for _, values := range e.Values {
			clear(values)
		}
	}
	r.Entries[1].Values = nil // this contestant has failed
	figures, err := figure.All([]*contest.Result{r})
	require.NoError(t, err)
	require.Len(t, figures, 1)
	for _, f := range figures {
		require.NotContains(t, string(f.SVG), "NaN", f.File)
		require.Contains(t, textOf(t, f.SVG), "\n0/s\n", f.File)
	}
}
