package explore

import (
	"fmt"
	"slices"
	"time"

	"github.com/lilith/distlock/internal/rig/twin"
)

// A step is where a plan may have a fault: a request, or a node in a pause between two processes.
type step struct {
	w       *world
	node    *node
	request *request // nil in a pause
}

// A fault is something that goes wrong at a step.
type fault struct {
	name   string
	family family // 0 if every program has it
	fits   func(step) bool
	strike func(step)
}

// A family is a set of faults that only some programs have.
type family uint8

const (
	restartFaults family = 1 << iota
	clockFaults
	idleFaults
	slotFaults
	outageFaults
	failoverFaults
	nodeFaults
	promotionFaults // see program.has
)

const (
	late      = 450 * ms  // longer than the node timeout, so the library sends a copy
	veryLate  = 2600 * ms // longer than the clocks of a quorum may differ
	afterTerm = 5500 * ms
)

var faults = slices.Concat([]*fault{
	// The request.
	{"overtaken", 0, decides, func(s step) { s.request.delay = 3 * ms }},
	{"late", 0, decides, func(s step) { s.request.delay = late }},
	{"hangs", 0, decides, func(s step) { s.request.delay, s.request.breaks = forever, 5*time.Second }},
	{"lost", 0, isRequest, func(s step) { s.breaks(forever).downUntil = s.w.now() + 5*ms }},
	{"reply-lost", 0, writes, func(s step) { s.breaks(0) }},
	{"reply-and-copies-lost", 0, writes, func(s step) { s.breaks(0).downUntil = s.w.now() + 5*ms }},
	{"breaks-and-runs-soon", 0, writes, func(s step) { s.breaks(30 * ms) }},
	{"breaks-and-runs-after-the-ttl", 0, writes, func(s step) { s.breaks(ttl + late) }},
	{"error-reply", 0, decides, func(s step) { s.request.refusal = twin.Error(twin.Loading.Text) }},
	{"permanent-error", 0, decides, func(s step) { s.request.refusal = twin.Error(twin.NoKeyPermission.Text) }},

	// The network, from this request on.
	{"replies-late", 0, decides, func(s step) { s.request.link().heldUntil = s.w.now() + late }},
	{"replies-very-late", 0, decides, func(s step) { s.request.link().heldUntil = s.w.now() + veryLate }},
	{"node-gone", 0, onQuorum(decides), func(s step) { s.breaks(forever).downUntil = forever }},
	{"process-stalls", 0, decides, onAllLinks(func(s step, l *link) { l.stalledUntil = s.w.now() + veryLate })},
	{"process-hears-after-the-term", 0, decides, onAllLinks(func(s step, l *link) {
		l.heldUntil = s.w.now() + afterTerm
		s.w.after(0, func() { l.stalledUntil = l.heldUntil }) // so no copy lengthens the key
	})},
	{"process-cut-off", 0, decides, onAllLinks(func(s step, l *link) { s.breaks(forever); l.downUntil = forever })},

	// The key, just before this request. The guarantees exclude these, but rules 2 and 3 hold all the same.
	{"key-deleted", 0, findsItsKey, deleteKey},
	{"key-deleted-and-late", 0, findsItsKey, func(s step) { deleteKey(s); s.request.delay = late }},
	{"key-taken-by-a-rival", 0, isForALock, func(s step) {
		deleteKey(s)
		_, _ = s.node.do("set", s.request.keys[0], "rival", "px", 1000)
	}},

	// The node.
	{"restart-empty", restartFaults, mayRestart, func(s step) { s.node.restart(nil) }},
	{"snapshot-without-the-last-grant", restartFaults, hasOlderSnapshot, func(s step) { s.node.restart(s.node.beforeLastGrant) }},
	{"snapshot-without-the-last-request", restartFaults, hasNewerSnapshot, func(s step) { s.node.restart(s.node.beforeLastRequest) }},
	{"replica-lags", 0, waitsForReplicas, func(s step) { s.request.wait.confirmed-- }},
	{"wait-fails", 0, waitsForReplicas, func(s step) {
		s.request.wait.confirmed, s.request.wait.refusal = 0, twin.Error("ERR unknown command 'wait'")
	}},
	{"failover-to-replica-0", 0, hasReplicas, func(s step) { s.node.failOver(0) }},
	{"failover-to-replica-1", 0, hasReplicas, func(s step) { s.node.failOver(1) }},
	staleConnection,
	{"slot-begins-or-ends-to-move", slotFaults, isRequest, func(s step) { s.node.slotMoves = !s.node.slotMoves }},

	// Time.
	{"long-idle-time", idleFaults, isPause, func(s step) { s.w.idles = true }},
	{"clock-corrected", clockFaults, mayCorrect, func(s step) {
		s.w.clientOffset = 0
		for _, n := range s.w.nodes {
			n.setClock(0)
		}
	}},
}, nodeFailures, outages, failovers, furtherFailovers, absences, wrongClocks(700*ms, -700*ms, veryLate, -veryLate, 20*time.Minute, -20*time.Minute))

// wrongClocks returns the faults that set a node's or the clients' clock wrong. Only one clock is ever wrong,
// and that of a lone node does not go back once it has granted a lock.
func wrongClocks(offsets ...time.Duration) (faults []*fault) {
	for _, offset := range offsets {
		fitsNode := func(s step) bool {
			return s.request == nil && s.w.wrongBy == 0 && (offset > 0 || len(s.w.nodes) > 1 || len(s.w.tokens) == 0)
		}
		fitsClients := func(s step) bool { return isPause(s) && s.w.wrongBy == 0 }
		name := fmt.Sprintf("clock%+gs", offset.Seconds())
		faults = append(faults,
			&fault{"node-" + name, clockFaults, fitsNode, func(s step) { s.w.wrongBy = offset; s.node.setClock(offset) }},
			&fault{"client-" + name, clockFaults, fitsClients, func(s step) { s.w.wrongBy, s.w.clientOffset = offset, offset }})
	}
	return faults
}

func mayCorrect(s step) bool {
	isWrong := func(n *node) bool { return n.offset < 0 || n.offset > 0 && len(s.w.nodes) > 1 }
	return isPause(s) && (s.w.clientOffset != 0 || slices.ContainsFunc(s.w.nodes, isWrong))
}

func isRequest(s step) bool { return s.request != nil }

// isPause is true once in each pause.
func isPause(s step) bool { return s.request == nil && s.node.index == 0 }

// decides reports whether the step is a request other than a hint about who waits.
func decides(s step) bool {
	return isRequest(s) && !slices.Contains([]string{"enqueue", "announce", "withdraw"}, s.request.script)
}

// writes reports whether the step is a request that decides and may change a key.
func writes(s step) bool {
	return decides(s) && !slices.Contains([]string{"inspect", "survey", "watch"}, s.request.script) &&
		!s.node.refusesKeys(s.request.keys)
}

func isForALock(s step) bool {
	return decides(s) && slices.Contains(lockKeys, s.request.keys[0]) && !s.node.refusesKeys(s.request.keys)
}

func findsItsKey(s step) bool {
	isOwn := func(e entry) bool { return e.isLock() && slices.Contains(s.request.mayChange, e.value) }
	return isForALock(s) && slices.ContainsFunc(s.node.current(), isOwn)
}

func waitsForReplicas(s step) bool { return isRequest(s) && s.request.wait != nil }

func mayRestart(s step) bool { return s.request == nil || decides(s) }

// These leave out a snapshot that is like none, or like the other one.
func hasOlderSnapshot(s step) bool { return mayRestart(s) && len(s.node.beforeLastGrant) > 0 }

func hasNewerSnapshot(s step) bool {
	return mayRestart(s) && len(s.node.beforeLastRequest) > 0 && !slices.Equal(s.node.beforeLastRequest, s.node.beforeLastGrant)
}

// hasReplicas reports whether the program waits for both replicas. See failovers for one that does not.
func hasReplicas(s step) bool { return len(s.node.replicas) > 1 && mayRestart(s) }

func onQuorum(fits func(step) bool) func(step) bool {
	return func(s step) bool { return len(s.w.nodes) > 1 && fits(s) }
}

func onAllLinks(strike func(step, *link)) func(step) {
	return func(s step) {
		for i := range s.request.process.links {
			strike(s, &s.request.process.links[i])
		}
	}
}

// breaks ends the connection of the request, which runs after delay all the same. It returns its link.
func (s step) breaks(delay time.Duration) *link {
	s.request.delay, s.request.breaks = delay, ms
	return s.request.link()
}

func deleteKey(s step) {
	s.w.hasDeletedKeys = true
	s.node.lose()
	_, _ = s.node.do("del", s.request.keys[0])
}

// takeStep notes which faults fit s, and strikes with the one that the plan has for it.
func (w *world) takeStep(s step) {
	if w.program.pausesOnly && isRequest(s) {
		return
	}
	// The questions of the watch are too many, and each is like the one before. Only the first to a new process is a step.
	if isRequest(s) && s.request.script == "watch" && !s.node.reboot.isFirstQuestion(s.request.process) {
		return
	}
	// A program with promotions gets the faults of every program only after a failover, because others have them before.
	hasCommonFaults := !w.hasOutages() && (w.program.replicas == 0 || len(w.reboots) > 0)
	var fitting []*fault
	for _, f := range faults {
		if w.program.has(f.family) && (f.family != 0 || hasCommonFaults) && f.fits(s) {
			fitting = append(fitting, f)
		}
	}
	number := len(w.choices)
	w.choices = append(w.choices, fitting)
	for _, p := range w.plan {
		if p.step == number && slices.Contains(fitting, p.fault) && p.fault.fits(s) { // also after another one here
			if s.request != nil {
				w.logf("FAULT %v: %v", p, s.request)
			} else {
				w.logf("FAULT %v: a pause, node %d", p, s.node.index)
			}
			p.fault.strike(s)
		}
	}
}
