package explore

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

// This file has a master with two replicas, of which one confirms each write. node.replicas has that one. The other
// one lags, so its data is one of the node's snapshots. The programs of promotions_test.go meet the same failovers, but no
// replica confirms their writes.

var failovers = []*fault{
	{"lagging-replica-promoted", failoverFaults, mayFailOver, func(s step) { s.node.promote(s.node.beforeLastGrant, 0, 0) }},
	{"old-master-goes-on-serving", failoverFaults, mayFailOver, func(s step) { s.node.promote(s.node.lagging(), 0, forever) }},
	{"replica-comes-over-late", failoverFaults, mayFailOver, func(s step) {
		s.node.promote(s.node.current(), ttl+time.Second, ttl+3*time.Second)
	}},
	{"failover-and-back", failoverFaults, mayFailOver, func(s step) { s.node.server.Promote(); s.node.forget(s.node.beforeLastGrant) }},
	{"flush", failoverFaults, mayFlush, func(s step) { s.node.forget(nil) }},
}

// mayFailOver reports whether the last failover is complete. Otherwise the next one could return to a master that
// has not copied its successor's data, which the guarantee excludes.
func mayFailOver(s step) bool {
	return mayRestart(s) && s.w.now() >= s.node.aloneUntil && (s.w.program.replicas == 0 || s.node.isSettled())
}

// mayFlush is false for the programs with promotions, because only the guard covers a flush.
func mayFlush(s step) bool { return mayRestart(s) && s.w.program.replicas == 0 }

// promote makes a replica with the given entries the master. The other replica stays with the old master for
// comesOver, and the first process for serves.
func (n *node) promote(entries []entry, comesOver, serves time.Duration) {
	old, now := *n, n.w.now()
	old.server, old.replicas, old.released = n.server.Clone(), slices.Clone(n.replicas), maps.Clone(n.released)
	old.aloneFrom, old.servesUntil = now+comesOver, now+serves
	n.former, n.aloneUntil = &old, now+comesOver
	n.server = old.server.Successor()
	n.server.Published = n.publish
	old.handOverConnections(serves)
	n.forget(entries)
}

// forget leaves the master and its replicas with only the given entries.
func (n *node) forget(entries []entry) {
	if n.w.program.replicas > 0 {
		n.beginPromotion(entries)
		return
	}
	if guard := n.w.program.cfg.FailoverGuard; guard > 0 {
		n.guardBegins = max(n.w.now(), n.aloneUntil)
		n.excludedUntil = n.guardBegins + onFastClock(guard)
	}
	n.w.hasLostKeys, n.w.hasLostOtherKeys = true, true
	n.owe(n.replicas[0])
	n.load(entries)
	n.replicas[0] = n.stored
}

// noteGuardOf lengthens the exclusion if r is an attempt of a process with a longer guard, and has come in time.
func (n *node) noteGuardOf(r *request) {
	if guard := r.process.cfg.FailoverGuard; guard > 0 && r.script == "acquire" && n.w.now() < n.excludedUntil {
		n.excludedUntil = max(n.excludedUntil, n.guardBegins+onFastClock(guard))
	}
}

// owe notes confirmed entries that the master may lack. Only its guard protects the leases among them.
func (n *node) owe(confirmed []entry) {
	for _, e := range confirmed {
		if n.excludedUntil > 0 && e.isLock() && !strings.HasSuffix(e.value, completed) {
			e.end = min(e.end, n.excludedUntil+ms)
		}
		n.taken = append(n.taken, e)
	}
}

func (n *node) connectedReplicas() int {
	if n.w.now() < n.aloneUntil || n.w.now() >= n.aloneFrom {
		return 0
	}
	return max(len(n.replicas), n.w.program.replicas)
}

var failsOver = distlock.Config{MinReplicas: 1, FailoverGuard: ttl}

var failoverPrograms = []*program{
	{name: "failover", nodes: 1, cfg: failsOver, faults: failoverFaults, play: holdsBeyondTheGuard},
	{name: "failover-unlisted", nodes: 1, cfg: failsOver, faults: failoverFaults, hidesReplicas: true, play: holdsBeyondTheGuard},
	{name: "failover-kinds", nodes: 1, cfg: failsOver, faults: failoverFaults, notifies: true, play: func(w *world) {
		a, b := startsTheGuard(w), w.process()
		w.start(5*ms, func() {
			b.do(reader, briefly, tries)
			b.do(permit, briefly, tries)
			b.do(k, briefly, withWait(time.Second))
		})
		a.once(k, 100*ms, works(50*ms), tries)
	}},
	{name: "failover-two-guards", nodes: 1, cfg: failsOver, faults: failoverFaults, play: func(w *world) {
		short, long := startsTheGuard(w), w.processWith(distlock.Config{MinReplicas: 1, FailoverGuard: 2 * ttl})
		time.Sleep(ttl) // The first use is over for the longer guard, too.
		short.do(j, briefly, tries)
		long.do(k, briefly, tries)
		time.Sleep(ttl + 500*ms)
		short.do(k, briefly, tries)
	}},
	{name: "failover-quorum", nodes: 3, cfg: failsOver, faults: failoverFaults, play: func(w *world) {
		a, b := startsTheGuard(w), w.process(1, 2)
		w.apply(func() { a.links[2].downUntil = forever })
		w.start(20*ms, func() { b.do(k, briefly, withDeadline(4*ms)) })
		a.do(k, works(30*ms), tries)
	}},
}

func holdsBeyondTheGuard(w *world) {
	a, b := startsTheGuard(w), w.process()
	for _, at := range []time.Duration{20 * ms, ttl - 700*ms, ttl + 1500*ms} {
		w.start(at, func() { b.do(k, briefly, tries) })
	}
	a.do(k, func(ctx context.Context) error {
		_ = distlock.FromContext(ctx).Extend(ctx, 2*ttl) // It is refused, as it would outlast the guard.
		return works(ttl + 2*time.Second)(ctx)
	}, tries)
}

// startsTheGuard returns a new process when the guard of its first use is over.
func startsTheGuard(w *world) *process {
	p := w.process()
	p.do(j, briefly, tries)
	time.Sleep(ttl + 10*ms)
	return p
}

func TestEachFailoverGivesTwoOwnersWithoutTheGuard(t *testing.T) {
	control := *failoverPrograms[0]
	control.cfg.FailoverGuard, control.cfg.NoRecovery = 0, true
	control.requireTwoOwners(t, failovers)
}

// requireTwoOwners requires that each of the faults alone gives a lock two owners at some step.
func (p *program) requireTwoOwners(t *testing.T, each []*fault) {
	plans := p.try(t, nil).longerPlans()
	for _, f := range each {
		require.True(t, slices.ContainsFunc(plans, func(faults plan) bool {
			w := &world{program: p, plan: faults}
			if faults[0].fault == f {
				synctest.Test(t, func(*testing.T) { w.run() })
			}
			return strings.Contains(w.violation, "has two owners")
		}), f.name)
	}
}

func TestAWaiterSleepsThroughTheGuardAndWakesAtItsEnd(t *testing.T) {
	for _, l := range []lock{k, reader, permit} {
		for alone := time.Duration(0); alone < 12*time.Second; alone += 700 * ms {
			var hasReplica time.Duration
			var before, requests int
			p := &program{nodes: 1, cfg: failsOver, notifies: true, hasNoDelays: true, play: func(w *world) {
				waiter := startsTheGuard(w)
				w.apply(func() {
					w.nodes[0].promote(nil, alone, 0)
					hasReplica = w.now() + alone
					w.after(alone, func() { before = len(w.choices) })
				})
				waiter.do(l, func(context.Context) error {
					w.apply(func() { requests = len(w.choices) - before })
					return nil
				}, withWait(time.Minute))
			}}
			w := p.try(t, nil)
			require.Less(t, w.holders[0].began-hasReplica, ttl+time.Second)
			require.LessOrEqual(t, requests, 7, "four during the guard, a search for a permit, the grant and its confirmation")
		}
	}
}
