package chaos

import (
	"slices"

	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/chaos/scenario"
)

// unchecked is Report.Unchecked.
type unchecked map[string]string

// addIf notes that invariants were not checked, unless they have a reason already.
func (u unchecked) addIf(applies bool, reason string, invariants ...string) {
	for _, number := range invariants {
		if applies && u[number] == "" {
			u[number] = reason
		}
	}
}

// needExpiry has the invariants that servers break if their keys do not expire.
var needExpiry = []string{invariant.NoLeftovers, invariant.Recovery, invariant.TrueResults, invariant.OneSuccess}

// unchecked returns the invariants that the random faults could not check.
func (r *run) unchecked(stopped string) unchecked {
	u, counts := make(unchecked), r.archive.counts
	u.addIf(stopped != "", "the run ended early", invariant.NoLeftovers, invariant.Recovery, invariant.NoLeaks, invariant.BoundedKeys)
	u.addIf(len(r.checked.timeless) > 0, "keys do not expire on these servers", needExpiry...)
	u.addIf(r.archive.limits.LiveWithin == 0, "the machine was too busy", invariant.Recovery)
	u.addIf(r.o.Config.NoFencing, "NoFencing is set", invariant.RisingTokens, invariant.NoStaleWrite)
	u.addIf(counts["extended"]+counts["renewed"] == 0, "no lease was extended under random faults", invariant.SafeExtension)
	u.addIf(counts["signals"] == 0, "no lease was lost under random faults", invariant.TimelySignal)
	u.addIf(counts["jobs done"] == 0, "no job succeeded under random faults", invariant.OneSuccess)
	u.addIf(counts["permits"]+counts["shared leases"] == 0, "no permit or reader had random faults", invariant.SafeSharing)
	return u
}

// noteUnchecked completes Report.Unchecked once the report has its scenarios.
func (d *deployment) noteUnchecked() {
	u := unchecked(d.report.Unchecked)
	if u == nil {
		u = make(unchecked)
		u.addIf(true, "only random faults check that", invariant.NoLeaks)
	}
	wasAimed := slices.ContainsFunc(d.report.Scenarios, func(s report.Scenario) bool {
		return s.Name == scenario.Aimed && s.Outcome != report.NotRun
	})
	u.addIf(d.o.hasServers(), "only a run on its own nodes checks that", invariant.ForeignData)
	u.addIf(!wasAimed, "that needs a completed scenario aimed-faults", invariant.ForeignData)
	d.report.Unchecked = u
	if len(u) == 0 {
		d.report.Unchecked = nil // as after a round trip through JSON
	}
}
