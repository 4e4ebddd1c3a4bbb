package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/check"
)

// A Hunt is a search for violations in consecutive seeds.
type Hunt struct {
	From      uint64 // the first seed
	Runs      int
	Miniredis bool
	Months    bool // use DrawMonth instead of Draw
	Sharing   bool // use DrawSharing instead of Draw, unless Months is set

	// Go, if not nil, is called after each run with the totals so far. The hunt ends if it returns
	// false.
	Go func(*Totals) bool
}

// Totals are sums over several runs.
type Totals struct {
	Runs        int            `json:"runs"`
	Faults      int            `json:"faults"`
	Ops         int            `json:"ops"`
	Acquired    int            `json:"acquired"`
	Shared      int            `json:"shared,omitempty"`  // of Acquired
	Permits     int            `json:"permits,omitempty"` // of Acquired: permits above 0
	HandOvers   int            `json:"handOvers"`         // once for each node
	Told        int            `json:"told"`              // notifications of other processes, once for each node
	Virtual     time.Duration  `json:"virtual"`           // total virtual time
	Overlaps    int            `json:"overlaps"`
	StaleWrites int            `json:"staleWrites"`
	LostUpdates int            `json:"lostUpdates"`
	Matrix      history.Matrix `json:"matrix"`
	ByRow       map[string]int `json:"byRow"` // number of faults by row

	Refused        int `json:"refused,omitempty"`
	JudgedRefusals int `json:"judgedRefusals,omitempty"`

	// LeasesDuringFaults counts the leases between the start of a run's first fault and the end of its last.
	LeasesDuringFaults int `json:"leasesDuringFaults,omitempty"`
}

// Add adds the result of one run.
func (t *Totals) Add(r *Result) {
	t.Runs++
	t.Virtual += r.Virtual
	t.Ops += len(r.History.Ops)
	t.HandOvers += r.HandOvers
	t.Told += r.Told
	if t.ByRow == nil {
		t.ByRow = make(map[string]int)
	}
	for i := range r.History.Injections {
		if r.History.Injections[i].Err == "" {
			t.Faults++
			t.ByRow[r.History.Injections[i].Row.String()]++
		}
	}
	for i := range r.History.Ops {
		if o := &r.History.Ops[i]; o.Kind == history.OpAcquire && o.Outcome == history.Done {
			t.Acquired++
			if o.Shared {
				t.Shared++
			}
			t.Permits += min(o.Permit, 1)
		}
	}
	t.LeasesDuringFaults += check.LeasesDuringFaults(r.History)
	t.Refused += chaos.Counts(r.History)["refused"]
	t.JudgedRefusals += r.Verdict.JudgedRefusals
	t.Overlaps += r.Verdict.Overlaps
	t.StaleWrites += r.Verdict.StaleWrites
	t.LostUpdates += r.Verdict.LostUpdates
	t.Matrix.Add(chaos.Reached(r.History))
}

// Merge adds the totals of other runs.
func (t *Totals) Merge(other *Totals) {
	t.Runs += other.Runs
	t.Faults += other.Faults
	t.Ops += other.Ops
	t.Acquired += other.Acquired
	t.LeasesDuringFaults += other.LeasesDuringFaults
	t.Shared += other.Shared
	t.Permits += other.Permits
	t.HandOvers += other.HandOvers
	t.Told += other.Told
	t.Virtual += other.Virtual
	t.Refused += other.Refused
	t.JudgedRefusals += other.JudgedRefusals
	t.Overlaps += other.Overlaps
	t.StaleWrites += other.StaleWrites
	t.LostUpdates += other.LostUpdates
	t.Matrix.Add(&other.Matrix)
	if t.ByRow == nil {
		t.ByRow = make(map[string]int)
	}
	for row, n := range other.ByRow {
		t.ByRow[row] += n
	}
}

// Draw returns the run for a seed of this hunt.
func (h Hunt) Draw(seed uint64) Config {
	if h.Months {
		return DrawMonth(seed)
	}
	if h.Sharing {
		return DrawSharing(seed, h.Miniredis)
	}
	return Draw(seed, h.Miniredis)
}

// Command returns the command line that repeats the hunt. With Sharing it is a test of this package,
// which runs in the library's repository.
func (h Hunt) Command() string {
	if h.Sharing && !h.Months {
		server := "twin"
		if h.Miniredis {
			server = "miniredis"
		}
		return fmt.Sprintf("DISTLOCK_SEED=%d DISTLOCK_SEEDS=%d go test ./internal/chaos/sim -run PermitsAndReaders/%s",
			h.From, h.Runs, server)
	}
	command := fmt.Sprintf("distlock chaos --simulate --seed %d --seeds %d", h.From, h.Runs)
	if h.Miniredis {
		command += " --miniredis"
	}
	if h.Months {
		command += " --months"
	}
	return command
}

// Run runs the seeds until one violates an invariant. It returns the result for that seed, or nil
// if there is none.
func (h Hunt) Run(t *testing.T) (Totals, *Result, error) {
	var totals Totals
	for i := range h.Runs {
		r, err := Run(t, h.Draw(h.From+uint64(i)))
		if err != nil {
			return totals, nil, err
		}
		totals.Add(r)
		if !r.OK() {
			return totals, r, nil
		}
		if h.Go != nil && !h.Go(&totals) {
			break
		}
	}
	return totals, nil, nil
}

// Shrink removes as many faults from a run as it can without losing the violation of the same
// invariant, and returns the smallest run. It makes at most the given number of runs.
func Shrink(t *testing.T, found *Result, runs int) (*Result, error) {
	best := found
	invariant := found.Verdict.Violations[0].Invariant
	for size := len(best.Config.Plan); size > 0; {
		shrunk := false
		for at := 0; at < len(best.Config.Plan); {
			if runs == 0 {
				return best, nil
			}
			runs--
			c := best.Config
			c.Plan = slices.Delete(slices.Clone(c.Plan), at, min(at+size, len(c.Plan)))
			r, err := Run(t, c)
			if err != nil {
				return best, err
			}
			if slices.ContainsFunc(r.Verdict.Violations, func(v history.Violation) bool { return v.Invariant == invariant }) {
				best, shrunk = r, true // the faults after the deleted ones are at this index now
			} else {
				at += size
			}
		}
		if size == 1 && !shrunk {
			break
		}
		size = max(size/2, 1)
		if len(best.Config.Plan) == 0 {
			break
		}
	}
	return best, nil
}
