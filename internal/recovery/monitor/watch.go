package monitor

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// This file sends the polls of the watch. Each Locker has a timer, and calls PollServers at each tick. A
// server gets one poll in each interval for all Lockers of the client, so a tick may have to wait for the
// next one. [recovery.PollLimiter] limits the polls to a server that hangs.
//
// A poll takes a connection of its own. In the client's pools it would take the idle connection that
// a release needs during a stall, and its failures would open the program's circuit breaker.
//
// That connection lasts, so it could stay with a master that has become a replica while the address
// leads elsewhere. It is therefore closed if the server is a read-only replica, and no restoration
// is taken from such a server.
//
// A poll that finds its connection broken connects again at once, and sends the script's source. A
// login and a restoration take about seven round trips, so a distant holder would miss the pause if
// it waited for the next poll.

// replicaReply is the reply of watch.lua on a read-only replica.
const replicaReply = "replica"

// maxParallelPollTime ends a poll that was sent beside another one. A dial to a dead machine can take a minute, and
// the watch would be blind once all of its polls hang in one. The first poll has no such limit, because a slow
// resolver or a distant server may need longer.
const maxParallelPollTime = 5 * time.Second

// A watcher is the part of one tick of a Locker that is about one server.
type watcher struct {
	monitor *Monitor
	req     *backend.WatchRequest
	leases  []int // the indexes in req.Leases of those on the server
}

// anyLease returns a lease of w that has not ended, whose key routes a request to the server.
func (w watcher) anyLease() (_ backend.Watched, exists bool) {
	for _, i := range w.leases {
		if l := w.req.Leases[i]; l.Lease.IsHeld() {
			return l, true
		}
	}
	return backend.Watched{}, false
}

// PollServers is one tick of the watch. It has each server polled that has one of the leases of req,
// with one request for all leases on that server. It does not wait for the replies.
func (m *Monitor) PollServers(req *backend.WatchRequest) {
	for s, leases := range m.leasesByServer(req.Leases) {
		m.tellMasterStatus(req, leases)
		w := watcher{m, req, leases}
		// An acquisition or an earlier poll may have found a new epoch already. Tell the leases at
		// once, because the round trips of a poll would use up part of the pause.
		if e := m.History(req.Leases[leases[0]].Key).Current(); e != nil && clock.Now().Before(e.PauseEnd) {
			w.tell(e)
		}
		m.pollIfDue(s, w)
	}
}

// pollIfDue adds to the watchers of s, and polls s for all of them. If the latest poll is too recent, the first
// watcher sets a timer instead.
func (sh *shared) pollIfDue(s *server, arriving ...watcher) {
	const tolerance = recovery.WatchInterval / 50 // so that the ticks of a single Locker never wait
	sh.mu.Lock()
	s.watchers = append(s.watchers, arriving...)
	now, waiting := clock.Now(), s.watchers
	wait := s.nextPoll.Sub(now)
	if wait > tolerance && len(waiting) == 1 {
		time.AfterFunc(wait, func() { sh.pollIfDue(s) })
	}
	if wait > tolerance || len(waiting) == 0 {
		sh.mu.Unlock()
		return
	}
	s.watchers, s.nextPoll = nil, now.Add(recovery.WatchInterval)
	sh.mu.Unlock()

	tellAll := func(e *recovery.Epoch) {
		sh.mu.Lock()
		all := slices.Concat(waiting, s.watchers) // A tick may have just missed this poll.
		sh.mu.Unlock()
		for _, w := range all {
			w.tell(e)
		}
	}
	// The Lockers take turns by chance, so one whose keys have become forbidden does not blind the others.
	for _, i := range rand.Perm(len(waiting)) {
		if l, exists := waiting[i].anyLease(); exists {
			waiting[i].monitor.startPoll(s, waiting[i].req.RiskPeriod, l, tellAll)
			return
		}
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	s.nextPoll = now // All of their leases have ended, so the next tick need not wait.
}

// tell passes e on to the leases of w, and sees to the marker of their prefix. It does not wait. If another
// Locker has found that e can get no marker, the leases wait for this try, because no key is restored without one.
func (w watcher) tell(e *recovery.Epoch) {
	m := w.monitor
	mustWait := e.IsUndated() && !m.isMarkerRejected.Load()
	if !mustWait {
		w.tellLeases(e)
	}
	if l, exists := w.anyLease(); exists && (mustWait || m.ClaimMarker(l.Key, e)) {
		go func() {
			e, err := m.ResolveMarker(NewEpochCheck(l.Key, w.req.RiskPeriod), e, m.PoolRunner(l.Values))
			if mustWait && err == nil {
				w.tellLeases(e)
			}
		}()
	}
}

func (w watcher) tellLeases(e *recovery.Epoch) {
	for _, i := range w.leases {
		w.req.OnEpoch(i, e)
	}
}

// startPoll sends a poll to s unless too many are in flight. It does not wait.
func (m *Monitor) startPoll(s *server, riskPeriod time.Duration, l backend.Watched, onEpoch func(*recovery.Epoch)) {
	action := m.nextPollAction(s)
	if action != recovery.Poll { // An earlier poll still waits, so the master may hang.
		m.seekSuccessor(s, riskPeriod, l, onEpoch)
	}
	if action == recovery.SkipPoll {
		return
	}
	go func() {
		m.poll(s, riskPeriod, l, action, onEpoch)
		m.mu.Lock()
		defer m.mu.Unlock()
		s.polls = s.polls.End()
	}()
}

// tellMasterStatus calls req.OnMasterStatus for the given leases, which are on one server. It uses
// what the detector knows already, and does not wait for a poll. A replaced master may have stopped
// answering, and its leases must still end in time.
func (m *Monitor) tellMasterStatus(req *backend.WatchRequest, leases []int) {
	detector := m.detector(req.Leases[leases[0]].Key)
	if m.cfg.InQuorum || detector.ID() == "" {
		return // No lease depends on this master alone, or the detector knows of no replication.
	}
	var replaced error
	if detector.Trust(clock.Now()) == recovery.Replaced {
		replaced = ErrReplaced
	}
	replicatedBefore := detector.ReplicatedBefore()
	for _, i := range leases {
		req.OnMasterStatus(i, replicatedBefore, replaced)
	}
}

// leasesByServer groups the indexes of the leases by their server.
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

// nextPollAction decides whether s gets a poll at this tick. A server that does not support the recovery
// gets none. Unless the result is SkipPoll, the caller must call End on s.polls after the poll.
func (m *Monitor) nextPollAction(s *server) (action recovery.PollAction) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now := clock.Now(); s.history.State(now) != recovery.Unsupported {
		s.polls, action = s.polls.Next(now)
	}
	return action
}

// poll asks s, the server of the lease l, for its epoch, and calls onEpoch with each epoch that it
// learns of.
//
// During a failover, the watch's own connection and the client's pools can lead to different masters.
// The connection may stay with an old master that the pools have left, or it may be the only one that
// has reached the new master. If there is a sign of either, the poll is repeated through the pools.
func (m *Monitor) poll(s *server, riskPeriod time.Duration, l backend.Watched, action recovery.PollAction, onEpoch func(*recovery.Epoch)) {
	c := NewEpochCheck(l.Key, riskPeriod)
	c.bypassesPool = true
	stop, mayHang := m.untilClose(), action == recovery.PollInParallel || m.cfg.Health(l.Key).IsSilent()
	limit := stop
	if action == recovery.PollInParallel {
		var cancel context.CancelFunc
		limit, cancel = context.WithTimeout(stop, maxParallelPollTime)
		defer cancel()
	}
	reply, err := s.pollConn.Run(l.Values, limit, m.cfg.Client, m.PollScript(c), mayHang)
	answer, notes := scripts.Open(reply)
	if stop.Err() != nil {
		return
	}
	if answer == replicaReply {
		s.pollConn.Close() // The master was demoted, and a new connection may reach its successor.
		return
	}
	if err != nil {
		m.RecordFailure(c)
		m.seekSuccessor(s, riskPeriod, l, onEpoch)
		m.observeWhileClusterIsDown(c, notes.Report)
		if transport.HasCode(err, "READONLY") { // The address may have returned to the former master.
			m.FollowAddress(l.Values, c)
		}
		return
	}
	info := m.recordPoll(m.PoolRunner(l.Values), c, notes, onEpoch)
	if info.MayHaveMoved {
		m.FollowAddress(l.Values, c)
	}
	mayDiffer := !info.isKnownMaster || m.detector(l.Key).MayHaveSuccessor(clock.Now())
	if info.Epoch != nil && mayDiffer && s.isPollingPool.CompareAndSwap(false, true) {
		go func() { // The pool may wait long for a connection, and must not hold up the next poll.
			defer s.isPollingPool.Store(false)
			if ofPool := m.pollThroughPool(l, riskPeriod, onEpoch); ofPool != nil && info.Epoch.Seen.Before(ofPool.Seen) {
				s.pollConn.Close() // It leads to an earlier master than the pools do.
			}
		}()
	}
}

// PollScript returns watch.lua with the conditions of c. The script changes nothing on the server.
func (m *Monitor) PollScript(c EpochCheck) scripts.Eval {
	return m.AddConditions(c, scripts.Watch.EvalOn(c.Key))
}

// pollThroughPool polls on the connections that the locks use. It returns the epoch of the master
// that they reach, or nil if no master has told its epoch.
func (m *Monitor) pollThroughPool(l backend.Watched, riskPeriod time.Duration, onEpoch func(*recovery.Epoch)) *recovery.Epoch {
	if m.detector(l.Key).MayBeFailingOver(clock.Now()) {
		m.cfg.Client.FindMaster(l.Values) // The Sentinels know a new master before they announce it.
	}
	c := NewEpochCheck(l.Key, riskPeriod).WithReport()
	answer, notes, err := m.cfg.Query(l.Values, m.PollScript(c), nil)
	if err != nil || answer == replicaReply {
		return nil
	}
	info := m.recordPoll(m.PoolRunner(l.Values), c, notes, onEpoch)
	if info.MayHaveMoved { // The watch's own connection may have reached the successor, whose reports the detector ignores.
		m.FollowAddress(l.Values, c)
	}
	return info.Epoch
}

// recordPoll records the reply to a poll, and calls onEpoch with the server's epoch. If that is a new
// promotion, it first reads the marker with run, because a restoration needs the marker's time. If
// the marker cannot be read, the leases learn nothing until a later poll succeeds.
func (m *Monitor) recordPoll(run runner, c EpochCheck, notes scripts.Notes, onEpoch func(*recovery.Epoch)) ServerInfo {
	info := m.RecordReply(c, notes)
	epoch := info.Epoch
	if epoch.NeedsMarker() {
		epoch, _ = m.ResolveMarker(c, epoch, run)
	}
	if epoch != nil {
		onEpoch(epoch)
	}
	return info
}

// observeWhileClusterIsDown is called when a poll has failed. fields is nil, unless the master has
// answered CLUSTERDOWN and the transport has repeated the poll without its key.
//
// Such a master may be on the losing side of a partition, so the detector needs its report. But its
// epoch is not recorded: that would start the pause while holders cannot write their keys.
func (m *Monitor) observeWhileClusterIsDown(c EpochCheck, fields []any) {
	if fields != nil {
		s := m.lockServer(c.Key)
		defer m.mu.Unlock()
		report, rejection := parseReport(fields, m.failoverQuery(s))
		m.observe(s, c, report.Replication, rejection)
	}
}
