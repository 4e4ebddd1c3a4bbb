package contest

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lilith/distlock/bench/internal/stats"
)

// BestOfDraws is a computed entry: the latency of a client that always knows which nodes will be
// fastest. For each operation it draws the reply time of each node from the times that the proxies
// measured in this run, and takes the one that completes a majority. No client can be faster,
// because the connections to the proxies are not included.
const BestOfDraws = "best of the draws"

// numDraws is the number of simulated operations.
const numDraws = 20_000

// bestOfDraws returns the entry, or nil unless it is the workload's reference.
func bestOfDraws(w *Workload, a *Cluster, seed uint64, rounds int) *Entry {
	if w.Reference != BestOfDraws {
		return nil
	}
	e := newEntry(BestOfDraws)
	var delays []time.Duration
	for _, p := range a.Proxies {
		more, err := p.Delays()
		if err != nil {
			e.fail(err)
			return e
		}
		delays = append(delays, more...)
	}
	if len(delays) == 0 {
		return nil
	}
	random := rand.New(rand.NewPCG(seed, 2))
	acquire := majorityDraws(random, delays, w.Nodes)
	release := majorityDraws(random, delays, w.Nodes)
	s := latencies(acquire, release)
	for range rounds {
		e.record(Phase{}, w.Metrics, Sample{Values: s.Values})
	}
	e.raw = s.Latency
	return e
}

// majorityDraws returns, for each operation, the reply time that completes a majority.
func majorityDraws(random *rand.Rand, delays []time.Duration, nodes int) []float64 {
	times := make([]float64, numDraws)
	draws := make([]time.Duration, nodes)
	for i := range times {
		for n := range draws {
			draws[n] = delays[random.IntN(len(delays))]
		}
		slices.Sort(draws)
		times[i] = draws[nodes/2].Seconds()
	}
	return times
}

// Metrics of acquiring and releasing.
const (
	Pair       = "acquire + release, p50"
	AcquireP50 = "acquire, p50"
	AcquireP99 = "acquire, p99"
	ReleaseP50 = "release, p50"
	ReleaseP99 = "release, p99"
	Allocs     = "allocations"
	Failures   = "failures"
)

// latencies returns a sample with the given latencies in seconds.
func latencies(acquire, release []float64) Sample {
	pair := make([]float64, min(len(acquire), len(release)))
	for i := range pair {
		pair[i] = acquire[i] + release[i]
	}
	return Sample{
		Values: map[string]float64{
			Pair:       stats.Median(pair),
			AcquireP50: stats.Median(acquire),
			AcquireP99: stats.Quantile(acquire, 0.99),
			ReleaseP50: stats.Median(release),
			ReleaseP99: stats.Quantile(release, 0.99),
		},
		Latency: map[string][]float64{"acquire": acquire, "release": release},
	}
}
