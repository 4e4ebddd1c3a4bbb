package node

import (
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// Watch asks each server that has one of the leases of req for its epoch. It does not wait.
func (n *Node) Watch(req *backend.WatchRequest) {
	for s, leases := range n.leasesByServer(req.Leases) {
		turn := n.beginQuestion(s)
		if turn == recovery.Skip {
			continue
		}
		go func() {
			epoch := n.askForEpoch(&s.aside, req.Memory, req.Leases[leases[0]], turn)
			n.epochs.mu.Lock()
			s.watch = s.watch.End()
			n.epochs.mu.Unlock()
			for i := 0; epoch != nil && i < len(leases); i++ {
				req.OnEpoch(leases[i], epoch)
			}
		}()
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

// askForEpoch returns the epoch of the server of a lease, or nil if that does not tell.
func (n *Node) askForEpoch(aside *transport.Aside, memory time.Duration, l backend.Watched, turn recovery.Turn) *recovery.Epoch {
	q := newInquiry(l.Key, memory)
	question, _ := q.addTo(n, scripts.Watch.EvalOn(l.Key))
	answer, err := aside.Run(l.Values, n.client, question, turn == recovery.AskBeside)
	if err != nil {
		return nil
	}
	if answer == "replica" { // The address may lead to its successor by now.
		aside.Close()
		return nil
	}
	_, seen := q.cut(n, answer)
	if seen.epoch.NeedsDate() {
		seen.epoch, _ = n.date(q, seen.epoch, func(e scripts.Eval) (any, error) { return n.client.Run(l.Values, e) })
	}
	return seen.epoch
}

// closeAsides closes the idle connections of the watch.
func (n *Node) closeAsides() {
	n.epochs.mu.Lock()
	defer n.epochs.mu.Unlock()
	for _, s := range n.epochs.byServer {
		s.aside.Close()
	}
}
