package monitor

import (
	"context"
	"fmt"

	"golang.org/x/sync/singleflight"

	"github.com/lilith/distlock/internal/advice/warning"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// This file gathers the evidence that a master which still answers has been replaced by its replica.
// Such a stale master would go on granting the locks that its successor grants too.
// [recovery.StaleDetector] weighs the evidence, and package node keeps the master's grants from
// counting.

// These errors explain why the reply of a master does not count: the first for [recovery.Doubted],
// and the second for [recovery.Replaced]. Both wrap health.ErrMayBeReplaced, and users see both as
// ErrUnavailable.
var (
	ErrDoubted = fmt.Errorf("%w: it misses a replica, and its Sentinels or the other masters of its Cluster do not vouch for it",
		health.ErrMayBeReplaced)
	ErrReplaced = fmt.Errorf("%w: it misses a replica, and its Sentinels name another master, or most of them or of its Cluster's "+
		"masters do not reach it; if there is no other master, bring back the replica or those servers, or restart this process",
		health.ErrMayBeReplaced)
)

// A staleCheck is the state of the stale-master detection for one server. shared.mu guards it.
type staleCheck struct {
	// detector is about the master that the connections of the locks have reached last.
	detector recovery.StaleDetector

	// isDisabled means that the server has rejected a command that the detection needs. It is final,
	// and the scripts stop asking about the Sentinels and the other masters.
	isDisabled bool

	isListening bool          // a goroutine runs listen
	listenAfter clock.Instant // after a failed subscription, the earliest time for the next one

	dialedAt clock.Instant // when FollowAddress has last opened a connection
	leftID   string        // the replication ID of the master that it has last left for a successor

	clientList singleflight.Group // lets concurrent callers share one CLIENT LIST; it needs no mutex
}

// detector returns the current StaleDetector for the master of key.
func (m *Monitor) detector(key string) recovery.StaleDetector {
	s := m.lockServer(key)
	defer m.mu.Unlock()
	return s.stale.detector
}

// IsReplaced reports whether the master of key is presumed replaced.
func (m *Monitor) IsReplaced(key string) bool {
	return m.detector(key).Trust(clock.Now()) == recovery.Replaced
}

// failoverQuery returns what a report must tell about the servers that can start a failover, which
// are the Sentinels or the other masters of a Cluster: see lib/deciders.lua. It returns "" if the
// report need not tell anything. The caller holds m.mu.
func (m *Monitor) failoverQuery(s *server) string {
	switch {
	case m.cfg.InQuorum, s.stale.isDisabled: // On a quorum, one stale master cannot grant a lock.
		return ""
	case m.cfg.Client.Kind != transport.Cluster || m.cfg.Client.Settings.UsesSentinels:
		return scripts.AskSentinels // Also for a plain client, whose address may lead to a master with Sentinels.
	case s.stale.detector.MissesReplica():
		return scripts.AskMasters
	}
	return scripts.AskMastersIfLate // CLUSTER NODES is too expensive to call without a reason.
}

// observe gives the detector r, which is from the report that has answered c. It starts listening to
// the Sentinels if the detector needs that. rejection is the server's error for the failover query, or
// "". The caller holds m.mu.
func (m *Monitor) observe(s *server, c EpochCheck, r recovery.Replication, rejection string) {
	stale, now := &s.stale, clock.Now()
	if rejection != "" {
		// A program without Sentinels or a Cluster has no use for the answer, so it gets no warning.
		m.disableDetection(s, rejection, m.cfg.Client.Kind == transport.Cluster || m.cfg.Client.Settings.UsesSentinels)
	}
	// An observation of another master resets the detector. Only the connections of the locks may do
	// that, because it is their master whose grants must be judged.
	if c.bypassesPool && !stale.detector.IsOf(r) {
		return
	}
	if !stale.detector.IsOf(r) {
		stale.listenAfter = 0 // The failed subscription was to another master.
		stale.dialedAt = now  // The connection on which a master is first observed may be new itself.
		if r.ID == stale.leftID {
			stale.dialedAt = 0 // This one has stayed behind in the pool.
		}
	}
	stale.detector = stale.detector.WithObservation(r, c.Made, now)
	mayListen := !stale.isListening && !stale.isDisabled && !now.Before(stale.listenAfter)
	if mayListen && stale.detector.NeedsHellos(recovery.ListenTime, now) {
		stale.isListening = true
		go m.listen(s, c.Key, stale.detector.ID())
	}
}

// disableDetection stops the failover query and further subscriptions to the hellos for s, and drops
// the evidence so far. The detector still gets observations, but they tell nothing of Sentinels or
// other masters, so they cannot make the master Replaced. If warns is true and s has no warning yet,
// it gets one with the text of rejection. The caller holds m.mu.
func (m *Monitor) disableDetection(s *server, rejection string, warns bool) {
	s.stale.isDisabled, s.stale.detector, s.cached = true, recovery.StaleDetector{}, cachedConditions{}
	if warns && s.warning == nil {
		s.warning = warning.NoVerdict(rejection)
	}
}

// CheckClientList looks for evidence that a doubted master can be trusted, and returns the trust in
// the master of key afterwards. It may wait for a request.
//
// A new or idle client that finds a replica missing has not listened to the Sentinels, so it cannot
// tell a dead replica from a partition. Their hellos would take seconds to arrive, but CLIENT LIST
// shows at once whether they still reach the master. If the master is doubted for another reason,
// CheckClientList sends nothing.
//
// Without the permission for CLIENT LIST, the lock is granted. If the master was replaced, the
// lease ends with that verdict, about four seconds later.
func (m *Monitor) CheckClientList(ctx context.Context, key string) recovery.Trust {
	s := m.lockServer(key)
	stale := &s.stale
	needsClientList := stale.detector.NeedsClientList()
	m.mu.Unlock()
	if needsClientList {
		_, _, _ = stale.clientList.Do("", func() (any, error) {
			active, listed := m.countSentinels(ctx, key)
			m.mu.Lock()
			defer m.mu.Unlock()
			stale.detector = stale.detector.WithClientList(active, listed)
			return active, nil
		})
	}
	return m.detector(key).Trust(clock.Now())
}
