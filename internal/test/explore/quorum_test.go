package explore

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lilith/distlock"
)

// This file has the programs for the promise of a quorum: locks work while a majority is up, and the failure of one node ends
// no lease. Each begins with the trouble that ordinary operation brings, a contested vote or a rolling restart.

// nodeFailures strike one node in a pause of the program. Its restarts are those of every program.
var nodeFailures = []*fault{
	{"node-dies", nodeFaults, isOfANode, func(s step) { s.node.stopFor(forever) }},
	{"node-hangs", nodeFaults, isOfANode, func(s step) {
		for _, p := range s.w.processes {
			p.links[s.node.index].stalledUntil = s.w.now() + 2*ttl
		}
	}},
	{"node-evicts-the-key", nodeFaults, isOfANode, func(s step) {
		if len(s.w.plan) > 1 { // Rule 1 holds without an excuse only if this is the only fault.
			s.node.lose()
		}
		_, _ = s.node.do("del", prefix+k.name)
	}},
}

func isOfANode(s step) bool { return s.request == nil }

// stopFor makes the node refuse the connections of all processes, also of those that start later.
func (n *node) stopFor(d time.Duration) {
	n.downUntil = n.w.now() + d
	for _, p := range n.w.processes {
		p.links[n.index].downUntil = max(p.links[n.index].downUntil, n.downUntil)
	}
}

// hasOnlyFailuresOfOneNode reports whether the plan is empty, or has just one fault, which strikes a node in a pause.
func (w *world) hasOnlyFailuresOfOneNode() bool {
	return len(w.plan) == 0 || len(w.plan) == 1 && slices.Contains(w.choices[w.plan[0].step], nodeFailures[0])
}

// Rule 7 for a quorum: a second after its grant, a lease outlasts any failure of one node, and keeps others out.
//
// winsAContestedVote returns the job of such a lease. A rival has a minority of the nodes during the vote, and for longer than
// the first try to spread the lease.
func winsAContestedVote(w *world, takes time.Duration) job {
	challenger := w.process()
	w.apply(func() {
		for _, n := range w.nodes[len(w.nodes)/2+1:] {
			_, _ = n.do("set", prefix+k.name, "rival", "px", 300)
		}
	})
	return func(ctx context.Context) error {
		_ = works(time.Second)(ctx)
		w.pause(0)
		w.start(10*ms, func() { challenger.do(k, briefly, tries) })
		h := distlock.FromContext(ctx)
		err := errors.Join(works(takes)(ctx), h.Extend(ctx, 0))
		w.apply(func() {
			if err != nil && w.hasOnlyFailuresOfOneNode() {
				w.violate("rule 7: the failure of one node has kept a lease from being extended: %v", err)
			}
		})
		return nil
	}
}

// Rule 7 for a rolling restart: a new process gets a free lock before a deadline that is shorter than the pause. It returns
// that process.
func asksInARollingRestart(w *world) *process {
	p, isServed := w.process(), false
	p.do(j, func(context.Context) error {
		isServed = true
		return nil
	}, withDeadline(time.Second))
	w.apply(func() {
		if !isServed && len(w.plan) == 0 {
			w.violate("rule 7: a majority is up and has lost nothing, but has not granted a free lock")
		}
	})
	return p
}

// restartsCleanly stops a node for the given time, and starts it again with all its keys.
func restartsCleanly(w *world, node int, down time.Duration) {
	n := w.nodes[node]
	w.apply(func() { n.stopFor(down) })
	time.Sleep(down)
	w.apply(func() { n.restart(n.current()) })
}

// holdsThrough has a lease while the operator does something. It is not renewed, so only its restorations keep it on the nodes.
func holdsThrough(w *world, operate func(), opts ...option) {
	h := w.process().acquire(k, opts...)
	time.Sleep(100 * ms)
	operate()
	err := h.Release(background)
	w.apply(func() {
		if err != nil && len(w.plan) == 0 {
			w.violate("rule 7: a lease has not outlasted a rolling restart: %v", err)
		}
	})
}

// rollsWithLogs stops a node as soon as the previous one is back, so a caller needs the node that is in its pause.
func rollsWithLogs(w *world) {
	holdsThrough(w, func() {
		restartsCleanly(w, 0, 0)
		w.start(10*ms, func() { asksInARollingRestart(w).do(k, briefly, tries) })
		restartsCleanly(w, 1, 600*ms)
	})
}

// rollsWithSnapshots goes on to the third node, so its second caller finds only nodes that have restarted.
func rollsWithSnapshots(w *world) {
	holdsThrough(w, func() {
		restartsCleanly(w, 0, 0)
		w.start(10*ms, func() { asksInARollingRestart(w) })
		restartsCleanly(w, 1, 3100*ms)
		w.start(10*ms, func() { asksInARollingRestart(w).do(k, briefly, tries) })
		restartsCleanly(w, 2, 200*ms)
	})
}

// rollsWithoutData waits for a TTL after a restart, as an operator does who waits for distlock check.
func rollsWithoutData(w *world) {
	holdsThrough(w, func() {
		restarts(w, 0, 0)
		time.Sleep(ttl + time.Second)
		w.apply(func() { w.nodes[1].stopFor(200 * ms) })
		restarts(w, 200*ms, 1)
		asksInARollingRestart(w)
		time.Sleep(time.Second)
	}, withTTL(2*ttl))
}

// missesARelease has a node that is down at a release and comes back with the key, and then the restart of the next node.
func missesARelease(w *world) {
	p := w.process()
	p.do(j, func(context.Context) error {
		time.Sleep(10 * ms)
		w.apply(func() { w.nodes[0].stopFor(2500 * ms) })
		return nil
	})
	p.shutDown()
	w.apply(func() {
		for token := range p.tokens {
			w.token(token).isDetached = true // Nobody can release it any more.
		}
	})
	time.Sleep(2500*ms - w.now() + 20*ms)
	restartsCleanly(w, 0, 0)
	restartsCleanly(w, 1, 0)
	asksInARollingRestart(w)
}

// losesABareLease has a holder that is cut off from all nodes, with a lease on the first two. The second node then restarts
// with the result of load, and a new process asks after the pause.
func losesABareLease(w *world, load func(*node) []entry) {
	a := w.process(0, 1)
	storesData(w)
	w.start(100*ms, func() { isCutOff(a, ttl) })
	w.start(200*ms, func() { w.apply(func() { w.nodes[1].restart(load(w.nodes[1])) }) })
	w.start(3300*ms, func() { w.process().do(k, briefly, tries) })
	holds(a, k, 4*time.Second)
}

// storesData gives each node a key of the program, so that no snapshot is empty.
func storesData(w *world) {
	w.apply(func() {
		for _, n := range w.nodes {
			_, _ = n.do("set", "data", "any")
		}
	})
}

func withoutTheLastGrant(n *node) []entry { return n.beforeLastGrant }

var quorumPrograms = []*program{
	{name: "contested-vote", nodes: 3, faults: nodeFaults, play: func(w *world) {
		w.process().do(k, winsAContestedVote(w, 2500*ms))
	}},
	{name: "contested-vote-of-a-reader", nodes: 5, cfg: guarded, faults: nodeFaults | restartFaults, pausesOnly: true, play: func(w *world) {
		w.process().do(reader, winsAContestedVote(w, 100*ms))
	}},
	{name: "contested-vote-of-a-job", nodes: 3, cfg: unpaused, faults: nodeFaults | restartFaults, play: func(w *world) {
		w.process().once(k, period, winsAContestedVote(w, 100*ms))
		w.apply(func() {
			if w.hasOnlyFailuresOfOneNode() && !w.runs[0].isReported {
				w.violate("rule 7: the failure of one node has kept a success from being recorded")
			}
		})
	}},
	{name: "contested-vote-and-deletion", nodes: 3, play: func(w *world) {
		w.apply(func() { _, _ = w.nodes[2].do("set", prefix+k.name, "rival", "px", 50) })
		w.start(20*ms, func() {
			w.apply(func() {
				w.nodes[0].lose()
				_, _ = w.nodes[0].do("del", prefix+k.name)
			})
		})
		w.process().do(k, works(300*ms))
	}},

	{name: "rolling-restart-with-logs", nodes: 3, keepsLog: true, play: rollsWithLogs},
	{name: "rolling-restart-with-snapshots", nodes: 3, play: rollsWithSnapshots},
	{name: "rolling-restart-without-data", nodes: 3, play: rollsWithoutData},
	{name: "restart-after-a-missed-release", nodes: 3, keepsLog: true, play: missesARelease},
	{name: "restart-beside-a-short-lease", nodes: 3, notifies: true, play: func(w *world) {
		w.start(20*ms, func() {
			restartsCleanly(w, 0, 0)
			w.apply(func() { w.nodes[1].stopFor(time.Second) })
			asksInARollingRestart(w)
		})
		storesData(w)
		missesTheGrant(w.process(), 0).do(j, works(50*ms))
	}},

	{name: "restart-without-the-log", nodes: 3, cfg: hasty, keepsLog: true, play: func(w *world) {
		losesABareLease(w, func(*node) []entry { return nil })
	}},
	{name: "restart-beside-a-refusal", nodes: 3, cfg: hasty, play: func(w *world) { losesABareLease(w, withoutTheLastGrant) }},
	{name: "restart-of-all-from-snapshots", nodes: 3, play: func(w *world) {
		storesData(w)
		w.start(100*ms, func() {
			w.apply(func() {
				for _, n := range w.nodes {
					n.restart(withoutTheLastGrant(n))
				}
			})
			w.process().do(k, briefly, tries)
		})
		holds(w.process(), k, 2500*ms)
	}},
}
