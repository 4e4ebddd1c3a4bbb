package explore

import (
	"context"
	"slices"
	"time"
)

// This file has the programs in which a process must act on what it has seen: a holder, a success, or an earlier server.

var standbyPrograms = []*program{
	{name: "standby-after-a-flush", nodes: 1, notifies: true, play: standsBy(flushAll)},
	{name: "standby-of-a-quorum", nodes: 3, play: standsBy(flushAll)},
	{name: "standby-after-a-restart", nodes: 1, play: standsBy(func(w *world, _ []entry) { w.nodes[0].restart(nil) })},
	{name: "standby-after-a-snapshot", nodes: 1, play: standsBy(func(w *world, snapshot []entry) { w.nodes[0].restart(snapshot) })},
	{name: "standby-after-a-deletion", nodes: 1, play: takesOverADeletedLock},
	{name: "success-and-a-restart", nodes: 1, play: remembersItsSuccess},
	{name: "server-that-was-running", nodes: 1, play: movesToAnOldServer},
	{name: "address-that-moves", nodes: 1, replicas: 1, faults: failoverFaults, play: followsItsAddress},
}

func flushAll(w *world, _ []entry) {
	for _, n := range w.nodes {
		n.lose()
		_, _ = n.do("flushall")
	}
}

// A witness has what the answers of one node could tell a standby about its leader.
type witness struct {
	term   time.Duration // the latest end of the lease that the node has confirmed to the leader
	end    time.Duration // the latest one that a refusal with the fencing counter has shown
	isGone bool          // the last answer has shown a loss
	isNews bool          // the leader has set or renewed its key since that answer

	// hasMissedTerm means that such news was lost without a trace: a later answer had a key that lacked the term, but
	// was no older than the standby knew it, or it showed a loss again. design/recovery.md lists both cases.
	hasMissedTerm bool
}

func (s *witness) note(r *request, value any, now time.Duration) {
	value = withoutEpoch(value)
	fields, _ := value.([]any)
	switch {
	case (r.script == "extend" || r.script == "restore") && value == int64(1):
		lease, _ := time.ParseDuration(r.argv[1] + "ms")
		s.term, s.isNews = max(s.term, now+lease), true
	case r.script == "outwait" && len(fields) == 1:
		isGone := fields[0] == "vanished"
		s.hasMissedTerm = s.hasMissedTerm || s.isNews && isGone && s.isGone
		s.isGone, s.isNews = isGone, false
	case r.script == "outwait" && len(fields) == 6:
		left, _ := fields[1].(int64)
		end := now + time.Duration(left)*ms
		s.hasMissedTerm = s.hasMissedTerm || end > s.end-100*ms && end < s.term-100*ms
		s.end, s.isGone, s.isNews = max(s.end, end), false, false
	}
}

// standsBy returns a program in which the leader is cut off for good when its key is lost. That happens just after its second
// renewal, which the standby may not have seen. The snapshot is from the first term.
//
// Rule 1 for a standby: it does not start beside the leader, unless a fault has kept it from seeing the leader, or an operator
// has meant it to. Rule 7: it starts within a TTL and a pause.
func standsBy(lose func(w *world, snapshot []entry)) func(*world) {
	const lostAt = 3605 * ms
	return func(w *world) {
		leader, standby := w.process(), w.process()
		var snapshot []entry
		w.start(100*ms, func() { w.apply(func() { snapshot = w.nodes[0].current() }) })
		w.start(lostAt, func() {
			isCutOff(leader, 2*ttl)
			w.apply(func() { lose(w, snapshot) })
		})
		w.start(5*ms, func() {
			standby.do(k, func(context.Context) error {
				w.apply(func() { w.checkStandby(leader, standby, lostAt+ttl+pause+2*time.Second) })
				return nil
			}, withWait(3*ttl))
		})
		leader.do(k, works(lostAt+ttl))
	}
}

func (w *world) checkStandby(leader, standby *process, latest time.Duration) {
	isBesideLeader := slices.ContainsFunc(w.holders, func(h *holder) bool { return h.process == leader && h.relies() })
	wasDelayed := slices.ContainsFunc(w.delayed, func(d delay) bool { return d.request.process == standby })
	blind := 0
	for _, n := range w.nodes {
		if n.witness.end == 0 || n.witness.hasMissedTerm {
			blind++
		}
	}
	isUnknowable := len(w.plan) > 0 && 2*blind > len(w.nodes)
	if isBesideLeader && !isUnknowable && !wasDelayed && !w.hasDeletedKeys {
		w.violate("rule 1: a standby has started beside the leader that it has seen")
	}
	w.requireWithoutFaults(w.now() <= latest, "rule 7: a standby has waited for longer than the lost lease")
}

// takesOverADeletedLock has an operator delete the key of a leader that hangs. The standby must not take that for a loss.
func takesOverADeletedLock(w *world) {
	const deletedAt = 3 * time.Second
	leader, n := w.process(), w.nodes[0]
	w.start(deletedAt, func() {
		isCutOff(leader, ttl)
		w.apply(func() {
			n.lose()
			_, _ = n.do("del", prefix+k.name)
		})
	})
	w.start(5*ms, func() {
		w.process().do(k, func(context.Context) error {
			w.apply(func() {
				w.requireWithoutFaults(w.now() <= deletedAt+2*time.Second, "rule 7: a deleted lock has stayed held")
			})
			return nil
		}, withWait(2*ttl))
	})
	leader.do(k, works(4*time.Second))
}

// requireWithoutFaults checks what a program promises only if its plan adds no fault.
func (w *world) requireWithoutFaults(holds bool, violation string) {
	if !holds && len(w.plan) == 0 {
		w.violate("%s", violation)
	}
}

// remembersItsSuccess has a process that meets a restart within the period of its job, and a new one that follows it. Then an
// operator deletes the record.
func remembersItsSuccess(w *world) {
	p, n := w.process(), w.nodes[0]
	p.once(k, period, briefly)
	w.apply(func() { n.restart(nil) })
	p.once(k, period, briefly)
	w.process().once(k, period, briefly)
	w.apply(func() { w.requireWithoutFaults(len(w.runs) == 1, "rule 4: a job has run again after a restart") })
}

// movesToAnOldServer has an empty server take over that has run for an hour, just after the old one has extended the lease.
func movesToAnOldServer(w *world) {
	h := w.process().acquire(k)
	time.Sleep(1100 * ms)
	_ = h.Extend(background, ttl)
	w.apply(func() {
		w.nodes[0].restartLate(nil, time.Hour)
		w.nodes[0].reboot.looksOld = true
	})
	time.Sleep(pause + 100*ms)
	w.apply(func() {
		w.requireWithoutFaults(h.IsHeld(), "rule 7: a lease has not outlasted the move to another server")
	})
	_ = h.Release(background)
}

// followsItsAddress has an old master that keeps the connections of the holder until it refuses them. New ones reach its successor.
func followsItsAddress(w *world) {
	const promotedAt, movedAt = 1100 * ms, 2 * time.Second
	p, n := w.process(), w.nodes[0]
	w.start(promotedAt, func() {
		w.apply(func() {
			if len(w.plan) == 0 {
				n.promote(nil, 0, forever)
				n.former.dialsUntil, n.former.refusalMovesPool = movedAt, true
			}
		})
	})
	w.start(movedAt+promotionPause-ms, func() {
		w.apply(func() {
			isRestored := lastEnd(n.stored, entry.isLock) > w.now()
			w.requireWithoutFaults(isRestored, "rule 1: a holder has stayed with a master that its address has left")
		})
	})
	p.do(k, works(movedAt+promotionPause+time.Second))
}
