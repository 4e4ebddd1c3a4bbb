package figure

import (
	"gonum.org/v1/plot"
	"gonum.org/v1/plot/vg"

	"github.com/lilith/distlock/bench/internal/contest"
)

// Loads draws the calls that succeed in time by the offered load, with a panel for each overload
// workload. It returns nil if there is none.
func Loads(results []*contest.Result) ([]byte, error) {
	var plots []*plot.Plot
	for _, r := range results {
		if r.Workload.Draw.Loads != "" {
			plots = append(plots, loadPlot(r))
		}
	}
	if len(plots) == 0 {
		return nil, nil
	}
	s := newSheet("Calls that succeed in time, by offered load",
		"more is better; points: medians; vertical lines: between the quartiles",
		curveNames(results), vg.Length((len(plots)+1)/2)*150)
	s.rows(plots, min(2, len(plots)))
	return s.svg()
}

// loadPlot has linear axes, unlike curvePlot, so that it can show a collapse to 0.
func loadPlot(r *contest.Result) *plot.Plot {
	p := newPlot(r.Workload.Draw.Loads)
	p.Add(grid())
	top := 1.0
	for _, e := range r.Entries {
		c := &curve{name: e.Name}
		for _, l := range contest.Loads {
			if v := r.Value(e.Name, l.Of(contest.InTime)); v.Known() {
				c.xs, c.ys = append(c.xs, float64(l)), append(c.ys, v)
				top = max(top, v.High, r.Value(e.Name, contest.Capacity).Median)
			}
		}
		p.Add(c)
	}
	var ticks plot.ConstantTicks
	for _, l := range contest.Loads {
		ticks = append(ticks, plot.Tick{Value: float64(l), Label: contest.Count.Format(float64(l))})
	}
	p.X.Label.Text = "offered load ÷ capacity"
	p.X.Tick.Marker, p.X.Min, p.X.Max = ticks, 0, float64(contest.Loads[0])*1.05
	p.Y.Tick.Marker, p.Y.Min, p.Y.Max = evenTicks{contest.PerSecond.Format}, -top*0.05, top*1.1
	return p
}
