package node

import (
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// This file lets holders reach the new master of a Cluster within its pause. go-redis asks one server after the other for the
// slots, so a master that hangs can keep it on the old map for longer than that.

// A successor is a replica that has become the master, while the client's map of slots still has the old one.
type successor struct {
	server transport.Server
	seen   clock.Instant
}

// seekSuccessor is called while the server s of a lease does not answer. It asks the replicas of that master whether one has taken
// over, and calls report with its epoch. It does not wait.
func (n *Node) seekSuccessor(s *serverEpochs, memory time.Duration, l backend.Watched, report func(*recovery.Epoch)) {
	if n.client.Kind != transport.Cluster || !n.History(l.Key).IsReplicated() || !s.isSeeking.CompareAndSwap(false, true) {
		return
	}
	go func() {
		defer s.isSeeking.Store(false)
		var replicas []transport.Server
		if !n.client.RenamesKeys.Load() { // Otherwise only the program's client knows the key and its server.
			replicas = n.client.ReplicasOf(l.Values, l.Key)
		}
		if len(replicas) == 0 {
			n.client.ReloadSlots()
		}
		for _, replica := range replicas { // One of them may hang with its master.
			if _, isAsked := s.askedReplicas.LoadOrStore(replica, nil); !isAsked {
				go func() {
					defer s.askedReplicas.Delete(replica)
					n.askReplica(s, replica, memory, l, report)
				}()
			}
		}
	}()
}

func (n *Node) askReplica(
	s *serverEpochs, replica transport.Server, memory time.Duration, l backend.Watched, report func(*recovery.Epoch),
) {
	q := newInquiry(l.Key, memory).withReport()
	q.isAside = true
	run := func(e scripts.Eval) (any, error) { return transport.Run(l.Values, replica, e) }
	// With the key, a replica would fail with MOVED each time.
	if answer, err := run(q.watchScript(n).WithoutKeys()); err == nil && answer != "replica" {
		s.successor.Store(&successor{replica, clock.Now()})
		n.client.ReloadSlots()
		n.noteAnswer(run, q, answer, report)
	}
}

// successorOf returns the server that has just been found in the place of the master of key, or nil.
func (n *Node) successorOf(key string) transport.Server {
	s := n.lockEpochs(key)
	defer n.epochs.mu.Unlock()
	if found := s.successor.Load(); found != nil && clock.Since(found.seen) < recovery.Pause {
		return found.server
	}
	return nil
}
