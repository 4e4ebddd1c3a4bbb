package monitor

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// This file follows an address that has moved to a promoted replica, as that of a Kubernetes Service, of
// HAProxy or of a managed service does. The old master may run on and keep its connections, and without
// Sentinels nothing on it tells of its successor. Only a new connection does, so the Monitor opens one now
// and then while the master misses a replica: see [recovery.StaleDetector.NeedsNewConnection].
//
// Once the detector has moved on to the successor, scripts fail on the old master with READONLY, and go-redis
// drops its connections to that master. The address may also return, as after an aborted failover. The client then
// follows it in the same way, or it would stay alone on the promoted copy.
//
// The Monitor opens about 14 connections in the first 20 s, and then two a minute, for all Lockers
// of a client together. After the last replica has gone, that goes on until the master frees its
// replication backlog, which by default takes an hour. A client that holds no lock tries only after
// a call. A client follows the address back only to a master that it has left in this way, and only
// before the new master has a replica.

// maxDialTime ends a question to an address that does not answer. A later one may reach the successor.
const maxDialTime = 5 * time.Second

// confirmations is how many further connections must reach the same master before the client moves there. For a while, an
// address may lead to both, and a stray dial to a promoted copy must not stop the locks on the true master.
const confirmations = 7

// FollowAddress begins to ask where the address of a server leads, unless another caller has just done so. c has
// brought the server's latest report, and the client's hooks get values. It does not wait.
//
// Other kinds of client find their master by themselves. A hook that renames keys rules out a connection
// of the library's own.
func (m *Monitor) FollowAddress(values context.Context, c EpochCheck) {
	s := m.lockServer(c.Key)
	defer m.mu.Unlock()
	stale, now, client := &s.stale, clock.Now(), m.cfg.Client
	if client.Kind == transport.Plain && stale.detector.NeedsNewConnection(stale.dialedAt, now) {
		stale.dialedAt = now
		go m.askAddress(values, s, NewEpochCheck(c.Key, c.riskPeriod), stale.detector.ID(), stale.leftID)
	}
}

// askAddress asks for a report on a new connection, and moves the client on if that is from the successor of the
// master id, or from the master leftID.
func (m *Monitor) askAddress(values context.Context, s *server, c EpochCheck, id, leftID string) {
	stop, cancel := context.WithTimeout(m.untilClose(), maxDialTime)
	defer cancel()
	c = c.WithReport()
	c.admitsFormer = true
	ask := func(conn *transport.Aside) (scripts.Notes, recovery.Replication) {
		reply, _ := conn.Run(values, stop, m.cfg.Client, m.PollScript(c), false)
		_, notes := scripts.Open(reply)
		r, _ := parseReport(notes.Report, "")
		return notes, r.Replication
	}
	var conn transport.Aside
	defer conn.Close()
	notes, successor := ask(&conn)
	hasReturned := leftID != "" && leftID != id && successor.ID == leftID
	if successor.Predecessor != id && !hasReturned {
		return
	}
	var others sync.WaitGroup
	var isAmbiguous atomic.Bool
	for range confirmations {
		others.Go(func() {
			var conn transport.Aside
			defer conn.Close()
			if _, r := ask(&conn); r.ID != successor.ID {
				isAmbiguous.Store(true)
			}
		})
	}
	if others.Wait(); isAmbiguous.Load() {
		return
	}

	m.mu.Lock()
	if detector, now := s.stale.detector, clock.Now(); detector.ID() == id {
		s.stale.detector = detector.WithSuccessor(successor.ID, now).WithObservation(successor, c.Made, now)
		if !hasReturned {
			s.stale.leftID = id
		}
	}
	m.mu.Unlock()
	c.admitsFormer = false
	run := func(e scripts.Eval) (any, error) { return conn.Run(values, stop, m.cfg.Client, e, false) }
	s.pollConn.Close() // It leads to the old master. The next poll tells the leases.
	if info := m.RecordReply(c, notes); info.Epoch.NeedsMarker() {
		_, _ = m.ResolveMarker(c, info.Epoch, run) // The pools cannot write it yet.
	}
	// Each refusal rids the pool of a connection. A quiet client would still have those when the detector forgets the old master.
	for range m.cfg.Client.IdleConnections(c.Key) {
		if _, _ = m.PoolRunner(values)(m.PollScript(c.WithReport())); stop.Err() != nil {
			return
		}
	}
}
