package chaos

import (
	"fmt"
	"slices"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/check"
	"github.com/lilith/distlock/internal/chaos/phrase"
	"github.com/lilith/distlock/internal/chaos/stall"
)

// doubts returns Report.Doubts. The headline has only the first, so causes come before their effects.
func (r *run) doubts() []string {
	all := r.checked.doubts()
	if slices.ContainsFunc(r.world.login, lacksPassword) {
		all = append(all, `A URL has a user but no password, so the run was made as the user "default"`)
	}
	if r.o.Clients == 1 {
		all = append(all, "The only client had no competitor")
	}
	if r.o.Duration < 2*r.o.TTL {
		all = append(all, "Faults were injected for less than two TTLs")
	} else if r.nemesis.Injected() > 0 && r.gaps.tooLong(r.o.TTL) {
		text := fmt.Sprintf("No lease was acquired for %v of the faults", phrase.Duration(r.gaps.longest))
		if r.o.Guard > 2*r.o.TTL {
			text += "; restarted nodes abstain for the RestartGuard, so test with a TTL near it"
		}
		all = append(all, text)
	}
	leases, wanted := r.archive.counts[check.FaultLeases], r.o.wantedLeases()
	if leases < wanted && r.nemesis.Injected() > 0 { // without a fault, the report names that as the cause
		all = append(all, fmt.Sprintf(
			"The run needs %d leases, and had %d during its faults: use a longer duration or an idle machine", wanted, leases))
	}
	late := r.nemesis.late.Load()
	overran := r.gaps.total-r.overtime > 2*(r.o.Duration+2*r.o.TTL)+aimWithin // the last fault may last two TTLs
	if late > int64(r.nemesis.Injected())/2 || late > 0 && overran {
		all = append(all, "The run skipped "+phrase.Plural(int(late), "fault")+
			" because earlier ones took too long, as on a busy machine or a database with many keys")
	}
	if r.archive.limits.LiveWithin == 0 {
		all = append(all, "The machine was too busy to tell whether locks recover after the faults")
	}
	wasInjected := func(row history.Row) bool { return r.archive.counts["fault "+row.String()] > 0 }
	if missed := slices.DeleteFunc(rowsOf(r.o.Kinds), wasInjected); len(missed) > 0 {
		all = append(all, "Faults that were asked for were "+phrase.Missed(missed, wasInjected))
	}
	if !r.archive.hasMetFault && r.nemesis.Injected() > 0 {
		all = append(all, "No operation has met a fault: use a longer duration")
	}
	return all
}

// leaseGaps measures the times without a new lease while faults are injected. Faults in such a time
// test no holder.
type leaseGaps struct {
	leases                  int           // at the last sample
	total, current, longest time.Duration // all sampled time; since the last lease; the maximum of that
}

// sample records the number of leases, elapsed after the last sample.
func (g *leaseGaps) sample(leases int, elapsed time.Duration) {
	g.total += elapsed
	if g.current += elapsed; leases > g.leases {
		g.leases, g.current = leases, 0
	}
	g.longest = max(g.longest, g.current)
}

// tooLong reports whether a gap took all of the time, or most of it and more than one phase of a plan
// explains.
func (g *leaseGaps) tooLong(ttl time.Duration) bool {
	const phaseTTLs = 5 // with its last fault
	return g.longest > 0 && g.longest == g.total || g.longest > max(g.total/2, phaseTTLs*ttl)
}

// slack returns the tolerance for late operations and signals.
func (r *run) slack() time.Duration { return max(check.UsualSlack, stall.Allowance(r.stalls.Worst())) }

// delayed reports whether healthy nodes may have missed their timeout recently. A request through a proxy and
// its answer wake about six goroutines, and each may be late.
func (r *run) delayed() bool {
	return 6*r.stalls.Recent() > min(r.shared.Config.Locker.NodeTimeout, 2*check.UsualSlack)
}
