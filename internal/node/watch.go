package node

import (
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/scripts"
)

// Watch asks each server that has one of the leases of req for its epoch. It does not wait.
func (n *Node) Watch(req *backend.WatchRequest) {
	for s, leases := range n.leasesByServer(req.Leases) {
		route := n.beginQuestion(s)
		if route == recovery.NotNow {
			continue
		}
		go func() {
			epoch := n.askForEpoch(req, req.Leases[leases[0]], route)
			n.epochs.mu.Lock()
			s.watch = s.watch.End(route, epoch != nil)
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
			s = n.epochsOf(l.Key)
		}
		byServer[s] = append(byServer[s], i)
	}
	return byServer
}

// beginQuestion returns the route of the next question to s. Unless that is NotNow, the caller must end the question.
func (n *Node) beginQuestion(s *serverEpochs) (route recovery.Route) {
	n.epochs.mu.Lock()
	defer n.epochs.mu.Unlock()
	if now := clock.Now(); s.history.State(now) != recovery.Unsupported {
		s.watch, route = s.watch.Ask(now)
	}
	return route
}

// askForEpoch returns the epoch of the server of a lease, or nil if that does not tell.
func (n *Node) askForEpoch(req *backend.WatchRequest, l backend.Watched, route recovery.Route) *recovery.Epoch {
	q, run := newInquiry(l.Key, req.Memory), n.sender.RunAside
	if route == recovery.NewConnection {
		run = n.sender.RunOnNewConnection
	}
	terms, _ := q.terms(n)
	answer, err := run(l.Values, scripts.Watch.EvalOn(l.Key, formatTerms(terms)))
	if err != nil {
		return nil
	}
	_, seen := q.cut(n, answer)
	return seen.epoch
}
