package contest

import (
	"context"
	"time"

	"github.com/lilith/distlock/bench/internal/peer"
	"github.com/lilith/distlock/bench/internal/server"
)

// A Workload describes one measurement.
type Workload struct {
	Name    string // for file names and --only
	Chapter string // section of the report
	Title   string
	About   string // one or two sentences that describe the measurement

	Nodes    int // number of servers
	Replicas int // of the first server
	Servers  server.Options
	Network  *server.Network // simulated by a proxy for each server; nil: no proxies
	TTL      time.Duration   // 0: 10 s

	DefaultRetries bool // see peer.Settings

	Contestants []peer.Contestant
	Lockers     int // of each contestant, with clients of their own; 0: 1

	// Reference is the contestant that ratios refer to. If it is "" and there are phases, ratios
	// refer to the contestant itself in the first phase.
	Reference string

	// Phases are the parts of a round. Each contestant has a turn in each. Without phases a round
	// has one part without faults. The names of metrics start with that of the phase.
	Phases []Phase

	Metrics []Metric // the first one sorts the table, and a curve shows it

	// Measure runs one turn. As in a program, each measured call must get a context that can be
	// cancelled, such as ctx: a contestant may take a faster path if Done returns nil.
	Measure func(ctx context.Context, e *Entrant, b Budget) (Sample, error)

	Heavy int                          // divides the number of rounds; 0: 1
	Turn  func(b Budget) time.Duration // approximate duration of a turn

	Series Point // position on a curve, if any
	Draw   Drawings
}

// A Phase is a part of a round.
type Phase struct {
	Name         string
	Enter, Leave func(c *Cluster) error // may be nil
}

// A Point is the position of a workload on a curve. It is on none if Curve is "".
type Point struct {
	Curve, Axis string
	X           float64
}

// Drawings selects the figures in addition to a curve.
type Drawings struct {
	Latency bool   // distributions of the latencies
	Loads   string // title of a panel with the successes by the offered load; "": none
}

// A Metric is one number that a turn yields.
type Metric struct {
	Name  string
	Unit  Unit
	Ratio bool // also reported as a ratio
	More  bool // larger values are better
}

// AllPhases returns the phases of a round. There is at least one.
func (w *Workload) AllPhases() []Phase {
	if len(w.Phases) == 0 {
		return []Phase{{}}
	}
	return w.Phases
}

func (w *Workload) ttl() time.Duration {
	if w.TTL == 0 {
		return 10 * time.Second
	}
	return w.TTL
}

// In returns the name of a metric in this phase.
func (p Phase) In(metric string) string {
	if p.Name == "" {
		return metric
	}
	return p.Name + ": " + metric
}

// AllMetrics returns the metrics of all phases, with their names there.
func (w *Workload) AllMetrics() []Metric {
	var all []Metric
	for _, p := range w.AllPhases() {
		for _, m := range w.Metrics {
			m.Name = p.In(m.Name)
			all = append(all, m)
		}
	}
	return all
}
