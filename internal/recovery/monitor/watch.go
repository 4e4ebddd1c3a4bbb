package monitor

import (
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/scripts"
)

// Watch asks each server that has one of the leases of req for its epoch. It does not wait.
func (m *Monitor) Watch(req *backend.WatchRequest) {
	for s, leases := range m.leasesByServer(req.Leases) {
		m.reportStanding(req, leases)
		report := func(e *recovery.Epoch) {
			for _, i := range leases {
				req.OnEpoch(i, e)
			}
		}
		// A call may have found a new master first. The question would take round trips of its pause.
		if e := m.History(req.Leases[leases[0]].Key).Current(); e != nil && e.Promotion != "" && clock.Now().Before(e.PauseEnd) {
			report(e)
		}
		turn := m.beginQuestion(s)
		if turn != recovery.Poll {
			m.seekSuccessor(s, req.RiskPeriod, req.Leases[leases[0]], report)
		}
		if turn == recovery.SkipPoll {
			continue
		}
		go func() {
			m.askForEpoch(s, req.RiskPeriod, req.Leases[leases[0]], turn, report)
			m.mu.Lock()
			defer m.mu.Unlock()
			s.watch = s.watch.End()
		}()
	}
}

// reportStanding calls OnMasterStatus for the leases of one server. That needs no answer, because a verdict must end them in time.
func (m *Monitor) reportStanding(req *backend.WatchRequest, leases []int) {
	standing := m.standing(req.Leases[leases[0]].Key)
	if m.cfg.InQuorum || standing.ID() == "" {
		return
	}
	var replaced error
	if standing.Trust(clock.Now()) == recovery.Replaced {
		replaced = ErrReplaced
	}
	replicatedBefore := standing.ReplicatedBefore()
	for _, i := range leases {
		req.OnMasterStatus(i, replicatedBefore, replaced)
	}
}

// leasesByServer returns the indexes of the leases that each server has.
func (m *Monitor) leasesByServer(leases []backend.Watched) map[*server][]int {
	byServer := make(map[*server][]int)
	var s *server
	for i, l := range leases {
		if s == nil || m.cfg.Client.IsSharded() {
			s = m.lockServer(l.Key)
			m.mu.Unlock()
		}
		byServer[s] = append(byServer[s], i)
	}
	return byServer
}

// beginQuestion returns the turn of the watch of s. Unless that is Skip, the caller must end the question.
func (m *Monitor) beginQuestion(s *server) (turn recovery.PollAction) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now := clock.Now(); s.history.State(now) != recovery.Unsupported {
		s.watch, turn = s.watch.Next(now)
	}
	return turn
}

// askForEpoch asks the server of a lease, and calls report with each epoch that it learns of.
//
// The connection of the watch lasts, so it may stay with an old master that the client has left. Or it is the only one that
// has reached the new master. If there is a sign of either, the question is repeated on the client's own connections.
func (m *Monitor) askForEpoch(s *server, riskPeriod time.Duration, l backend.Watched, turn recovery.PollAction, report func(*recovery.Epoch)) {
	q := NewEpochCheck(l.Key, riskPeriod)
	q.isAside = true
	answer, err := s.aside.Run(l.Values, m.cfg.Client, m.PollScript(q), turn == recovery.PollInParallel)
	if answer == "replica" { // The address may lead to its successor by now.
		s.aside.Close()
		return
	}
	if err != nil {
		m.seekSuccessor(s, riskPeriod, l, report)
		m.noteLookWhileDown(q, answer)
		return
	}
	seen := m.noteAnswer(m.runner(l.Values), q, answer, report)
	mayDiffer := !seen.isOfStanding || m.standing(l.Key).MayHaveSuccessor(clock.Now())
	if seen.Epoch != nil && mayDiffer && s.isAskingPool.CompareAndSwap(false, true) {
		go func() { // The pool may need a connection that it cannot get, and the watch must go on.
			defer s.isAskingPool.Store(false)
			if own := m.askPool(l, riskPeriod, report); own != nil && seen.Epoch.Seen.Before(own.Seen) {
				s.aside.Close() // It leads to an earlier master.
			}
		}()
	}
}

// PollScript returns watch.lua with the terms of q.
func (m *Monitor) PollScript(q EpochCheck) scripts.Eval {
	e, _ := m.AddConditions(q, scripts.Watch.EvalOn(q.Key))
	return e
}

// askPool is like askForEpoch, on the connections that the locks use. It returns the epoch, or nil.
func (m *Monitor) askPool(l backend.Watched, riskPeriod time.Duration, report func(*recovery.Epoch)) *recovery.Epoch {
	if m.standing(l.Key).MayBeFailingOver(clock.Now()) {
		m.cfg.Client.FindMaster(l.Values)
	}
	q := NewEpochCheck(l.Key, riskPeriod).WithReport()
	answer, err := m.runner(l.Values)(m.PollScript(q))
	if err != nil || answer == "replica" {
		return nil
	}
	return m.noteAnswer(m.runner(l.Values), q, answer, report).Epoch
}

// noteAnswer records an answer of watch.lua, and reports its epoch if that is known. run is for the marker.
func (m *Monitor) noteAnswer(run runner, q EpochCheck, answer any, report func(*recovery.Epoch)) ServerInfo {
	_, seen := m.RecordReply(q, answer)
	epoch := seen.Epoch
	if epoch.NeedsMarker() {
		epoch, _ = m.ResolvePromotion(q, epoch, run)
	}
	if epoch != nil {
		report(epoch)
	}
	return seen
}

// noteLookWhileDown records the answer, which may be nil, of a master whose Cluster is down. It may be the side of a partition that
// has lost. Its epoch is not recorded, because no pause may pass while the holders cannot write.
func (m *Monitor) noteLookWhileDown(q EpochCheck, answer any) {
	if fields, _ := answer.([]any); len(fields) == 3 {
		s := m.lockServer(q.Key)
		defer m.mu.Unlock()
		report, refusal := parseReport(fields[1], m.decidersToAsk(s))
		m.noteLook(s, q, report.Replication, refusal)
	}
}

// CloseIdle closes the idle connections of the watch.
func (m *Monitor) CloseIdle() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range m.byServer {
		s.aside.Close()
	}
}
