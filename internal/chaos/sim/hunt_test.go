package sim_test

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/sim"
	"github.com/lilith/distlock/internal/test/tier"
)

const (
	usualSeeds  = 6  // go test tries a few seeds; .ci/long chooses more
	matrixSeeds = 50 // a run of at least so many has to cover the matrix of faults
)

// seedCount returns the value of DISTLOCK_SEEDS, or usual if it is not set. To simulate more
// seeds:
//
//	DISTLOCK_SEEDS=100000 DISTLOCK_SEED=7 go test ./internal/chaos/sim -run TestSimulatedSeeds
func seedCount(t *testing.T, usual int) int {
	const name = "DISTLOCK_SEEDS"
	text := os.Getenv(name)
	if text == "" {
		return usual
	}
	n, err := strconv.Atoi(text)
	require.NoError(t, err, name)
	return n
}

// hunt runs h and fails the test at the first violation. It then prints the fewest faults that
// cause it, and the command that repeats the run.
func hunt(t *testing.T, h sim.Hunt) sim.Totals {
	totals, found, err := h.Run(t)
	require.NoError(t, err)
	t.Logf("%d seeds: %v simulated, %d faults, %d operations, %d leases, %d hand-overs, %d notifications; %d overlaps while an assumption was broken, %d stale writes refused",
		totals.Runs, totals.Virtual, totals.Faults, totals.Ops, totals.Acquired, totals.HandOvers, totals.Told, totals.Overlaps, totals.StaleWrites)
	if found == nil {
		require.Positive(t, totals.Ops, "nothing was simulated")
		return totals
	}
	v := found.Verdict.Violations[0]
	t.Errorf("violation at seed %d: %s: %s", found.Config.Seed, v.Invariant, v.Text)
	smallest, err := sim.Shrink(t, found, 200)
	require.NoError(t, err)
	var plan strings.Builder
	for _, p := range smallest.Config.Plan {
		fmt.Fprintf(&plan, "\n    %v", p)
	}
	t.Fatalf("%d of its %d faults are enough:%s\nto repeat it: %s",
		len(smallest.Config.Plan), len(found.Config.Plan), plan.String(), found.Config.Command())
	return totals
}

// From matrixSeeds on, the test runs further seeds until each fault has met each kind of operation.
func TestSimulatedSeeds(t *testing.T) {
	from, seeds := tier.Seed(t), seedCount(t, usualSeeds)
	if seeds < matrixSeeds {
		hunt(t, sim.Hunt{From: from, Runs: seeds})
		return
	}
	totals := hunt(t, sim.Hunt{From: from, Runs: max(seeds, 500), Go: func(sofar *sim.Totals) bool {
		return sofar.Runs < seeds || len(unreached(sofar)) > 0
	}})
	require.Empty(t, unreached(&totals))
	require.Zero(t, totals.Matrix[history.TLSFailure], "simulations have no TLS")
	require.Positive(t, totals.HandOvers)
	require.Positive(t, totals.Told)
}

func unreached(totals *sim.Totals) (cells []string) {
	for _, row := range history.Rows() {
		for _, column := range history.Columns() {
			if row != history.TLSFailure && column.CanMeet(row) && totals.Matrix[row][column] == 0 {
				cells = append(cells, fmt.Sprintf("%v during %v", column, row))
			}
		}
	}
	return cells
}

func TestSimulatedSeedsHaveEachKindOfLease(t *testing.T) {
	missing := []string{"shared leases", "permits", "group leases", "resumed", "leases with grace", "jobs done", "runs"}
	for seed := uint64(1); seed <= 100 && len(missing) > 0; seed++ {
		c := sim.Draw(seed, false)
		c.Nodes, c.Plan, c.Permits, c.Readers, c.Grace, c.Period = 1, nil, 2, true, 0.25, c.Library.TTL
		r, err := sim.Run(t, c)
		require.NoError(t, err)
		counts := chaos.Counts(r.History)
		missing = slices.DeleteFunc(missing, func(name string) bool { return counts[name] > 0 })
	}
	require.Empty(t, missing)
}

func TestSimulatedSeedsOnMiniredis(t *testing.T) {
	hunt(t, sim.Hunt{
		From: tier.Seed(t), Runs: max(seedCount(t, usualSeeds)/20, 1), Miniredis: true,
	})
}

func TestSimulatedPermitsAndReaders(t *testing.T) {
	t.Run("twin", func(t *testing.T) {
		totals := hunt(t, sim.Hunt{From: tier.Seed(t), Runs: seedCount(t, usualSeeds/2), Sharing: true})
		t.Logf("%d leases were shared, and %d had a permit above 0", totals.Shared, totals.Permits)
		if totals.Runs >= 20 {
			require.Positive(t, totals.Shared)
			require.Positive(t, totals.Permits)
		}
	})
	t.Run("miniredis", func(t *testing.T) {
		hunt(t, sim.Hunt{From: tier.Seed(t), Runs: seedCount(t, 1), Sharing: true, Miniredis: true})
	})
}

// Timers that are due at the same instant change the history of a few seeds, and which seeds depends on the
// code. A random choice would change nearly all.
func TestTheSameSeedGivesTheSameHistory(t *testing.T) {
	tier.Slow(t)
	if tier.Race {
		t.Skip("the race detector randomizes the order of goroutines: run the test without -race")
	}
	const seeds = 12
	var differing []uint64
	for seed := uint64(0); seed < seeds && int(seed)-len(differing) < seeds/2; seed++ { // until half of them have repeated
		if first := historyOf(t, seed); historyOf(t, seed) != first {
			differing = append(differing, seed)
		}
	}
	require.LessOrEqual(t, len(differing), seeds/2, "these seeds gave two histories: %v", differing)
}

func TestAGraceInTheLibrarysConfigIsNoViolation(t *testing.T) {
	for seed := range uint64(12) {
		c := sim.Draw(seed, false)
		c.Library.Grace = c.Library.TTL / 2
		r, err := sim.Run(t, c)
		require.NoError(t, err)
		require.Empty(t, r.Verdict.Violations)
	}
}

func historyOf(t *testing.T, seed uint64) string {
	r, err := sim.Run(t, sim.Draw(seed, false))
	require.NoError(t, err)
	text, err := json.Marshal(r.History)
	require.NoError(t, err)
	require.Greater(t, len(r.History.Ops), 5, "too few operations")
	return string(text)
}

func TestASimulationRecordsItsFaultsAsTheyHappened(t *testing.T) {
	c := sim.Draw(5, false)
	step := c.Duration / 8
	c.Plan = []chaos.Planned{
		{At: step, Fault: chaos.Remember{}},
		{At: step, Fault: chaos.LoseReplies{}},
		{At: 2 * step, For: 4 * step, Fault: chaos.Cut{}},
		{At: 3 * step, For: step, Fault: chaos.Slow{By: time.Millisecond}},
		{At: 5 * step, Fault: chaos.StayDown{Down: step}},
	}
	r, err := sim.Run(t, c)
	require.NoError(t, err)
	require.Equal(t, 3, r.Report().Counts["faults"])
	for _, in := range r.History.Injections[1:] {
		require.Equal(t, step, in.End-in.Start, in.Fault)
	}
}

func TestTheReportsOfASimulationClaimOnlyTheLeasesDuringItsFaults(t *testing.T) {
	h := &history.History{Injections: []history.Injection{
		{Row: history.SlowNode, Start: 2, End: 3},
		{Row: history.SlowNode, Start: 4, End: 5},
		{Row: history.SlowNode, Start: 7, End: 8, Err: "failed"},
	}}
	for at := range time.Duration(20) {
		h.Ops = append(h.Ops, history.Op{Kind: history.OpAcquire, Outcome: history.Done, Start: at, End: at, Resumed: at == 4})
	}
	result := &sim.Result{History: h}
	require.Regexp(t, `^Inconclusive.*\(3 leases, 2 faults`, result.Report().Summary())
	var one, both sim.Totals
	one.Add(result)
	both.Merge(&one)
	both.Merge(&one)
	require.Regexp(t, `^Inconclusive.*\(6 leases, 4 faults`, sim.Hunt{}.Report(&both).Summary())
}
