package report

import (
	"io"
	"slices"
	"strings"

	"github.com/lilith/distlock/bench/internal/contest"
	"github.com/lilith/distlock/bench/internal/peer"
	"github.com/lilith/distlock/bench/internal/stats"
)

// A comparison is a table of the summary. It has a row for each workload whose first metric is
// metrics[0], and a column for each library and for the baseline.
type comparison struct {
	title    string
	about    string
	metrics  []string          // the values of a cell; a workload need not have all of them
	baseline peer.Contestant   // a minimal implementation, if the workloads have one
	replicas []peer.Contestant // the settings for replicas, if the table is that of the workloads with replicas
}

var libraries = []peer.Contestant{
	peer.Distlock, peer.Redsync, peer.RedsyncFailFast, peer.Redislock, peer.Rueidislock,
}

var comparisons = []comparison{
	{
		title: "One caller",
		about: "One goroutine acquires and releases free locks. A long tail delays one reply in twenty by 20 ms.\n" +
			"Cells: p50 of acquire + release · p99 of acquire alone.",
		metrics:  []string{contest.Pair, contest.AcquireP99},
		baseline: peer.ByHand,
	},
	{
		title:    "Replicas",
		about:    "One goroutine acquires and releases free locks, on a master that is 1 ms away. Cells: p50 of acquire + release.",
		metrics:  []string{contest.Pair},
		replicas: []peer.Contestant{peer.DistlockOneReplica, peer.DistlockGuarded, peer.DistlockTwoReplicas},
	},
	{
		title:    "Many callers, distinct keys",
		about:    "Goroutines share one Locker. Cells: locks a second · p99 of acquire + release.",
		metrics:  []string{contest.Rate, contest.LockP99},
		baseline: peer.AutoPipelined,
	},
	{
		title:    "Many callers, one key",
		about:    "Each critical section holds the lock for 1 ms. Cells: time a section · longest wait · requests a section.",
		metrics:  []string{contest.SectionTime, contest.LongestWait, contest.PerSection},
		baseline: peer.Queued,
	},
	{
		title: "Outages",
		about: "500 calls a second, with default retries, while nodes hang for 20 s in a complete run.\n" +
			"Cells: most goroutines · most memory · time until calls are normal again · keys of failed calls after 1 s.",
		metrics: []string{contest.PeakGoroutines, contest.PeakBytes, contest.UntilNormal, contest.KeysLeft},
	},
	{
		title: "Overload",
		about: "Calls arrive at a multiple of the capacity, and succeed if they finish their work within 1 s in a complete run.\n" +
			"Cells: successes at 4× · at 2× · at 0.5× · at 4× ÷ the best of these · " +
			"requests a success and node at 4× · at 0.5×.\n" +
			"Without any success, the requests are the total for a node. Each turn has new servers.",
		metrics: []string{
			contest.Load(4).Of(contest.InTime), contest.Load(2).Of(contest.InTime), contest.Load(0.5).Of(contest.InTime),
			contest.ShareOfBest, contest.Load(4).Of(contest.PerSuccess), contest.Load(0.5).Of(contest.PerSuccess),
		},
	},
	{
		title:   "Memory",
		about:   "One Locker holds many locks: 10,000 in a complete run. Cells: memory of a lock.",
		metrics: []string{contest.BytesEach},
	},
	{
		title: "Renewal",
		about: "One Locker renews 10,000 leases of 10 s in a complete run.\n" +
			"Cells: cores that the client uses · leases lost · memory of a lease.",
		metrics: []string{contest.Cores, contest.Lost, contest.BytesEach},
	},
}

// WriteSummary writes the short report: one row for each workload, without figures.
func (r *Record) WriteSummary(w io.Writer) error {
	p := &page{}
	p.line("# distlock compared with other locks on Redis: summary\n")
	p.line("All contestants took turns on the same redis-server processes, in random order. Each value is")
	p.line("the median of the rounds. Each round compares a contestant with distlock. **Bold** marks one that won")
	p.line("at least five sixths of the rounds, and a plain value one that lost as many. The rest is a tie: ≈. With")
	p.line("fewer than %d rounds, as for outages, nothing is marked. An empty cell was not measured. Times depend", stats.MinRounds)
	p.line("on the machine, so compare only values of one run.\n")
	p.line("Each run also writes a full report, with quartiles, more metrics and more contestants.")
	p.line("`%s` has the values of each round.\n", ResultsFile)
	p.run(r)
	for _, c := range comparisons {
		p.comparison(c, r.Results)
	}
	p.contestants(r, func(name string) bool {
		return slices.ContainsFunc(comparisons, func(c comparison) bool { return slices.Contains(c.names(), name) })
	})
	_, err := io.WriteString(w, p.String())
	return err
}

// names returns the contestants that can have a column.
func (c comparison) names() []string {
	var names []string
	for _, library := range slices.Concat(libraries, c.replicas) {
		names = append(names, library.Name)
	}
	return append(names, c.baseline.Name)
}

func (p *page) comparison(c comparison, all []*contest.Result) {
	results := slices.DeleteFunc(slices.Clone(all), func(r *contest.Result) bool {
		return r.Workload.Metrics[0].Name != c.metrics[0] || (r.Workload.Replicas > 0) != (c.replicas != nil)
	})
	columns := slices.DeleteFunc(c.names(), func(name string) bool {
		return !slices.ContainsFunc(results, func(r *contest.Result) bool { return r.Entry(name) != nil })
	})
	if len(columns) == 0 {
		return
	}
	p.line("## %s\n\n%s\n", c.title, c.about)
	p.line("| workload | %s |\n|---|%s", strings.Join(columns, " | "), strings.Repeat("---|", len(columns)))
	for _, r := range results {
		cells := []string{r.Workload.Title}
		for _, name := range columns {
			cells = append(cells, c.cell(r, name))
		}
		p.line("| %s |", strings.Join(cells, " | "))
	}
	p.line("")
}

// cell returns a contestant's medians in the last phase, which is the one with the fault.
func (c comparison) cell(r *contest.Result, name string) string {
	e := r.Entry(name)
	if e == nil {
		return ""
	}
	phases := r.Workload.AllPhases()
	phase := phases[len(phases)-1]
	var values []string
	for _, metric := range c.metrics {
		i := slices.IndexFunc(r.Workload.Metrics, func(m contest.Metric) bool { return m.Name == metric })
		if i < 0 {
			continue
		}
		values = append(values, marked(r, name, phase, r.Workload.Metrics[i]))
	}
	if e.Err != "" {
		return strings.Join(values, " · ") + " (with errors)"
	}
	return strings.Join(values, " · ")
}

// marked returns a contestant's median, with a mark that compares it with the library's. A difference that
// the printed digits do not show is a tie.
func marked(r *contest.Result, name string, p contest.Phase, m contest.Metric) string {
	metric := p.In(m.Name)
	value, ours := r.Value(name, metric).Median, r.Value(peer.Distlock.Name, metric).Median
	text, order := m.Unit.Format(value), r.Compare(name, peer.Distlock.Name, metric)
	switch isHigher := order == stats.Higher; {
	case name == peer.Distlock.Name || order == stats.Unknown:
		return text
	case order == stats.Tie || text == m.Unit.Format(ours) || isHigher != (value > ours):
		return "≈ " + text
	case isHigher == m.More:
		return "**" + text + "**"
	}
	return text
}
