package monitor

import (
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// This file lets holders reach the new master of a Cluster within its pause. go-redis asks one server
// after the other for the map of slots. If it asks the master that hangs, it can keep the old map for
// longer than the pause, and the holders would restore their keys too late. So the Monitor asks the
// replicas of a master that does not answer, and restorations go directly to the one that has taken
// over.

// A successor is a replica that has become the master, although the client's map of slots may still
// name the old master.
type successor struct {
	server transport.Server
	seen   clock.Instant // when it has last answered as a master
}

// seekSuccessor is called while s, the server of the lease l, does not answer its polls. On a Cluster
// it asks the replicas of s whether one of them has taken over, and calls onEpoch with the epoch of
// that replica. It does not wait.
func (m *Monitor) seekSuccessor(s *server, riskPeriod time.Duration, l backend.Watched, onEpoch func(*recovery.Epoch)) {
	if m.cfg.Client.Kind != transport.Cluster || !m.History(l.Key).IsReplicated() {
		return
	}
	if !s.isSeeking.CompareAndSwap(false, true) {
		return // ReplicasOf can block, so only one goroutine calls it at a time.
	}
	go func() {
		defer s.isSeeking.Store(false)
		var replicas []transport.Server
		if !m.cfg.Client.RenamesKeys() { // If a hook renames keys, the slot of l.Key means nothing.
			replicas = m.cfg.Client.ReplicasOf(l.Values, l.Key)
		}
		if len(replicas) == 0 {
			m.cfg.Client.ReloadSlots() // Only a new map can lead to the successor.
		}
		// A replica may hang together with its master. So each gets a goroutine of its own, and no
		// further request until it has answered.
		for _, replica := range replicas {
			if _, isAsked := s.askedReplicas.LoadOrStore(replica, nil); !isAsked {
				go func() {
					defer s.askedReplicas.Delete(replica)
					m.askReplica(s, replica, riskPeriod, l, onEpoch)
				}()
			}
		}
	}()
}

// askReplica polls one replica of s. If it answers as a master, it becomes the successor of s.
func (m *Monitor) askReplica(
	s *server, replica transport.Server, riskPeriod time.Duration, l backend.Watched, onEpoch func(*recovery.Epoch),
) {
	c := NewEpochCheck(l.Key, riskPeriod).WithReport()
	c.bypassesPool = true
	run := func(e scripts.Eval) (any, error) { return transport.Run(l.Values, replica, e) }
	// Leave out the key, or a server that is still a replica would fail each poll with MOVED.
	if reply, err := run(m.PollScript(c).WithoutKeys()); err == nil && reply != replicaReply {
		s.successor.Store(&successor{replica, clock.Now()})
		m.cfg.Client.ReloadSlots()
		_, notes := scripts.Open(reply)
		m.recordPoll(run, c, notes, onEpoch)
	}
}

// SuccessorOf returns the server that has taken over from the master which the client's map names for
// key. It returns nil unless askReplica has found one within the last two seconds.
func (m *Monitor) SuccessorOf(key string) transport.Server {
	s := m.lockServer(key)
	defer m.mu.Unlock()
	if found := s.successor.Load(); found != nil && clock.Since(found.seen) < recovery.Pause {
		return found.server
	}
	return nil
}
