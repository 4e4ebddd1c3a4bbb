package report

import (
	"fmt"
	"math"

	"github.com/lilith/distlock/bench/internal/contest"
	"github.com/lilith/distlock/bench/internal/peer"
	"github.com/lilith/distlock/bench/internal/stats"
)

// A Target is a bound that a figure of the library should keep.
type Target struct {
	Workload string // name of the workload
	What     string
	Bound    float64
	AtLeast  bool // the bound is a minimum, not a maximum
	Format   func(float64) string
	Of       func(*contest.Result) stats.Summary
}

// Reached reports whether the median of the rounds meets the target.
func (t Target) Reached(s stats.Summary) bool {
	if t.AtLeast {
		return s.Median >= t.Bound
	}
	return s.Median <= t.Bound
}

// Targets returns the targets in the order of the report.
func Targets() []Target {
	var all []Target
	for _, part := range [][]Target{
		oneNode("uncontended-1"), oneNode("core-1"), oneCaller(), throughput(),
		contention(), faults(), waitingLocks(), renewedLeases(),
	} {
		all = append(all, part...)
	}
	return all
}

// ratio returns a target for the ratio between two contestants in the same rounds.
func ratio(workload, metric, name, reference string, bound float64, atLeast bool) Target {
	return Target{
		Workload: workload, What: metric + ": " + name + " ÷ " + reference,
		Bound: bound, AtLeast: atLeast, Format: contest.FormatRatio,
		Of: func(r *contest.Result) stats.Summary { return r.Ratio(name, reference, metric) },
	}
}

// value returns a target for a metric itself.
func value(workload, metric string, unit contest.Unit, bound float64, atLeast bool) Target {
	return Target{
		Workload: workload, What: metric, Bound: bound, AtLeast: atLeast, Format: unit.Format,
		Of: func(r *contest.Result) stats.Summary { return r.Value(peer.Distlock.Name, metric) },
	}
}

// worst returns a target for a maximum that every round must keep, not only the median.
func worst(workload, metric string, unit contest.Unit, bound float64) Target {
	return Target{
		Workload: workload, What: metric + ", worst round", Bound: bound, Format: unit.Format,
		Of: func(r *contest.Result) stats.Summary {
			highest := math.NaN()
			if e := r.Entry(library); e != nil {
				for _, v := range e.Values[metric] {
					if math.IsNaN(highest) || v > highest {
						highest = v
					}
				}
			}
			return stats.Summarize([]float64{highest})
		},
	}
}

// beyond returns a target for the difference between a metric and a multiple of another one,
// computed for each round.
func beyond(workload, what, metric, of string, times float64, unit contest.Unit, bound float64) Target {
	return Target{
		Workload: workload, What: what, Bound: bound, Format: unit.Format,
		Of: func(r *contest.Result) stats.Summary {
			e := r.Entry(peer.Distlock.Name)
			if e == nil {
				return stats.Summarize(nil)
			}
			var rounds []float64
			for i := range min(len(e.Values[metric]), len(e.Values[of])) {
				rounds = append(rounds, e.Values[metric][i]-times*e.Values[of][i])
			}
			return stats.Summarize(rounds)
		},
	}
}

var library, unfenced = peer.Distlock.Name, peer.DistlockUnfenced.Name

func oneNode(workload string) []Target {
	return []Target{
		ratio(workload, contest.Pair, library, peer.ScriptsByHand.Name, 1.1, false),
		ratio(workload, contest.Pair, unfenced, peer.Redislock.Name, 1.08, false),
	}
}

func oneCaller() []Target {
	return []Target{
		ratio("uncontended-1", contest.Pair, library, peer.Redislock.Name, 1.3, false),
		ratio("uncontended-5", contest.Pair, library, peer.Redsync.Name, 0.9, false),
	}
}

func throughput() []Target {
	return []Target{
		ratio("distinct-5-64", contest.Rate, library, peer.Redsync.Name, 3.5, true),
		ratio("distinct-1-64", contest.Rate, library, peer.Redislock.Name, 1.3, true),
		ratio("distinct-1-8", contest.Rate, library, peer.Redislock.Name, 0.75, true),
		ratio("cluster-3-64", contest.Rate, library, peer.Redislock.Name, 1.1, true),
	}
}

func contention() []Target {
	const one, each = "contended-5-32-one", "contended-5-32-each"
	return []Target{
		ratio(one, contest.SectionTime, library, peer.Queued.Name, 1.3, false),
		value(one, contest.PerSection, contest.Count, 12, false),
		value(one, contest.Fairness, contest.Count, 0.95, true),
		ratio(each, contest.SectionTime, library, peer.Queued.Name, 2.1, false),
		value(each, contest.Fairness, contest.Count, 0.85, true),
	}
}

func faults() []Target {
	var all []Target
	for _, fault := range []string{"slow", "hung", "dead"} {
		for _, metric := range []string{contest.AcquireP99, contest.ReleaseP99} {
			all = append(all, beyond(fault+"-1", metric+", "+fault+", beyond 1.1 × healthy",
				fault+": "+metric, "healthy: "+metric, 1.1, contest.Seconds, 0.001))
		}
	}
	return all
}

// extraTraffic is how many more requests a second a node may get from many waiters than from few.
// If each waiter polled, there would be thousands.
const extraTraffic = 20

func waitingLocks() []Target {
	var all []Target
	for _, nodes := range []int{1, 5} {
		w := fmt.Sprintf("waiting-%d", nodes)
		all = append(all,
			value(w, contest.BytesEach, contest.Bytes, 4096, false),
			value(w, contest.GoroutinesEach, contest.Count, 1, false),
			beyond(w, contest.Traffic+", beyond those with one in a hundred", contest.Traffic, contest.TrafficOfFew,
				1, contest.PerSecond, extraTraffic*float64(nodes)))
	}
	return all
}

func renewedLeases() []Target {
	const w = "renewed-5"
	return []Target{
		worst(w, contest.Lost, contest.Count, 0),
		value(w, contest.Cores, contest.Count, 0.3, false),
		worst(w, contest.BytesEach, contest.Bytes, 5000), // the sample may include extensions in flight
	}
}

// verdict returns the measured figure, and whether it reaches the target.
func (t Target) verdict(results []*contest.Result) (stats.Summary, string) {
	for _, r := range results {
		if r.Workload.Name != t.Workload {
			continue
		}
		s := t.Of(r)
		if !s.Known() || math.IsInf(s.Median, 0) {
			return s, "not measured"
		}
		if t.Reached(s) {
			return s, "reached"
		}
		return s, "**not reached**"
	}
	return stats.Summarize(nil), "not measured"
}
