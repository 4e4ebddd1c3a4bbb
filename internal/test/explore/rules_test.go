package explore

import (
	"slices"
	"time"

	"github.com/lilith/distlock/internal/scripts"
)

// This file and service_test.go are the specification. It uses only what a program or a server can see: the
// results of calls, the requests, and the stored keys. The faults of a run only tell where the guarantees
// end. Its words:
//
//	entry          a string that a node stores, or a member of a sorted set, with the time at which it ends
//	holder         work under a lease: its Handle, its context, and the key that its call has asked for
//	node.taken     the entries that a fault outside the guarantees has removed, such as a DEL
//	mayChange      the tokens that a request names and that are its own process's
//	w.tokens       for each token, on which nodes it was set, extended and released, and when
//	run, call      of Once: one run of the job, and one call
//	onFastClock    how long a period lasts on a node, whose clock is fast by the allowed drift

// Rule 1, one owner: while work relies on a lease, a majority of the nodes has its token, and keeps it for
// the grace beyond both now and ValidUntil. Two such majorities would share a node, so no leases overlap.
// A failover guard covers leases that a master has lost, so the rule also compares the holders themselves.
// So does the recovery from a restart, under the condition of mayOverlapAfterRestart.
//
// checkOneOwner returns when it must run again at the latest.
func (w *world) checkOneOwner() (next time.Duration) {
	next = forever
	for _, h := range w.holders {
		if !h.relies() {
			continue
		}
		sharesLease := func(other *holder) bool {
			return other.Handle != h.Handle && other.Token() == h.Token() && other.relies()
		}
		if slices.ContainsFunc(w.holders, sharesLease) {
			w.violate("rule 1: two holders rely on %s", h.Token())
		}
		conflicts := func(other *holder) bool {
			return other.key == h.key && other.Token() != h.Token() && (!h.shared || !other.shared) && other.relies()
		}
		isExcused := func(other *holder) bool {
			return w.mayOverlapAfterRestart(h, other) || w.mayOverlapAfterRestart(other, h)
		}
		if !w.mayOverlap && slices.ContainsFunc(w.holders, func(other *holder) bool { return conflicts(other) && !isExcused(other) }) {
			w.violate("rule 1: %s has two owners", h.key)
		}
		isLease := func(e entry) bool { return e.key == h.key && e.value == h.Token() && (h.shared || !e.isMember) }
		safeUntil := w.majorityKeeps(isLease) - grace
		if relied := max(w.now(), h.ValidUntil().Sub(w.began)); relied >= safeUntil {
			w.violate("rule 1: work relies on %s until %v, but may only until %v", h.Token(), relied, safeUntil)
		}
		next = min(next, safeUntil)
	}
	return next
}

// relies reports whether the work is just beginning, or one of its signals still says that it may go on.
func (h *holder) relies() bool {
	return !h.hasBegun || h.ctx.Err() == nil || !isClosed(h.Done()) || h.IsHeld() // last, as it may end the lease
}

// majorityKeeps returns until when more than half of the nodes, each with all its replicas, keep a matching
// entry. What a fault outside the guarantees has taken from a node still counts.
func (w *world) majorityKeeps(matches func(entry) bool) time.Duration {
	ends := make([]time.Duration, len(w.nodes))
	for i, n := range w.nodes {
		ends[i] = lastEnd(n.stored, matches)
		for _, replica := range n.replicas {
			ends[i] = min(ends[i], lastEnd(replica, matches))
		}
		ends[i] = max(ends[i], lastEnd(n.taken, matches))
	}
	slices.Sort(ends)
	return ends[(len(ends)-1)/2]
}

// Rule 2, no other owner's key: no request changes another owner's key or its fencing counter, or gets a key
// from a node that its guard should exclude. before is what the node stored before r ran. See
// replacesEarlierOwner for the one exception.
func (w *world) checkOthersKeys(r *request, before []entry) {
	n := r.node
	for _, e := range before {
		if !e.isLock() || slices.Contains(r.mayChange, e.value) || w.replacesEarlierOwner(r, e) {
			continue
		}
		if (lastEnd(n.stored, e.isSame) - e.end).Abs() > ms {
			w.violate("rule 2: %v has changed the key of %s", r, e.value)
		}
		if counter(before, e.key) != counter(n.stored, e.key) && slices.Contains(r.keys, e.key) { // not while a slot moves
			w.violate("rule 2: %v has changed the fencing counter of %s", r, e.value)
		}
	}
	endsOwnLease := r.script == "complete" && w.program.cfg.FailoverGuard > 0 // A new master may have that lease.
	if len(newLocks(before, n.stored)) > 0 && w.now() < n.excludedUntil && !endsOwnLease {
		w.violate("rule 2: %v has got a key from a node that may have forgotten a lease", r)
	}
}

// Rule 3, rising tokens: each owner's fencing token is larger than all earlier ones, whatever is delayed or
// lost, and if any one clock is wrong; but see isBeyondAQuorum. A majority keeps the token at least until its
// clocks have reached it.
func (w *world) checkRisingTokens(h *holder) {
	token := h.FencingToken()
	isStored := func(e entry) bool {
		return e.key == scripts.FenceKey(h.key) && e.number() >= token && e.deadline > time.Duration(token)*time.Microsecond
	}
	if w.majorityKeeps(isStored) <= w.now() {
		w.violate("rule 3: no majority keeps the fencing token %d of %s", token, h.Token())
	}
	granted := w.tokens[h.Token()].granted // an owner whose work began by then is an earlier one
	for _, earlier := range w.holders {
		if earlier.key != h.key || earlier.shared {
			continue
		}
		fall := time.Duration(earlier.FencingToken()-token) * time.Microsecond
		if (fall == 0 || fall > 0 && earlier.began <= granted) && !w.isBeyondAQuorum(fall, granted-earlier.began) {
			w.violate("rule 3: %s has the fencing token %d, after %d", h.Token(), token, earlier.FencingToken())
		}
	}
}

// isBeyondAQuorum reports whether a quorum without a restart guard has lost a counter, and two owners are too
// close for its clocks. It takes clocks within a second as right, and cannot tell a slow clock from a late
// reply: see "The time in a token" in DESIGN.md. fall is between their tokens, and after between their leases.
func (w *world) isBeyondAQuorum(fall, after time.Duration) bool {
	if w.hasCountersAhead && len(w.reboots) > 0 {
		return true // No clock stands in for a lost counter that was ahead of all clocks.
	}
	blind := blindTime
	if w.wrongBy < 0 && -w.wrongBy <= w.latestReply+time.Second {
		blind += w.latestReply
	}
	return len(w.nodes) > 1 && w.hasLostCounters && w.program.cfg.RestartGuard == 0 && max(fall, after) < blind
}

const blindTime = 2 * time.Second

// checkCounters is the part of rule 3 for one request: it lowers no fencing counter.
func (w *world) checkCounters(r *request, before []entry) {
	for _, key := range lockKeys {
		if counter(r.node.stored, key) < counter(before, key) {
			w.violate("rule 3: %v has lowered the fencing counter", r)
		}
	}
}

// Rule 4, one success: once a call has reported a success, a majority keeps it until its period ends. No
// run begins until then, nor in a call that has waited for that success, unless a node has lost keys: the
// guarantees exclude that, also with a restart guard.
func (w *world) checkOneSuccess() {
	for _, s := range w.runs {
		if !s.isReported {
			continue
		}
		periodEnd := w.periodStart(s) + onFastClock(s.period)
		isSuccess := func(e entry) bool { return e.isLock() && e.value == s.token+completed }
		if kept := w.majorityKeeps(isSuccess); w.now() < periodEnd && kept < periodEnd {
			w.violate("rule 4: the success of %s counts until %v, but is kept only until %v", s.token, periodEnd, kept)
		}
		for _, r := range w.runs {
			if r != s && r.began >= s.began && (r.began < periodEnd || r.called < s.ended) && !w.hasLostKeys {
				w.violate("rule 4: the job runs at %v, after the success of %s", r.began, s.token)
			}
		}
	}
}

// periodStart returns the earliest start of the period of s. That is its grant, unless its call has waited for the end of
// an earlier period, which may be up to the margin of Once before the grant.
func (w *world) periodStart(s *run) time.Duration {
	margin := min(s.period/10, 5*time.Second)
	for _, earlier := range w.runs {
		if s.isOfOnce && earlier.hasSucceeded && earlier.began < s.began && s.called <= w.countsUntil(earlier) {
			return max(s.called, s.locked-margin) - ms // Redis rounds down.
		}
	}
	return s.locked
}

// countsUntil returns the latest end of the period of a success. Only a duration goes over the wire, so a record lasts longer by
// the time that it took to write. The same goes for a lease without a run, under which a Locker has written a lost record again.
func (w *world) countsUntil(s *run) time.Duration {
	var rewriting time.Duration
	for name, t := range w.tokens {
		if t.recorded > s.ended && !slices.ContainsFunc(w.runs, func(r *run) bool { return r.token == name }) {
			rewriting += t.recorded - t.granted
		}
	}
	return s.locked + s.period + (w.tokens[s.token].recorded - s.ended) + rewriting + 2*ms
}

// Rule 4, no run skipped: a call skips the job only for a success that counted at some moment of that call,
// or that came too shortly before it to tell. A success counts for longer by the time that it took to record.
func (w *world) checkSkip(c *call) {
	doubt := c.requestTime + time.Duration(drift*float64(w.now()-c.began)) + 2*ms // both ends are rounded
	for _, s := range w.runs {
		recorded := w.tokens[s.token].recorded
		if s.hasSucceeded && (c.began <= w.countsUntil(s) || c.began <= recorded+doubt) {
			return
		}
	}
	w.violate("rule 4: a call that began at %v has skipped the job, although no success counted", c.began)
}
