package explore

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/rig/twin"
)

// This file is the part of the specification for a failover without a guard, and has its programs. A promotion is a reboot with
// a longer pause, so the rules of recovery_test.go hold for it. The time that a process stays with the old master counts
// against that pause.

const (
	promotionPause = 4 * time.Second
	clientsMove    = 2 * time.Second // after a planned failover

	longestDistrust = promotionPause + 550*ms // for which one attempt waits on a master that may have been replaced
)

var furtherFailovers = []*fault{
	{"old-master-serves-for-a-while", promotionFaults, mayFailOver, func(s step) { s.node.promote(s.node.lagging(), 0, clientsMove) }},
	{"only-new-connections-move", promotionFaults, mayFailOver, func(s step) {
		s.node.promote(s.node.lagging(), 0, clientsMove)
		s.node.former.dialsUntil = s.w.now()
	}},
	{"old-master-is-cut-off", promotionFaults, withSentinels(mayFailOver), func(s step) { s.node.cutOff(3 * time.Second) }},

	// Hasty Sentinels leave too little time for a process that has yet to subscribe to their hellos.
	{"subscriber-is-cut-off-with-it", promotionFaults, withSentinels(hasASubscriber), func(s step) { s.node.cutOff(time.Second) }},
}

// staleConnection is for a pool that has left the old master, but still has a connection to it.
var staleConnection = &fault{"request-reaches-the-old-master", promotionFaults, hasJustMoved, func(s step) {
	s.request.opened = 0
	s.w.noteDelay(s.request, ms, true)
}}

// hasJustMoved is true while the first process has time to make up for such a request. After that, it is true only for an
// acquisition of a process that has seen the replica leave and take over, and so must shun the old master.
func hasJustMoved(s step) bool {
	old, now := s.node.former, s.w.now()
	if old == nil || !decides(s) || s.request.process.index > 0 || now < old.servesUntil || now >= old.keepsUntil {
		return false
	}
	knowsBoth := old.hasShownReplica && old.showedItMissing < old.servesUntil && s.node.hasShownReplica &&
		s.node.reboot.at == old.replacedAt
	return now < old.replacedAt+promotionPause-timeToRestore || knowsBoth && s.request.newToken() != ""
}

// absences are the faults that must cost nothing, unless both a replica and the Sentinels are away.
var absences = []*fault{
	{"replica-dies", promotionFaults, withSentinels(hasItsReplica), func(s step) { s.node.goneFrom = s.w.now() }},
	{"replica-hangs", promotionFaults, withSentinels(hasItsReplica), func(s step) { s.node.hangsFrom = s.w.now() }},
	{"sentinels-fall-silent", promotionFaults, withSentinels(hearsSentinels), func(s step) { s.node.silentFrom = s.w.now() }},
}

func withSentinels(fits func(step) bool) func(step) bool {
	return func(s step) bool { return s.w.program.sentinels > 0 && fits(s) }
}

func hasASubscriber(s step) bool {
	return mayFailOver(s) && s.node.subscription != nil && !s.node.subscription.isClosed.Load()
}

func hasItsReplica(s step) bool {
	return mayRestart(s) && min(s.node.hangsFrom, s.node.goneFrom) == forever
}

func hearsSentinels(s step) bool { return mayRestart(s) && s.node.silentFrom == forever }

// isSettled reports whether n can fail over: it has a replica to promote and its Sentinels, and no process is with an old master.
func (n *node) isSettled() bool {
	return min(n.goneFrom, n.silentFrom) == forever && (n.former == nil || n.w.now() >= n.former.servesUntil)
}

// cutOff parts n and the first process from the replicas and the Sentinels, which replace n after downAfter.
func (n *node) cutOff(downAfter time.Duration) {
	now := n.w.now()
	n.readAcks()
	n.hangsFrom, n.silentFrom = min(n.hangsFrom, now), now
	n.w.after(downAfter, func() { n.promote(n.lagging(), 0, forever) })
}

// beginPromotion leaves n, which has just been promoted, with only the given entries.
func (n *node) beginPromotion(entries []entry) {
	w, earlier := n.w, len(n.taken)
	n.taken, w.hasLostKeys = append(n.taken, n.current()...), true
	n.replication = newReplication()
	n.load(entries)
	n.acks[0] = ack{w.now(), n.server.Offset(), n.stored}
	n.acks[1] = n.acks[0]
	if w.program.recovers() {
		n.beginPause(earlier, promotionPause)
	}
	if w.afterFailover != nil {
		w.start(50*ms, w.afterFailover)
		w.afterFailover = nil
	}
}

// oweUnconfirmed notes what the old master has after r, and n may lack. After the pause, that no longer counts for a process
// whose leases are protected.
func (n *node) oweUnconfirmed(r *request) {
	if b := n.reboot; b == nil || n.w.now() < b.at+onFastClock(b.pause) || !b.protects(r.process) || n.w.mayOverlap {
		n.taken = append(n.taken, r.node.stored...)
	}
}

// leftAt returns when p has left the node's previous process or master.
func (b *reboot) leftAt(p *process) time.Duration {
	if p.index == 0 {
		return b.movesAt
	}
	return b.at
}

// isWarned is rule 1 for a process that stays with an old master that has Sentinels. After the pause, it relies on nothing that the
// new master lacks, provided that the old one has once shown it the replica, answers it without a delay, and one of these holds:
//
//   - The Sentinels are cut off too.
//   - The replica has left, and the process has seen that within a second. One that has a lease does.
//   - The replica has been late since before its promotion, and the process has seen that as soon.
func (b *reboot) isWarned(p *process) bool {
	if b.node.w.program.sentinels == 0 || b.leftAt(p) == b.at {
		return false
	}
	old := b.former
	isCutOff, wasMissing := old.silentFrom < forever, old.missingFrom() <= old.replacedAt
	hasEvidence := isCutOff || wasMissing && old.showedItMissing <= old.replacedAt+time.Second
	return old.hasShownReplica && b.delays[p] == 0 && hasEvidence
}

// leavesNoTimeToMove reports whether the old master has missed the replica since before its promotion. A process that is still
// there cannot tell for how long the pause has been running.
func (b *reboot) leavesNoTimeToMove() bool {
	return b.node.w.program.sentinels > 0 && b.movesAt > b.at && b.former.hangsFrom < b.former.replacedAt
}

// hasTwoMarkers reports whether a process was refused the marker of the others. Each marker then dates the promotion anew, so
// a holder without fencing cannot tell that the pause is over.
func (b *reboot) hasTwoMarkers() bool {
	return b.node.w.program.cfg.NoFencing && len(slices.Compact(slices.Clone(b.markers))) > 1
}

// looksCutOff reports whether a master lacks both a replica and its Sentinels. That stops locks, even if it has no successor.
func (w *world) looksCutOff() bool {
	lacksBoth := func(n *node) bool { return n != nil && max(min(n.hangsFrom, n.goneFrom), n.silentFrom) < forever }
	return slices.ContainsFunc(w.nodes, func(n *node) bool { return lacksBoth(n) || lacksBoth(n.former) })
}

// mayDistrust reports whether p has a reason to take its master for replaced.
func (w *world) mayDistrust(p *process) bool {
	staysLong := func(b *reboot) bool { return b.leftAt(p) > b.at+clientsMove }
	return w.program.sentinels > 0 && (w.looksCutOff() || slices.ContainsFunc(w.reboots, staysLong))
}

// isUndisturbed reports whether the program has replicas, and nothing has gone wrong but failovers and absences.
func (w *world) isUndisturbed() bool {
	return w.program.replicas > 0 && len(w.delayed) == 0 && !w.mayOverlap && w.outage.until == 0
}

// Rule 7 for replicas and Sentinels: the absence of either costs no lease, and neither does a promotion that the holder follows.
// isHeld is for the end of work that its term or its renewals should cover.
func (w *world) checkLeaseOutlastsFailovers(isHeld bool) {
	if w.isUndisturbed() && !isHeld && !w.mayLoseLeases() {
		w.violate("rule 7: a lease has ended, although its holder has reached the master")
	}
}

// noteWhatDelaysCalls notes a refusal, and the first question for the marker of a promotion.
func (w *world) noteWhatDelaysCalls(r *request, value any) {
	answer, _ := withoutEpoch(value).([]any)
	if b := r.node.reboot; b != nil && r.script == "date" && len(answer) > 0 && answer[0] != "elsewhere" {
		b.dated, b.markers = min(b.dated, w.now()), append(b.markers, r.keys[0])
	}
	for c := range r.process.calls {
		c.wasRefused = c.wasRefused || len(answer) > 0 && answer[0] == "refused"
	}
}

// Rule 7 for a call: it gets a free lock at once, unless the pause of a promotion runs. That counts from the first process to
// notice. Only a process that has used the old master may count for itself, until the promotion is a TTL old.
func (w *world) checkNoNeedlessPause(c *call) {
	mayPause := slices.ContainsFunc(w.reboots, func(b *reboot) bool {
		if c.process.started > b.at && b.leftAt(c.process) == b.at {
			return c.began < b.dated+promotionPause
		}
		return c.began < b.dated+ttl+time.Second
	})
	isFree := !c.wasRefused && !c.hadCompany
	if w.isUndisturbed() && isFree && w.now()-c.began > prompt && !mayPause && !w.mayDistrust(c.process) {
		w.violate("rule 7: the call from %v has waited for a free lock", c.began)
	}
}

// challenges has a new process ask for l just after the first promotion, and again when a lease from before it has expired.
func challenges(w *world, l lock) {
	w.apply(func() {
		w.afterFailover = func() {
			p := w.process()
			w.start(ttl+100*ms, func() { p.do(l, briefly, tries) })
			p.do(l, briefly, tries)
		}
	})
}

// ticks gives the plans so many steps, an interval apart. It does not wait.
func ticks(w *world, steps int, interval time.Duration) {
	w.start(interval, func() {
		for range steps {
			w.pause(interval)
		}
	})
}

// failsOverAfter promotes an empty replica of the first node after a time. It does not wait.
func failsOverAfter(w *world, after, serves time.Duration) {
	w.start(after, func() {
		w.apply(func() {
			if n := w.nodes[0]; n.isSettled() && w.now() >= n.aloneUntil {
				n.promote(nil, 0, serves)
			}
		})
	})
}

var (
	outlastsAFailover = works(ttl + 2*time.Second)
	unfenced          = distlock.Config{NoFencing: true}
)

var promotionPrograms = []*program{
	// These get each failover at each step.
	{name: "promotion", nodes: 1, replicas: 1, faults: failoverFaults, play: leadsThroughAFailover},
	{name: "promotion-without-renewal", nodes: 1, replicas: 1, cfg: unfenced, faults: failoverFaults, play: func(w *world) {
		challenges(w, reader)
		ticks(w, 2, 350*ms)
		holds(w.process(), k, 5*time.Second)
	}},
	{name: "promotion-of-readers", nodes: 1, replicas: 2, faults: failoverFaults, play: func(w *world) {
		a, b := w.process(), w.process()
		challenges(w, k)
		w.start(5*ms, func() { holds(b, reader, 4500*ms) })
		a.do(reader, works(4500*ms))
	}},
	{name: "promotion-of-permits", nodes: 1, replicas: 1, faults: failoverFaults, play: func(w *world) {
		a, b := w.process(), w.process()
		challenges(w, permit)
		w.start(5*ms, func() { holds(b, permit, 4500*ms) })
		holds(a, permit, 4500*ms)
	}},
	{name: "promotion-and-once", nodes: 1, replicas: 1, faults: failoverFaults, play: func(w *world) {
		p := w.process()
		p.once(k, 50*ms, works(100*ms))
		time.Sleep(100 * ms)
		p.once(k, period, works(2500*ms))
	}},
	{name: "promotion-and-hand-over", nodes: 1, replicas: 1, faults: failoverFaults, play: func(w *world) {
		p := w.process()
		challenges(w, k)
		w.start(5*ms, func() { p.do(k, works(4500*ms)) })
		p.do(k, briefly)
	}},
	{name: "promotion-of-a-first-replica", nodes: 1, replicas: 1, faults: failoverFaults, play: func(w *world) {
		p, n := w.process(), w.nodes[0]
		w.apply(func() {
			n.aloneUntil = time.Second
			n.server.Restart(n.clock()-time.Hour, twin.Lost) // It has never had a replica.
		})
		p.do(j, briefly, tries)
		time.Sleep(3 * time.Second)
		p.do(k, briefly, tries)
	}},
	{name: "promotion-in-a-quorum", nodes: 3, replicas: 1, faults: failoverFaults, play: func(w *world) {
		a, b := w.process(0, 1), w.process(1, 2)
		w.start(100*ms, func() { b.do(k, briefly, tries) })
		w.start(300*ms, func() { isCutOff(a, ttl) })
		holds(a, k, 5*time.Second)
	}},

	// These begin with a failover, and get the other faults too.
	{name: "promotion-before-an-extension", nodes: 1, replicas: 1, faults: failoverFaults, play: extendsOnTheOldMaster},
	{name: "promotion-and-a-stale-connection", nodes: 1, replicas: 1, faults: failoverFaults, play: func(w *world) {
		p := w.process()
		failsOverAfter(w, 100*ms, clientsMove)
		holds(p, j, 2600*ms)
		time.Sleep(4500 * ms)
		p.do(k, briefly, tries)
	}},
	{name: "promotion-long-ago", nodes: 1, replicas: 1, faults: failoverFaults, play: func(w *world) {
		w.apply(func() { w.nodes[0].promote(nil, 0, 0) })
		time.Sleep(time.Minute)
		w.process().do(j, briefly, tries)
		w.process().do(k, works(600*ms), tries)
	}},
	{name: "promotion-and-deletion", nodes: 1, replicas: 1, faults: failoverFaults, play: isDeletedAfterAPromotion},
	{name: "promotion-without-the-holder", nodes: 1, replicas: 1, cfg: unfenced, faults: failoverFaults, play: func(w *world) {
		a := w.process()
		failsOverAfter(w, 100*ms, 0)
		w.start(101*ms, func() {
			isCutOff(a, 4300*ms)
			w.process().do(k, briefly, tries)
		})
		holds(a, k, 5*time.Second)
	}},

	// Sentinels.
	{name: "sentinels", nodes: 1, replicas: 1, sentinels: 3, faults: failoverFaults, play: leadsThroughAFailover},
	{name: "sentinels-and-callers", nodes: 1, replicas: 2, sentinels: 3, faults: failoverFaults, play: func(w *world) {
		p := w.process()
		challenges(w, j)
		w.start(5500*ms, func() { w.process().do(k, briefly, tries) })
		w.start(6*time.Second, func() { p.do(j, briefly, tries) })
		w.start(0, func() { p.do(j, works(100*ms)) })
		holds(p, k, 5*time.Second)
	}},
	{name: "sentinels-and-a-rare-caller", nodes: 1, replicas: 1, sentinels: 3, faults: failoverFaults, play: func(w *world) {
		p := w.process()
		challenges(w, k)
		p.do(j, briefly, tries)
		for _, d := range []time.Duration{3 * time.Second, 1200 * ms, 1100 * ms, 700 * ms} {
			w.pause(d)
		}
		p.do(k, works(5*time.Second), tries)
	}},
	{name: "sentinels-and-a-long-lease", nodes: 1, replicas: 1, sentinels: 3, faults: failoverFaults, play: func(w *world) {
		h := w.process().acquire(k, withTTL(3*ttl/2))
		for _, d := range []time.Duration{2600 * ms, 4600 * ms} { // The replica has the first term before the first extension.
			time.Sleep(d)
			_ = h.Extend(background, 2*ttl)
		}
		time.Sleep(2 * time.Second)
		_ = h.Release(background)
	}},
	{name: "sentinels-after-a-promotion", nodes: 1, replicas: 1, sentinels: 3, faults: failoverFaults, play: func(w *world) {
		failsOverAfter(w, 2100*ms, 0) // The replica of the old master has had the key, but that of the new one will not get it.
		w.start(2700*ms, func() { w.pause(0) })
		h := w.process().acquire(k, withTTL(2*ttl))
		time.Sleep(10 * time.Second)
		_ = h.Release(background)
	}},
	{name: "sentinels-after-close", nodes: 1, replicas: 1, sentinels: 3, faults: failoverFaults, play: func(w *world) {
		p := w.process()
		p.do(k, func(ctx context.Context) error {
			w.apply(func() { p.closed = w.now() })
			_ = p.Close()
			return works(ttl)(ctx)
		})
	}},
	{name: "sentinels-and-outages", nodes: 1, replicas: 1, sentinels: 3, faults: outageFaults, play: func(w *world) {
		w.apply(func() { w.nodes[0].hangsFrom = time.Second })
		w.process().do(k, works(ttl+time.Second))
	}},
}

func leadsThroughAFailover(w *world) {
	challenges(w, k)
	ticks(w, 5, 460*ms)
	w.process().do(k, outlastsAFailover)
}

// extendsOnTheOldMaster has a holder that gets its lock, and then a longer term, from a master which has just been replaced.
func extendsOnTheOldMaster(w *world) {
	w.apply(func() { w.nodes[0].promote(nil, 0, clientsMove) })
	h := w.process().acquire(k)
	w.start(150*ms, func() { w.process().do(j, briefly, withDeadline(100*ms)) }) // It dates the promotion.
	time.Sleep(1900 * ms)
	_ = h.Extend(background, 2*ttl)
	time.Sleep(800 * ms)
	_ = h.Extend(background, 3*ttl) // The key is back, but a fault may still lead this to the old master.
	time.Sleep(1700 * ms)
	_ = h.Release(background)
}

// isDeletedAfterAPromotion has an operator flush a key that the new master has taken back, and one that it has granted. Neither
// may come back.
func isDeletedAfterAPromotion(w *world) {
	p, n := w.process(), w.nodes[0]
	restored := p.acquire(j)
	failsOverAfter(w, 0, 0)
	time.Sleep(100 * ms)
	p.do(k, func(ctx context.Context) error {
		w.apply(func() {
			n.lose()
			_, _ = n.do("flushall")
		})
		return works(600 * ms)(ctx)
	}, tries)
	_ = restored.Extend(background, 0)
	_ = restored.Release(background)
}

func TestEachFailoverGivesTwoOwnersWithoutTheRecovery(t *testing.T) {
	control := *programNamed("sentinels")
	control.cfg.NoRecovery = true
	// A flush is no failover, and without the recovery there is no subscriber.
	neverFits := func(f *fault) bool { return f.name == "flush" || f.name == "subscriber-is-cut-off-with-it" }
	control.requireTwoOwners(t, slices.DeleteFunc(slices.Concat(failovers, furtherFailovers), neverFits))
}

func TestACallWaitsOnlyOnceForAMasterThatIsReplaced(t *testing.T) {
	var took time.Duration
	p := &program{nodes: 1, replicas: 1, sentinels: 3, hasNoDelays: true, play: func(w *world) {
		p := w.process()
		h := p.acquire(j, withTTL(time.Hour))
		time.Sleep(5 * time.Second)
		w.apply(func() { w.nodes[0].cutOff(3 * time.Second) })
		time.Sleep(5 * time.Second)
		began := time.Now()
		p.do(k, briefly)
		took = time.Since(began)
		_ = h.Release(background)
	}}
	p.try(t, nil)
	require.Greater(t, took, 4*time.Second)
	require.Less(t, took, 6*time.Second)
}

func TestARenewalAfterAPromotionTakesOneRequest(t *testing.T) {
	requests := func(isPromoted bool) (n int) {
		p := &program{nodes: 1, replicas: 1, hasNoDelays: true, play: func(w *world) {
			if isPromoted {
				failsOverAfter(w, 100*ms, 0)
			}
			w.start(15*time.Second, func() { w.apply(func() { n = -len(w.choices) }) })
			w.start(45*time.Second, func() { w.apply(func() { n += len(w.choices) }) })
			w.process().do(k, works(50*time.Second))
		}}
		p.try(t, nil)
		return n
	}
	require.InDelta(t, requests(false), requests(true), 1)
}
