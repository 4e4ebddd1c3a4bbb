package contest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/lilith/distlock/bench/internal/peer"
	"github.com/lilith/distlock/bench/internal/server"
)

// A Load is a rate of calls, as a multiple of the capacity.
type Load float64

// Loads are the loads of an overload workload. The highest is first, because tables are sorted by
// the first metric.
var Loads = []Load{4, 2, 0.5}

// Of returns the name of a metric at this load.
func (l Load) Of(metric string) string { return fmt.Sprintf("%s at %g×", metric, l) }

// Metrics of overload. The first three have a value for each Load, and requests are per node.
const (
	InTime      = "successes"
	PerSuccess  = "requests a success"
	PerLock     = "requests a lock"
	ShareOfBest = "successes at 4× ÷ best"
	Capacity    = "capacity"
)

// A bottleneck is what limits the calls of an overload workload.
type bottleneck struct {
	name, title, about string

	capacity float64 // calls a second; 0: measured
	network  *server.Network
	traffic  traffic
}

var bottlenecks = []bottleneck{
	{
		name: "key", title: "one key",
		about:    "Eight Lockers share one key, and the work takes 20 ms, so the capacity is 50 calls a second.",
		capacity: 50, traffic: traffic{Lockers: 8, Work: 20 * time.Millisecond, OneKey: true},
	},
	{
		name: "server", title: "slow servers",
		about: "Each call has its own key and works for 1 ms. Each node serves one request of any kind in 5 ms, " +
			"so the capacity is 100 calls a second.",
		capacity: 100, network: &server.Network{Cost: 5 * time.Millisecond},
		traffic: traffic{Lockers: 1, Work: time.Millisecond},
	},
	{
		name: "process", title: "a throttled process",
		about: "Each call has its own key and works for 1 ms. The process runs on one core for 10 ms of each 100 (SIGSTOP). " +
			"The capacity is measured once for all libraries: " +
			"what 64 goroutines complete with a plain SET NX lock, as the median of three such processes.",
		traffic: traffic{Lockers: 1, Work: time.Millisecond, Throttled: true},
	},
}

const aboutOverload = " Calls arrive at 4, 2 and 0.5 times the capacity, whether or not earlier ones have ended. " +
	"A call succeeds if it gets the lock and finishes its work within its deadline of 1 s. Successes are counted " +
	"for 2 s, after a warm-up of 3 s; --quick shortens all three times. Requests are per node, and include those of " +
	"failed calls. They are divided by the successes, or by all locks including the late ones, or by 1 if there is none."

func overloads() []*Workload {
	var all []*Workload
	for _, limit := range bottlenecks {
		for _, n := range []int{1, 3} {
			contestants := []peer.Contestant{peer.Distlock, peer.Redsync, peer.RedsyncFailFast}
			if n == 1 {
				contestants[2] = peer.Redislock
			}
			if limit.traffic.OneKey { // The delay between retries decides how much of the time a key is in use.
				contestants = append(contestants, peer.RedsyncEager)
			}
			for _, call := range []struct{ name, title string }{{"wait", "waiting calls"}, {"try", "single tries"}} {
				o := &overload{limit, n}
				o.traffic.Try = call.name == "try"
				panel := fmt.Sprintf("%s, %s, %s", limit.title, nodes(n), call.title)
				all = append(all, &Workload{
					Name: fmt.Sprintf("overload-%s-%d-%s", limit.name, n, call.name), Chapter: "Overload",
					Title: "Overload: " + panel, About: limit.about + aboutOverload,
					Nodes: n, Contestants: contestants, Metrics: overloadMetrics(), Measure: o.measure, Heavy: 5,
					Turn: func(b Budget) time.Duration { return (warmupDeadlines + countedDeadlines) * b.Deadline },
					Draw: Drawings{Loads: panel},
				})
			}
		}
	}
	return all
}

func overloadMetrics() []Metric {
	var all []Metric
	for _, l := range Loads {
		all = append(all, Metric{Name: l.Of(InTime), Unit: PerSecond, More: true})
	}
	all = append(all, Metric{Name: ShareOfBest, Unit: Count, More: true})
	for _, name := range []string{PerSuccess, PerLock} {
		for _, l := range Loads {
			all = append(all, Metric{Name: l.Of(name), Unit: Count})
		}
	}
	return append(all, Metric{Name: Capacity, Unit: PerSecond, More: true})
}

// An overload is the state of one workload. Its first turn measures the capacity if necessary.
type overload struct {
	bottleneck
	nodes int
}

// measure offers all Loads at the same time.
func (o *overload) measure(ctx context.Context, e *Entrant, b Budget) (Sample, error) {
	window := countedDeadlines * b.Deadline
	if o.capacity == 0 {
		tallies, err := o.offerAll(ctx, peer.ByHand, b, func(Load) float64 { return closedLoop })
		if err != nil {
			return Sample{}, fmt.Errorf("measure the capacity: %w", err)
		}
		slices.SortFunc(tallies, func(a, b tally) int { return a.Locks - b.Locks })
		o.capacity = float64(max(1, tallies[len(tallies)/2].Locks)) / window.Seconds()
	}
	tallies, err := o.offerAll(ctx, e.Contestant, b, func(l Load) float64 { return float64(l) * o.capacity })
	if err != nil {
		return Sample{}, err
	}
	values := overloadValues(tallies, o.nodes, window)
	values[Capacity] = o.capacity
	return Sample{Values: values}, nil
}

// offerAll returns a tally for each of the Loads. Each is offered by its own process to its own servers.
func (o *overload) offerAll(ctx context.Context, c peer.Contestant, b Budget, rateOf func(Load) float64) ([]tally, error) {
	tallies, errs := make([]tally, len(Loads)), make([]error, len(Loads))
	var all sync.WaitGroup
	for i, l := range Loads {
		// Throttled processes run in different parts of the period, so they do not compete for cores.
		offset := throttlePeriod * time.Duration(i) / time.Duration(len(Loads))
		all.Go(func() { tallies[i], errs[i] = o.offer(ctx, c, b, rateOf(l), offset) })
	}
	all.Wait()
	return tallies, errors.Join(errs...)
}

// offer measures one rate on new servers, so that no backlog or key of an earlier turn counts.
func (o *overload) offer(ctx context.Context, c peer.Contestant, b Budget, rate float64, offset time.Duration) (tally, error) {
	cluster, err := newCluster(ctx, &Workload{Nodes: o.nodes, Network: o.network}, b)
	if err != nil {
		return tally{}, err
	}
	if c.Name == peer.Distlock.Name { // For the others, the wait would only make the run longer.
		if err := cluster.awaitPause(ctx); err != nil {
			return tally{}, errors.Join(err, cluster.close())
		}
	}
	f := o.traffic
	f.Rate, f.Deadline = rate, b.Deadline
	t, err := runCaller(ctx, c, cluster, f, offset)
	return t, errors.Join(err, cluster.close())
}

// overloadValues computes the metrics from one tally for each of the Loads.
func overloadValues(tallies []tally, nodes int, window time.Duration) map[string]float64 {
	values, best := make(map[string]float64), 1
	for i, l := range Loads {
		t := tallies[i]
		requests := float64(t.Requests) / float64(nodes)
		values[l.Of(InTime)] = float64(t.InTime) / window.Seconds()
		values[l.Of(PerSuccess)] = requests / float64(max(1, t.InTime))
		values[l.Of(PerLock)] = requests / float64(max(1, t.Locks))
		best = max(best, t.InTime)
	}
	values[ShareOfBest] = float64(tallies[0].InTime) / float64(best)
	return values
}
