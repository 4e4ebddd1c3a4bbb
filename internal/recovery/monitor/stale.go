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

// This file withholds the grants and extensions of a master that may have been replaced. Package recovery has the verdict.

// An audit finds out whether the master behind one server has been replaced. The mutex of epochs guards it.
type audit struct {
	standing recovery.StaleDetector

	isBlind     bool // the server has refused a command that the verdict needs, so there is none
	isListening bool
	listenAfter clock.Instant      // a subscription has failed shortly before
	witness     singleflight.Group // needs no mutex
}

// decidersToAsk returns what the scripts for s ask about those who could replace the master, or "". On a quorum, one master
// cannot grant a lock.
func (m *Monitor) decidersToAsk(s *server) string {
	switch {
	case m.cfg.InQuorum, s.audit.isBlind:
		return ""
	case m.cfg.Client.Kind != transport.Cluster || m.cfg.Client.Settings.UsesSentinels:
		return scripts.AskSentinels
	case s.audit.standing.MissesReplica():
		return scripts.AskMasters
	}
	return scripts.AskMastersIfLate
}

// noteLook adds the answer to q to the standing of s. refusal is the error of the question, or "". The caller holds the mutex.
func (m *Monitor) noteLook(s *server, q EpochCheck, r recovery.Replication, refusal string) {
	a, now := &s.audit, clock.Now()
	if refusal != "" {
		m.blind(s, refusal, m.cfg.Client.Kind == transport.Cluster || m.cfg.Client.Settings.UsesSentinels)
	}
	if q.isAside && !a.standing.IsOf(r) {
		return
	}
	if !a.standing.IsOf(r) {
		a.listenAfter = 0
	}
	a.standing = a.standing.WithObservation(r, q.Made, now)
	if !a.isListening && !a.isBlind && !now.Before(a.listenAfter) && a.standing.NeedsHellos(recovery.ListenTime, now) {
		a.isListening = true
		go m.listen(s, q.Key, a.standing.ID())
	}
}

// blind ends the verdicts on the masters of s. Only a user who has Sentinels or a Cluster loses anything by that, and is
// warned. The caller holds the mutex.
func (m *Monitor) blind(s *server, refusal string, warns bool) {
	s.audit.isBlind, s.audit.standing, s.usual = true, recovery.StaleDetector{}, formattedTerms{}
	if warns && s.warning == nil {
		s.warning = warning.NoVerdict(refusal)
	}
}

// standing returns that of the master of key.
func (m *Monitor) standing(key string) recovery.StaleDetector {
	s := m.lockServer(key)
	defer m.mu.Unlock()
	return s.audit.standing
}

// These are the errors of a master that is Doubted or Replaced. Users see both as ErrUnavailable.
var (
	ErrDoubted = fmt.Errorf("%w: it misses a replica, and its Sentinels or the other masters of its Cluster do not vouch for it",
		health.ErrReplaced)
	ErrReplaced = fmt.Errorf("%w: it misses a replica, and its Sentinels name another master, or most of them or of its Cluster's "+
		"masters do not reach it; if there is no other master, bring back the replica or those servers, or restart this process",
		health.ErrReplaced)
)

// CheckClientList returns the trust in the master of key, after its list of clients has shown which Sentinels reach it. Their
// hellos would take seconds.
func (m *Monitor) CheckClientList(ctx context.Context, key string) recovery.Trust {
	s := m.lockServer(key)
	a := &s.audit
	needsWitness := a.standing.NeedsClientList()
	m.mu.Unlock()
	if needsWitness {
		_, _, _ = a.witness.Do("", func() (any, error) {
			active, listed := m.countSentinels(ctx, key)
			m.mu.Lock()
			defer m.mu.Unlock()
			a.standing = a.standing.WithClientList(active, listed)
			return active, nil
		})
	}
	return m.standing(key).Trust(clock.Now())
}

// IsReplaced reports whether the master of key is presumed replaced.
func (m *Monitor) IsReplaced(key string) bool {
	return m.standing(key).Trust(clock.Now()) == recovery.Replaced
}
