package monitor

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
func (m *Monitor) seekSuccessor(s *server, riskPeriod time.Duration, l backend.Watched, report func(*recovery.Epoch)) {
	if m.cfg.Client.Kind != transport.Cluster || !m.History(l.Key).IsReplicated() || !s.isSeeking.CompareAndSwap(false, true) {
		return
	}
	go func() {
		defer s.isSeeking.Store(false)
		var replicas []transport.Server
		if !m.cfg.Client.RenamesKeys.Load() { // Otherwise only the program's client knows the key and its server.
			replicas = m.cfg.Client.ReplicasOf(l.Values, l.Key)
		}
		if len(replicas) == 0 {
			m.cfg.Client.ReloadSlots()
		}
		for _, replica := range replicas { // One of them may hang with its master.
			if _, isAsked := s.askedReplicas.LoadOrStore(replica, nil); !isAsked {
				go func() {
					defer s.askedReplicas.Delete(replica)
					m.askReplica(s, replica, riskPeriod, l, report)
				}()
			}
		}
	}()
}

func (m *Monitor) askReplica(
	s *server, replica transport.Server, riskPeriod time.Duration, l backend.Watched, report func(*recovery.Epoch),
) {
	q := NewEpochCheck(l.Key, riskPeriod).WithReport()
	q.isAside = true
	run := func(e scripts.Eval) (any, error) { return transport.Run(l.Values, replica, e) }
	// With the key, a replica would fail with MOVED each time.
	if answer, err := run(m.PollScript(q).WithoutKeys()); err == nil && answer != "replica" {
		s.successor.Store(&successor{replica, clock.Now()})
		m.cfg.Client.ReloadSlots()
		m.noteAnswer(run, q, answer, report)
	}
}

// SuccessorOf returns the server that has just been found in the place of the master of key, or nil.
func (m *Monitor) SuccessorOf(key string) transport.Server {
	s := m.lockServer(key)
	defer m.mu.Unlock()
	if found := s.successor.Load(); found != nil && clock.Since(found.seen) < recovery.Pause {
		return found.server
	}
	return nil
}
