package report

import (
	"encoding/json"
	"io"
	"math"
	"strconv"
	"time"

	"github.com/lilith/distlock/bench/internal/contest"
)

// A Record has all data of one run.
type Record struct {
	Began   time.Time
	Took    time.Duration
	Command string // repeats the run
	Budget  contest.Budget
	Machine Machine
	Stopped string // why the run ended early, or ""
	Results []*contest.Result
}

// Save writes the record as JSON.
func (r *Record) Save(w io.Writer) error {
	s := savedRecord{
		Began: r.Began, Took: r.Took, Command: r.Command, Budget: r.Budget,
		Machine: r.Machine, Stopped: r.Stopped,
	}
	for _, result := range r.Results {
		s.Results = append(s.Results, saveResult(result))
	}
	data, err := json.Marshal(s)
	if err != nil {
		return err
	}
	_, err = w.Write(append(data, '\n'))
	return err
}

type savedRecord struct {
	Began   time.Time      `json:"began"`
	Took    time.Duration  `json:"took"`
	Command string         `json:"command"`
	Budget  contest.Budget `json:"budget"`
	Machine Machine        `json:"machine"`
	Stopped string         `json:"stopped,omitempty"`
	Results []savedResult  `json:"results"`
}

type savedResult struct {
	Workload string        `json:"workload"`
	Rounds   int           `json:"rounds"`
	Took     time.Duration `json:"took"`
	Entries  []savedEntry  `json:"entries"`
}

type savedEntry struct {
	Name    string                       `json:"name"`
	Err     string                       `json:"err,omitempty"`
	Values  map[string][]number          `json:"values"`
	Latency map[string]savedDistribution `json:"latency,omitempty"`
}

type savedDistribution struct {
	N         int      `json:"n"`
	Quantiles []number `json:"quantiles"` // at stats.Levels
}

func saveResult(r *contest.Result) savedResult {
	s := savedResult{Workload: r.Workload.Name, Rounds: r.Rounds, Took: r.Took}
	for _, e := range r.Entries {
		saved := savedEntry{Name: e.Name, Err: e.Err, Values: make(map[string][]number)}
		for name, values := range e.Values {
			saved.Values[name] = convert[number](values)
		}
		for op, d := range e.Latency {
			if saved.Latency == nil {
				saved.Latency = make(map[string]savedDistribution)
			}
			saved.Latency[op] = savedDistribution{d.N, convert[number](d.Quantiles)}
		}
		s.Entries = append(s.Entries, saved)
	}
	return s
}

// A number is a float64 for JSON. NaN becomes null.
type number float64

// MarshalJSON writes all digits, so that figures can be reproduced exactly.
func (n number) MarshalJSON() ([]byte, error) {
	if v := float64(n); !math.IsNaN(v) && !math.IsInf(v, 0) {
		return strconv.AppendFloat(nil, v, 'g', -1, 64), nil
	}
	return []byte("null"), nil
}

func convert[T, F ~float64](from []F) []T {
	to := make([]T, len(from))
	for i, v := range from {
		to[i] = T(v)
	}
	return to
}
