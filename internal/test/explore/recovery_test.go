package explore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
)

// This file is the part of the specification for a restart without a guard, and has the programs that begin with one.
// It holds for a promotion too, with the differences in promotions_test.go.

const (
	pause = 2 * time.Second

	// A holder reaches a node in time if what its requests to that node lose during the pause leaves it timeToRestore. One that
	// fails counts as half a second more, because it is repeated only then.
	timeToRestore = time.Second
	failureDelay  = 500 * ms
	promptAnswer  = 10 * ms
)

// A reboot is a restart or a promotion of a node in a program that has the recovery.
type reboot struct {
	node   *node
	at     time.Duration // when the node answered again
	pause  time.Duration
	loaded []entry                    // from its snapshot
	delays map[*process]time.Duration // see noteDelay

	former  *node         // the old master, or nil
	movesAt time.Duration // until then, the first process stays with the old master
	dated   time.Duration // when a process first asked for the marker of the promotion, or forever
	markers []string      // the names under which they have

	// At the end of the pause, the entries of node.taken from the index lost on no longer count for a process that it covers.
	lost   int
	covers func(*process) bool

	isRepeated bool // the node has restarted during the pause of its previous restart
	looksOld   bool // the node's clock has jumped forward since
	askedBy    []*process
	confirmed  map[string]bool // the tokens that the new process has confirmed to their holders
	writers    []entry         // that it has granted
}

func (p *program) recovers() bool {
	return p.cfg.RestartGuard == 0 && p.cfg.FailoverGuard == 0 && !p.cfg.NoRecovery
}

// beginPause notes that n has just restarted or been promoted. Its entries in n.taken begin at the index lost.
//
// Rule 1 for a restart: a holder that reaches the node in time has its key back when the pause ends, or has stopped. So
// from then on, what the restart has taken no longer counts for it.
func (n *node) beginPause(lost int, pause time.Duration) {
	w := n.w
	b := &reboot{
		node: n, at: w.now(), pause: pause, loaded: n.stored, movesAt: w.now(), dated: forever,
		delays: make(map[*process]time.Duration), confirmed: make(map[string]bool),
	}
	b.isRepeated = n.reboot != nil && b.at < n.reboot.at+n.reboot.pause
	if n.former != nil {
		b.former, b.movesAt = n.former, max(b.at, n.former.servesUntil)
	}
	b.lost, b.covers = lost, b.protects
	if earlier := n.reboot; b.isRepeated && w.program.replicas > 0 { // This pause settles what the earlier one has left open.
		b.lost, b.covers = earlier.lost, func(p *process) bool { return b.protects(p) && earlier.covers(p) }
	}
	n.reboot, w.reboots = b, append(w.reboots, b)
	for _, r := range w.delayed {
		b.noteDelay(r)
	}
	w.after(onFastClock(pause), func() {
		for i := b.lost; i < len(n.taken) && n.reboot == b; i++ {
			e := &n.taken[i]
			if h := w.holderOf(e.value); h != nil && b.covers(h.process) && !b.isBlockedBySnapshot(h) && !w.mayOverlap {
				e.end = min(e.end, w.now())
			}
		}
	})
}

// isFirstQuestion is true once for each process. b may be nil.
func (b *reboot) isFirstQuestion(p *process) bool {
	if b == nil || slices.Contains(b.askedBy, p) {
		return false
	}
	b.askedBy = append(b.askedBy, p)
	return true
}

// holderOf returns the latest holder of token, or nil.
func (w *world) holderOf(token string) *holder {
	for _, h := range slices.Backward(w.holders) {
		if h.Token() == token {
			return h
		}
	}
	return nil
}

// A delay is a request that was slow or has failed.
type delay struct {
	request     *request
	from, until time.Duration
}

// noteDelay records that r, which is sent now, ends after took. hasFailed means that it gets no answer of the script.
func (w *world) noteDelay(r *request, took time.Duration, hasFailed bool) {
	if hasFailed {
		took += failureDelay
	}
	if took > promptAnswer {
		d := delay{r, w.now(), w.now() + took}
		w.delayed = append(w.delayed, d)
		for _, b := range w.reboots {
			b.noteDelay(d)
		}
	}
}

func (b *reboot) noteDelay(d delay) {
	if lost := min(d.until, b.at+b.pause) - max(d.from, b.at); lost > 0 && d.request.node.index == b.node.index {
		b.delays[d.request.process] += lost
	}
}

// isReachedBy reports whether p reaches the node in time. A node that restarts again has a new pause.
func (b *reboot) isReachedBy(p *process) bool {
	return b.leftAt(p)-b.at+b.delays[p] <= b.pause-timeToRestore
}

// protects reports whether the leases of p keep one owner.
func (b *reboot) protects(p *process) bool { return b.isReachedBy(p) || b.isWarned(p) }

// isBlockedBySnapshot reports whether the snapshot has an earlier lease that the holder may not replace. It replaces only a
// writer's, whose token has the mark of a fenced grant and whose counter shows that it is earlier.
func (b *reboot) isBlockedBySnapshot(h *holder) bool {
	w := b.node.w
	isOwn := func(d delay) bool { return slices.Contains(d.request.argv, h.Token()) }
	isUndated := h.shared && slices.ContainsFunc(w.delayed, isOwn) // A reader knows only when it has asked.
	if counter(b.loaded, h.key) > 0 && (w.hasCountersAhead || w.wrongBy != 0 || isUndated) {
		return true // That counter may look like a later owner's.
	}
	return slices.ContainsFunc(b.loaded, func(e entry) bool {
		isWriters := !e.isMember && strings.Contains(e.value, "-4fe7-") && !strings.HasSuffix(e.value, completed)
		isReplaced := isWriters && counter(b.loaded, e.key) > 0
		return e.key == h.key && e.value != h.Token() && !isReplaced && (!h.shared || !e.isMember)
	})
}

// mayOverlapAfterRestart is the condition of rule 1 without a guard. The later owner rival may work beside h only if a node
// has restarted since the acquisition of h began, and h has not reached it in time. On a quorum, even that is no excuse unless
// a majority of the nodes has restarted within a TTL, or h stays with an old master beyond the pause of its successor. A
// quorum has one further excuse, whatever h does: see isLostToABareMajority.
func (w *world) mayOverlapAfterRestart(h, rival *holder) bool {
	t := w.token(h.Token())
	var restarted nodeSet
	isLate, hasOldMaster := false, false
	for _, b := range w.reboots {
		if b.at >= t.asked-ttl { // Such a node is no older than one that has just restarted.
			restarted |= 1 << b.node.index
		}
		if b.leftAt(h.process) >= t.asked {
			isLate = isLate || !b.protects(h.process) || b.isBlockedBySnapshot(h) && len(w.nodes) > 1
			hasOldMaster = hasOldMaster || b.leftAt(h.process) > b.at+b.pause && !b.protects(h.process)
		}
	}
	return isLate && w.isMajority(restarted) || hasOldMaster || w.isLostToABareMajority(t, w.token(rival.Token()))
}

// isLostToABareMajority is what a quorum gives up so that locks work in a rolling restart. The token rival may get a majority
// beside the lease of t if all of this holds:
//
//   - The lease has not reached every node.
//   - A node that had the lease has lost it in a restart, although it has loaded data.
//   - That data is an append-only file, or no other node has refused rival.
func (w *world) isLostToABareMajority(t, rival *token) bool {
	hasLostIt := func(b *reboot) bool {
		return b.at >= t.asked && len(b.loaded) > 0 && t.setOn&rival.setOn&(1<<b.node.index) != 0
	}
	isBare, isTrusted := bits.OnesCount8(uint8(t.setOn)) < len(w.nodes), w.program.keepsLog || rival.refusedOn == 0
	return isBare && slices.ContainsFunc(w.reboots, hasLostIt) && isTrusted
}

// mayLoseLeases is the condition of rule 7 without a guard: a restart costs no lease, and makes no call report a loss, unless
// a request is slow or fails in the pause, the node restarts again, the snapshot is in the way, or a Cluster
// moves the slot.
func (w *world) mayLoseLeases() bool {
	// On a quorum, a completion needs a majority that takes the key back. So does a release that meets an earlier owner, or a
	// node that has never had the key.
	hasOwner := func(b *reboot) bool { return slices.ContainsFunc(b.loaded, entry.isLock) }
	isPartial := func(h *holder) bool { return bits.OnesCount8(uint8(w.token(h.Token()).grantedOn)) < len(w.nodes) }
	needsMajority := len(w.runs) > 0 || slices.ContainsFunc(w.reboots, hasOwner) || slices.ContainsFunc(w.holders, isPartial)
	mayLose := len(w.nodes) > 1 && needsMajority || w.program.has(slotFaults)
	return w.hasLostOtherKeys || w.looksCutOff() || slices.ContainsFunc(w.reboots, func(b *reboot) bool {
		isMissed := len(b.delays) > 0 || !b.isReachedBy(w.processes[0]) || b.leavesNoTimeToMove()
		return mayLose || b.isRepeated || isMissed || slices.ContainsFunc(w.holders, b.isBlockedBySnapshot)
	})
}

// Rule 7 for a restart: the work goes on.
func (w *world) checkLeaseOutlastsRestarts(c *call, handles []*distlock.Handle) {
	isLost := slices.ContainsFunc(handles, func(h *distlock.Handle) bool { return errors.Is(h.Err(), distlock.ErrLost) })
	if len(w.reboots) > 0 && len(w.delayed) == 0 && isLost && !w.mayLoseLeases() {
		w.violate("rule 7: the lease of the call from %v has not outlasted a restart", c.began)
	}
}

// replacesEarlierOwner is the exception to rule 2: a restoration may replace e, if that is from before the node
// restarted. It must be the key of an owner that had the lock before the restoring holder, or of an attempt that has failed.
func (w *world) replacesEarlierOwner(r *request, e entry) bool {
	if r.script != "restore" || r.node.reboot == nil {
		return false
	}
	asked := w.token(e.value).asked
	isEarlier := asked <= w.token(r.argv[0]).granted || w.holderOf(e.value) == nil
	return isEarlier && asked <= r.node.reboot.at
}

// isPausing reports whether the pause of b, which may be nil, is still running.
func (b *reboot) isPausing() bool {
	return b != nil && b.node.w.now() < b.at+onFastClock(b.pause) && !b.looksOld
}

// noteVote notes what the answer to an attempt shows of the lock.
func (w *world) noteVote(r *request, before []entry, value any) {
	if r.newToken() == "" || len(w.nodes) == 1 {
		return
	}
	t, isPaused := w.token(r.newToken()), strings.Contains(fmt.Sprint(value), "paused")
	t.isSeenFree = t.isSeenFree || !r.node.reboot.isPausing() && (isPaused || len(newLocks(before, r.node.stored)) > 0)
	isDelayed := slices.ContainsFunc(w.delayed, func(d delay) bool { return d.request.link() == r.link() })
	if strings.Contains(fmt.Sprint(value), "refused") && !isDelayed {
		t.refusedOn |= 1 << r.node.index
	}
}

// Rule 2 for a restart: the node grants nothing in its pause, unless it has loaded data and a node of its quorum that is past
// its own has found the lock free. Rule 8 for a restart: it takes back only a lease from before the end of that pause which it
// has not confirmed since, and none after which it has had another writer. Rule 8 holds in the same way for a replica that has
// copied the loss and was then promoted.
func (w *world) checkRecovery(r *request, before []entry, value any) {
	b := cmp.Or(r.node.reboot, r.node.copiedReboot)
	w.noteVote(r, before, value)
	for _, e := range newLocks(r.node.stored, before) { // those that are gone
		if w.replacesEarlierOwner(r, e) { // That owner had lost its lease before, and learns it after the pause.
			r.node.taken = append(r.node.taken, e)
		}
	}
	for _, e := range newLocks(before, r.node.stored) {
		isGrant := r.script != "restore" && !w.isMajority(w.token(e.value).setOn) && !strings.HasSuffix(e.value, completed)
		isOwner := func(other entry) bool { // A stalled acquisition may also be granted after another owner has come and gone.
			return other.key == e.key && w.holderOf(other.value) != nil && w.token(other.value).granted >= w.token(e.value).granted
		}
		// A holder whose acquisition was slow cannot tell which process has granted it.
		isNew := b != nil && w.token(e.value).asked > max(b.at+b.pause, b.leftAt(r.process)) && len(b.delays) == 0
		switch {
		case r.script == "restore" && (b == nil || isNew || b.confirmed[e.value]):
			w.violate("rule 8: %v has restored a key that no restart has taken", r)
		case r.script == "restore" && slices.ContainsFunc(b.writers, isOwner) && !b.hasTwoMarkers():
			w.violate("rule 8: %v has restored a key after another owner", r)
		case b == nil || !isGrant:
		case r.node.reboot.isPausing() && (len(b.loaded) == 0 || !w.token(e.value).isSeenFree):
			w.violate("rule 2: %v has got a key from a node in its pause", r)
		case !e.isMember:
			b.writers = append(b.writers, e)
		}
	}
	if b != nil && r.script == "restore" && withoutEpoch(value) == int64(1) {
		w.after(promptAnswer, func() { b.confirmed[r.argv[0]] = len(b.delays) == 0 })
	}
}

// withoutEpoch returns an answer without the report on the node's process.
func withoutEpoch(value any) any {
	answer, _ := scripts.Open(value)
	return answer
}

// isForCompletion reports whether r puts a key back so that its holder can repeat a completion. It names the tombstone of
// the success instead of the lease's.
func (r *request) isForCompletion() bool {
	return r.script == "restore" && r.argv[1] != "0" && r.keys[1] == scripts.TombstoneKey(r.keys[0], r.argv[0]+completed)
}

// restarts has the given nodes restart without data after a time. It does not wait.
func restarts(w *world, after time.Duration, nodes ...int) {
	w.start(after, func() {
		w.apply(func() {
			for _, i := range nodes {
				w.nodes[i].restart(nil)
			}
		})
	})
}

// isCutOff keeps p from all nodes for a time.
func isCutOff(p *process, d time.Duration) {
	p.w.apply(func() {
		for i := range p.links {
			p.links[i].downUntil = max(p.links[i].downUntil, p.w.now()+d)
		}
	})
}

// holds works under a lease that is not renewed, for the given time.
func holds(p *process, l lock, d time.Duration) {
	h := p.acquire(l)
	time.Sleep(d)
	if h != nil {
		p.w.apply(func() { p.w.checkLeaseOutlastsFailovers(h.IsHeld()) })
	}
	_ = h.Release(background)
}

var recoveryPrograms = []*program{
	{name: "restart", nodes: 1, play: func(w *world) {
		restarts(w, 50*ms, 0) // just before a second of its clock ends
		w.start(150*ms, func() { w.process().do(k, briefly, tries) })
		w.start(1300*ms, func() { w.process().do(j, briefly, tries) })
		w.process().do(k, works(3*time.Second))
	}},
	{name: "restart-of-readers", nodes: 1, play: func(w *world) {
		a, b := w.process(), w.process()
		b.do(j, briefly)
		restarts(w, 100*ms, 0)
		w.start(150*ms, func() { b.do(k, briefly, tries) })
		holds(a, reader, 3*time.Second)
	}},
	{name: "restart-before-a-renewal", nodes: 1, play: func(w *world) {
		restarts(w, 1700*ms, 0)
		w.start(1750*ms, func() { w.process().do(reader, briefly, tries) })
		w.process().do(k, works(4*time.Second))
	}},
	{name: "restart-before-the-end", nodes: 1, play: func(w *world) {
		p := w.process()
		restarts(w, 50*ms, 0)
		w.start(0, func() { p.do(j, works(100*ms)) })
		p.once(k, period, works(100*ms))
	}},
	{name: "restart-from-a-snapshot", nodes: 1, notifies: true, play: loadsAnEarlierOwner},
	{name: "restart-after-an-outage", nodes: 1, play: func(w *world) {
		a, b := w.process(), w.process()
		w.start(100*ms, func() {
			isCutOff(a, 3*time.Second)
			isCutOff(b, 3*time.Second)
			w.start(0, func() { b.do(j, briefly, tries) })
			time.Sleep(3 * time.Second)
			w.apply(func() { w.nodes[0].restartLate(nil, 3*time.Second) })
			b.do(k, briefly, tries)
		})
		a.do(k, long)
	}},
	{name: "restart-and-deletion", nodes: 1, play: isDeletedAroundARestart},
	{name: "restart-without-the-holder", nodes: 1, play: returnsTooLate},
	{name: "restart-without-fencing", nodes: 1, cfg: distlock.Config{NoFencing: true}, play: returnsTooLate},
	{name: "restart-of-a-minority", nodes: 3, play: func(w *world) {
		a := w.process(0, 1)
		w.start(100*ms, func() { isCutOff(a, ttl) })
		restarts(w, 200*ms, 1)
		w.start(3300*ms, func() { w.process(1, 2).do(k, briefly, tries) })
		holds(a, k, 4*time.Second)
	}},
	{name: "restart-beside-a-slow-elder", nodes: 3, play: func(w *world) {
		a, b := w.process(0, 1), w.process()
		w.start(100*ms, func() { isCutOff(a, ttl) })
		restarts(w, 200*ms, 1, 2)
		w.start(3300*ms, func() {
			w.apply(func() { b.links[0].heldUntil = w.now() + 40*ms })
			b.do(k, func(context.Context) error {
				w.apply(func() { w.checkElderWasAsked() })
				return nil
			}, tries)
		})
		holds(a, k, 4*time.Second)
	}},
	{name: "restart-of-all", nodes: 3, play: func(w *world) {
		restarts(w, 100*ms, 0, 1, 2)
		w.start(150*ms, func() { w.process().do(k, briefly, tries) })
		holds(w.process(), k, 2500*ms)
	}},
}

// checkElderWasAsked is for a caller that has got a lock from two nodes that have restarted. Without a fault, the third one
// answers a little later, and has the holder's key.
func (w *world) checkElderWasAsked() {
	if len(w.plan) == 0 {
		w.violate("rule 1: a caller has not waited for the only node that has kept its data")
	}
}

// loadsAnEarlierOwner has a node that takes three seconds to load a snapshot. That has the key of an earlier owner, which
// ends before the present lease does.
func loadsAnEarlierOwner(w *world) {
	p := w.process()
	var snapshot []entry
	p.do(k, func(context.Context) error {
		w.apply(func() { snapshot = w.nodes[0].current() })
		return nil
	}, withTTL(4*time.Second))
	if snapshot == nil { // A new process cannot tell that an empty node has answered late.
		return
	}
	w.start(100*ms, func() {
		isCutOff(p, 3*time.Second)
		time.Sleep(3 * time.Second)
		w.apply(func() { w.nodes[0].restartLate(snapshot, 3*time.Second) })
		w.start(0, func() { w.process().do(j, briefly, tries) })
		w.process().do(k, briefly, withWait(2500*ms))
	})
	p.do(k, long)
}

// isDeletedAroundARestart has an operator delete a key before a restart that keeps all data, and flush another one after its
// restoration. Neither may come back.
func isDeletedAroundARestart(w *world) {
	p, n := w.process(), w.nodes[0]
	before, after := p.acquire(j), p.acquire(k)
	deletes := func(command ...any) {
		n.lose()
		_, _ = n.do(command...)
	}
	w.apply(func() {
		deletes("del", prefix+j.name)
		n.restart(slices.DeleteFunc(slices.Clone(n.current()), func(e entry) bool { return strings.Contains(e.key, prefix+k.name) }))
		n.reboot.confirmed[before.Token()] = len(w.plan) == 0 // The snapshot shows the deletion.
	})
	time.Sleep(700 * ms)
	w.apply(func() { deletes("flushall") })
	time.Sleep(time.Second)
	_ = after.Extend(background, 0)
	_, _ = before.Release(background), after.Release(background)
}

// returnsTooLate has a holder that is cut off beyond the pause, while another owner comes and goes.
func returnsTooLate(w *world) {
	a := w.process()
	w.start(100*ms, func() {
		isCutOff(a, 3*time.Second)
		w.apply(func() { w.nodes[0].restart(nil) })
		w.process().do(k, briefly, tries)
	})
	holds(a, k, 4*time.Second)
}
