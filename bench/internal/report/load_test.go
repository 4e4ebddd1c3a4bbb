package report

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"strconv"

	"github.com/lilith/distlock/bench/internal/contest"
	"github.com/lilith/distlock/bench/internal/stats"
)

// Load reads what Save has written. The titles and descriptions of workloads come from the catalogue, so that
// texts can be improved without measuring again.
func Load(from io.Reader, catalogue []*contest.Workload) (*Record, error) {
	var s savedRecord
	if err := json.NewDecoder(from).Decode(&s); err != nil {
		return nil, fmt.Errorf("the results cannot be read: %w", err)
	}
	r := &Record{
		Began: s.Began, Took: s.Took, Command: s.Command, Budget: s.Budget,
		Machine: s.Machine, Stopped: s.Stopped,
	}
	known := make(map[string]*contest.Workload)
	for _, w := range catalogue {
		known[w.Name] = w
	}
	for _, saved := range s.Results {
		w := known[saved.Workload]
		if w == nil {
			return nil, fmt.Errorf("the results are of another version: there is no workload %q any more; measure again", saved.Workload)
		}
		r.Results = append(r.Results, saved.load(w))
	}
	return r, nil
}

func (s savedResult) load(w *contest.Workload) *contest.Result {
	r := &contest.Result{Workload: w, Rounds: s.Rounds, Took: s.Took}
	for _, saved := range s.Entries {
		e := &contest.Entry{Name: saved.Name, Err: saved.Err, Values: make(map[string][]float64)}
		for name, values := range saved.Values {
			e.Values[name] = convert[float64](values)
		}
		for op, d := range saved.Latency {
			if e.Latency == nil {
				e.Latency = make(map[string]stats.Distribution)
			}
			e.Latency[op] = stats.Distribution{N: d.N, Quantiles: convert[float64](d.Quantiles)}
		}
		r.Entries = append(r.Entries, e)
	}
	return r
}

// UnmarshalJSON reads null as NaN.
func (n *number) UnmarshalJSON(data []byte) error {
	if string(data) == "null" {
		*n = number(math.NaN())
		return nil
	}
	v, err := strconv.ParseFloat(string(data), 64)
	*n = number(v)
	return err
}
