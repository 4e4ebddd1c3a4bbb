package contest

import (
	"math"
	"time"

	"github.com/lilith/distlock/bench/internal/stats"
)

// A Result has the measurements of a workload.
type Result struct {
	Workload *Workload
	Rounds   int
	Took     time.Duration
	Entries  []*Entry // in the order of the contestants
}

// An Entry has the measurements of one contestant.
type Entry struct {
	Name    string
	Err     string                        // the first error, or ""
	Values  map[string][]float64          // by metric, with the name of the phase: one value for each round, NaN if unknown
	Latency map[string]stats.Distribution // of all rounds, in seconds, by phase and "acquire" or "release"

	raw map[string][]float64 // values from which Latency is computed
}

func newEntry(name string) *Entry {
	return &Entry{Name: name, Values: make(map[string][]float64), raw: make(map[string][]float64)}
}

// Entry returns the entry with the given name, or nil.
func (r *Result) Entry(name string) *Entry {
	for _, e := range r.Entries {
		if e.Name == name {
			return e
		}
	}
	return nil
}

// Value returns the summary of a contestant's metric over all rounds.
func (r *Result) Value(name, metric string) stats.Summary {
	return stats.Summarize(r.values(name, metric))
}

// Ratio returns the summary of the ratio between the metrics of two contestants, computed for each
// round.
func (r *Result) Ratio(name, reference, metric string) stats.Summary {
	return stats.Summarize(stats.Ratios(r.values(name, metric), r.values(reference, metric)))
}

// Compare returns what the rounds show about the metrics of two contestants.
func (r *Result) Compare(name, reference, metric string) stats.Order {
	return stats.Compare(r.values(name, metric), r.values(reference, metric))
}

// Relative returns the summary of the ratio between a contestant's metric in phase p and that of
// the workload's reference in the same phase. Without a reference it is the ratio to the
// contestant's own metric in the first phase.
func (r *Result) Relative(name string, p Phase, metric string) stats.Summary {
	if r.Workload.Reference == "" {
		if len(r.Workload.Phases) == 0 {
			return stats.Summarize(nil)
		}
		healthy := r.values(name, r.Workload.Phases[0].In(metric))
		return stats.Summarize(stats.Ratios(r.values(name, p.In(metric)), healthy))
	}
	return r.Ratio(name, r.Workload.Reference, p.In(metric))
}

func (r *Result) values(name, metric string) []float64 {
	if e := r.Entry(name); e != nil {
		return e.Values[metric]
	}
	return nil
}

// record adds one turn. Each metric gets a value, so that rounds stay aligned.
func (e *Entry) record(p Phase, metrics []Metric, s Sample) {
	for _, m := range metrics {
		v, ok := s.Values[m.Name]
		if !ok {
			v = math.NaN()
		}
		name := p.In(m.Name)
		e.Values[name] = append(e.Values[name], v)
	}
	for op, times := range s.Latency {
		name := p.In(op)
		e.raw[name] = append(e.raw[name], times...)
	}
}

// finish computes the data for the report and frees the rest.
func (e *Entry) finish(d Drawings) {
	if d.Latency {
		e.Latency = make(map[string]stats.Distribution)
		for name, times := range e.raw {
			e.Latency[name] = stats.Describe(times)
		}
	}
	e.raw = nil
}

func (e *Entry) fail(err error) {
	if err != nil && e.Err == "" {
		e.Err = err.Error()
	}
}
