// Code generated from the exported names of commit cb0c885. DO NOT EDIT.

// Package released uses every exported name of an earlier version. It has to compile with every later one.
package released

import (
	context "context"
	distlock "github.com/lilith/distlock"
	chaos "github.com/lilith/distlock/chaos"
	sim "github.com/lilith/distlock/chaos/sim"
	testing "testing"
	time "time"
)

func useSim() {
	_ = func(v *sim.Config) {
		is[uint64](&v.Seed)
		is[int](&v.Nodes)
		is[int](&v.Clients)
		is[[]int](&v.Workers)
		is[int](&v.Keys)
		is[int](&v.Permits)
		is[bool](&v.Readers)
		is[time.Duration](&v.Period)
		is[time.Duration](&v.Interval)
		is[time.Duration](&v.Duration)
		is[time.Duration](&v.Calm)
		is[distlock.Config](&v.Library)
		is[time.Duration](&v.Think)
		is[int](&v.Storm)
		is[[]chaos.Planned](&v.Plan)
		is[bool](&v.Month)
		is[bool](&v.Miniredis)
		var _ func() string = v.Command
	}
	var _ func(seed uint64, miniredis bool) sim.Config = sim.Draw
	var _ func(seed uint64) sim.Config = sim.DrawMonth
	var _ func(seed uint64, nodes int, intervals int) sim.Config = sim.DrawSchedule
	var _ func(seed uint64, miniredis bool) sim.Config = sim.DrawSharing
	_ = func(v *sim.Hunt) {
		is[uint64](&v.From)
		is[int](&v.Runs)
		is[bool](&v.Miniredis)
		is[bool](&v.Months)
		is[bool](&v.Sharing)
		is[func(*sim.Totals) bool](&v.Go)
		var _ func() string = v.Command
		var _ func(seed uint64) sim.Config = v.Draw
		var _ func(t *sim.Totals) *chaos.Report = v.Report
		var _ func(t *testing.T) (sim.Totals, *sim.Result, error) = v.Run
	}
	_ = func(v *sim.Isolate) {
		is[int](&v.Client)
		var _ func() chaos.Assumption = v.Breaks
		var _ func(_ context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(w chaos.World) (node string, client string) = v.Target
	}
	var _ func(f func(t *testing.T) (exit int)) = sim.Main
	_ = func(v *sim.Result) {
		is[sim.Config](&v.Config)
		is[*chaos.History](&v.History)
		is[chaos.Verdict](&v.Verdict)
		is[time.Duration](&v.Virtual)
		is[int](&v.HandOvers)
		is[int](&v.Told)
		var _ func() bool = v.OK
		var _ func() *chaos.Report = v.Report
	}
	var _ func(t *testing.T, c sim.Config) (*sim.Result, error) = sim.Run
	var _ func(t *testing.T, found *sim.Result, runs int) (*sim.Result, error) = sim.Shrink
	_ = func(v *sim.Suspend) {
		is[time.Duration](&v.For)
		var _ func() chaos.Assumption = v.Breaks
		var _ func(_ context.Context, w chaos.World) (func(context.Context) error, error) = v.Inject
		var _ func() chaos.Row = v.Row
		var _ func() string = v.String
		var _ func(chaos.World) (node string, client string) = v.Target
	}
	_ = func(v *sim.Totals) {
		is[int](&v.Runs)
		is[int](&v.Faults)
		is[int](&v.Ops)
		is[int](&v.Acquired)
		is[int](&v.Shared)
		is[int](&v.Permits)
		is[int](&v.HandOvers)
		is[int](&v.Told)
		is[time.Duration](&v.Virtual)
		is[int](&v.Overlaps)
		is[int](&v.StaleWrites)
		is[int](&v.LostUpdates)
		is[chaos.Matrix](&v.Matrix)
		is[map[string]int](&v.ByRow)
		var _ func(r *sim.Result) = v.Add
		var _ func(other *sim.Totals) = v.Merge
	}
}
