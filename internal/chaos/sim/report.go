package sim

import (
	"fmt"
	"runtime"
	"time"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/chaos/check"
	"github.com/lilith/distlock/internal/chaos/invariant"
)

// unreachableFaults returns the faults that a simulation cannot have, with the reason.
func unreachableFaults() map[string]string {
	return map[string]string{history.TLSFailure.String(): "a simulated network has no TLS; use embedded nodes or processes"}
}

// unchecked returns the invariants that a simulation does not check, with the reason.
func unchecked(isSharing bool) map[string]string {
	const needsARun = "only a run in real time checks that"
	reasons := map[string]string{invariant.NoLeaks: needsARun, invariant.ForeignData: needsARun}
	if !isSharing {
		reasons[invariant.SafeSharing] = "this simulation has neither permits nor readers"
	}
	return reasons
}

// Report returns a report of the totals of a hunt without violations. It has no history.
func (h Hunt) Report(t *Totals) *report.Report {
	counts := map[string]int{"ops": t.Ops, "acquired": t.Acquired, "faults": t.Faults, "refused": t.Refused}
	counts[check.FaultLeases] = t.LeasesDuringFaults
	for row, n := range t.ByRow {
		counts["fault "+row] = n
	}
	return &report.Report{
		Layer: "simulation", Seed: h.From, Seeds: t.Runs, Command: h.Command(), Version: version(), Began: time.Now(),
		Verdict: history.Verdict{
			Overlaps: t.Overlaps, StaleWrites: t.StaleWrites, LostUpdates: t.LostUpdates,
			JudgedRefusals: t.JudgedRefusals,
		},
		Matrix: &t.Matrix, Unreached: unreachableFaults(), Counts: counts,
		Asked: history.Rows(), Unchecked: unchecked(t.Shared+t.Permits > 0),
		History: &history.History{Elapsed: t.Virtual},
	}
}

func version() map[string]string {
	return map[string]string{"go": runtime.Version(), "os": runtime.GOOS + "/" + runtime.GOARCH}
}

// Report returns the run as a report, in virtual time. It returns nil if r is nil.
func (r *Result) Report() *report.Report {
	if r == nil {
		return nil
	}
	c := &r.Config
	report := &report.Report{
		Layer: "simulation", Seed: c.Seed, Command: c.Command(),
		Version: version(), Began: time.Now(),
		TTL: c.Library.TTL, Guard: c.Library.RestartGuard, NodeTimeout: c.Library.NodeTimeout,
		Verdict: r.Verdict, Matrix: chaos.Reached(r.History), Counts: chaos.Counts(r.History),
		Latency: chaos.Latencies(r.History), History: r.History, Unreached: unreachableFaults(),
		Asked: history.Rows(), Unchecked: unchecked(c.sharing()),
	}
	report.Counts[check.FaultLeases] = check.LeasesDuringFaults(r.History)
	if c.Library.NoFencing {
		report.Unchecked[invariant.RisingTokens], report.Unchecked[invariant.NoStaleWrite] = "NoFencing is set", "NoFencing is set"
	}
	if c.Period == 0 {
		report.Unchecked[invariant.OneSuccess] = "this seed has no job"
	}
	for i := range c.Nodes {
		report.Nodes = append(report.Nodes, fmt.Sprintf("node-%d", i+1))
	}
	for i := range c.Clients {
		report.Clients = append(report.Clients, fmt.Sprintf("client-%d", i+1))
	}
	return report
}
