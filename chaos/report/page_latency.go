package report

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/phrase"
)

// A pageLatency is the table of latencies. Each row has a bar on a common logarithmic scale.
type pageLatency struct {
	Rows  []pageLatencyRow
	Ticks []pageTick
}

// A pageLatencyRow has the latencies of one kind of operation, either with or without faults.
// Positions and widths are percentages of the chart's width.
type pageLatencyRow struct {
	Kind                        history.OpKind
	First                       bool // first row of its kind
	Faulty                      bool
	Count                       int
	P50, P90, P99, Max          string
	AtP50, AtP90, AtP99, AtMax  string
	WidthTo90, WidthTo99, Label string
}

// A pageTick is a tick of the scale.
type pageTick struct{ Label, At string }

// newPageLatency returns the table for list.
func newPageLatency(list []history.Latency) pageLatency {
	var p pageLatency
	low, high := math.Inf(1), math.Inf(-1)
	for _, l := range list {
		if l.Count > 0 {
			low, high = min(low, logOf(l.P50)), max(high, logOf(l.Max))
		}
	}
	if low > high {
		return p
	}
	low, high = math.Floor(low), math.Ceil(high)
	if high == low {
		high++
	}
	place := func(d time.Duration) float64 { return 2 + 96*(logOf(d)-low)/(high-low) }
	percent := func(f float64) string { return fmt.Sprintf("%.2f%%", f) }
	for e := low; e <= high; e++ {
		d := time.Duration(math.Pow(10, e))
		p.Ticks = append(p.Ticks, pageTick{d.String(), percent(place(d))})
	}
	for _, kind := range latencyKinds(list) {
		first := true
		for _, l := range list {
			if l.Kind != kind || l.Count == 0 {
				continue
			}
			a, b, c := place(l.P50), place(l.P90), place(l.P99)
			p.Rows = append(p.Rows, pageLatencyRow{
				Kind: kind, First: first, Faulty: l.Faulty, Count: l.Count,
				P50: phrase.Duration(l.P50).String(), P90: phrase.Duration(l.P90).String(), P99: phrase.Duration(l.P99).String(), Max: phrase.Duration(l.Max).String(),
				AtP50: percent(a), AtP90: percent(b), AtP99: percent(c), AtMax: percent(place(l.Max)),
				WidthTo90: percent(max(0, b-a)), WidthTo99: percent(max(0, c-b)),
				Label: fmt.Sprintf("p50 %v, p90 %v, p99 %v, longest %v", phrase.Duration(l.P50), phrase.Duration(l.P90), phrase.Duration(l.P99), phrase.Duration(l.Max)),
			})
			first = false
		}
	}
	return p
}

// logOf returns the decimal logarithm of d in nanoseconds. It is 0 for durations below one.
func logOf(d time.Duration) float64 { return math.Log10(float64(max(1, d))) }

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
