package node

import (
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/scripts"
)

// Watch asks each server that has one of the leases of req for its epoch. It does not wait.
func (n *Node) Watch(req *backend.WatchRequest) {
	for s, leases := range n.leasesByServer(req.Leases) {
		n.reportStanding(req, leases)
		report := func(e *recovery.Epoch) {
			for _, i := range leases {
				req.OnEpoch(i, e)
			}
		}
		// A call may have found a new master first. The question would take round trips of its pause.
		if e := n.History(req.Leases[leases[0]].Key).Current(); e != nil && e.Promotion != "" && clock.Now().Before(e.PauseEnd) {
			report(e)
		}
		turn := n.beginQuestion(s)
		if turn != recovery.Ask {
			n.seekSuccessor(s, req.Memory, req.Leases[leases[0]], report)
		}
		if turn == recovery.Skip {
			continue
		}
		go func() {
			n.askForEpoch(s, req.Memory, req.Leases[leases[0]], turn, report)
			n.epochs.mu.Lock()
			defer n.epochs.mu.Unlock()
			s.watch = s.watch.End()
		}()
	}
}

// reportStanding calls OnStanding for the leases of one server. That needs no answer, because a verdict must end them in time.
func (n *Node) reportStanding(req *backend.WatchRequest, leases []int) {
	standing := n.standing(req.Leases[leases[0]].Key)
	if n.inQuorum || standing.ID() == "" {
		return
	}
	var replaced error
	if standing.Trust(clock.Now()) == recovery.Replaced {
		replaced = errReplaced
	}
	copiedBefore := standing.CopiedBefore()
	for _, i := range leases {
		req.OnStanding(i, copiedBefore, replaced)
	}
}

// leasesByServer returns the indexes of the leases that each server has.
func (n *Node) leasesByServer(leases []backend.Watched) map[*serverEpochs][]int {
	byServer := make(map[*serverEpochs][]int)
	var s *serverEpochs
	for i, l := range leases {
		if s == nil || n.client.IsSharded() {
			s = n.lockEpochs(l.Key)
			n.epochs.mu.Unlock()
		}
		byServer[s] = append(byServer[s], i)
	}
	return byServer
}

// beginQuestion returns the turn of the watch of s. Unless that is Skip, the caller must end the question.
func (n *Node) beginQuestion(s *serverEpochs) (turn recovery.Turn) {
	n.epochs.mu.Lock()
	defer n.epochs.mu.Unlock()
	if now := clock.Now(); s.history.State(now) != recovery.Unsupported {
		s.watch, turn = s.watch.Next(now)
	}
	return turn
}

// askForEpoch asks the server of a lease, and calls report with each epoch that it learns of.
//
// The connection of the watch lasts, so it may stay with an old master that the client has left. Or it is the only one that
// has reached the new master. If there is a sign of either, the question is repeated on the client's own connections.
func (n *Node) askForEpoch(s *serverEpochs, memory time.Duration, l backend.Watched, turn recovery.Turn, report func(*recovery.Epoch)) {
	q := newInquiry(l.Key, memory)
	q.isAside = true
	answer, err := s.aside.Run(l.Values, n.client, q.watchScript(n), turn == recovery.AskBeside)
	if answer == "replica" { // The address may lead to its successor by now.
		s.aside.Close()
		return
	}
	if err != nil {
		n.seekSuccessor(s, memory, l, report)
		n.noteLookWhileDown(q, answer)
		return
	}
	seen := n.noteAnswer(n.runner(l.Values), q, answer, report)
	mayDiffer := !seen.isOfStanding || n.standing(l.Key).MayHaveSuccessor(clock.Now())
	if seen.epoch != nil && mayDiffer && s.isAskingPool.CompareAndSwap(false, true) {
		go func() { // The pool may need a connection that it cannot get, and the watch must go on.
			defer s.isAskingPool.Store(false)
			if own := n.askPool(l, memory, report); own != nil && seen.epoch.Seen.Before(own.Seen) {
				s.aside.Close() // It leads to an earlier master.
			}
		}()
	}
}

// watchScript returns watch.lua with the terms of q.
func (q inquiry) watchScript(n *Node) scripts.Eval {
	e, _ := q.addTo(n, scripts.Watch.EvalOn(q.key))
	return e
}

// askPool is like askForEpoch, on the connections that the locks use. It returns the epoch, or nil.
func (n *Node) askPool(l backend.Watched, memory time.Duration, report func(*recovery.Epoch)) *recovery.Epoch {
	if n.standing(l.Key).MayBeFailingOver(clock.Now()) {
		n.client.FindMaster(l.Values)
	}
	q := newInquiry(l.Key, memory).withReport()
	answer, err := n.runner(l.Values)(q.watchScript(n))
	if err != nil || answer == "replica" {
		return nil
	}
	return n.noteAnswer(n.runner(l.Values), q, answer, report).epoch
}

// noteAnswer records an answer of watch.lua, and reports its epoch if that is known. run is for the marker.
func (n *Node) noteAnswer(run runner, q inquiry, answer any, report func(*recovery.Epoch)) sighting {
	_, seen := q.cut(n, answer)
	epoch := seen.epoch
	if epoch.NeedsDate() {
		epoch, _ = n.date(q, epoch, run)
	}
	if epoch != nil {
		report(epoch)
	}
	return seen
}

// noteLookWhileDown records the answer, which may be nil, of a master whose Cluster is down. It may be the side of a partition that
// has lost. Its epoch is not recorded, because no pause may pass while the holders cannot write.
func (n *Node) noteLookWhileDown(q inquiry, answer any) {
	if fields, _ := answer.([]any); len(fields) == 3 {
		s := n.lockEpochs(q.key)
		defer n.epochs.mu.Unlock()
		report, refusal := parseReport(fields[1], n.decidersToAsk(s))
		n.noteLook(s, q, report.Replication, refusal)
	}
}

// closeAsides closes the idle connections of the watch.
func (n *Node) closeAsides() {
	n.epochs.mu.Lock()
	defer n.epochs.mu.Unlock()
	for _, s := range n.epochs.byServer {
		s.aside.Close()
	}
}
