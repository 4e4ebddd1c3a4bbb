package node

import (
	"fmt"
	"sync"

	"github.com/lilith/distlock/internal/advice/deployment"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// This file withholds the grants and extensions of a master that may have been replaced. Package recovery has the verdict.

// A master is what a Locker knows about the master behind one server. The mutex of epochs guards it.
type master struct {
	standing recovery.Standing

	isBlind     bool // the server has refused a command that the verdict needs, so there is none
	isListening bool
	listenAfter clock.Instant // a subscription has failed shortly before

	doubtEnd   clock.Instant // of the doubt for which askClients is
	askClients func()        // runs once, and all its callers wait for that
}

// question returns what the scripts for s ask about those who could replace the master, or "". On a quorum, one master
// cannot grant a lock.
func (n *Node) question(s *serverEpochs) string {
	switch {
	case n.inQuorum, s.master.isBlind:
		return ""
	case n.client.Kind != transport.Cluster || n.client.Settings.UsesSentinels:
		return scripts.AskSentinels
	case s.master.standing.MissesReplica():
		return scripts.AskMasters
	}
	return scripts.AskMastersIfLate
}

// noteLook adds the answer to q to the standing of s. refusal is the error of the question, or "". The caller holds the mutex.
func (n *Node) noteLook(s *serverEpochs, q inquiry, r recovery.Replication, refusal string) {
	m, now := &s.master, clock.Now()
	if refusal != "" {
		n.blind(s, refusal, n.client.Kind == transport.Cluster || n.client.Settings.UsesSentinels)
	}
	if q.isAside && !m.standing.IsOf(r) {
		return
	}
	m.standing = m.standing.WithLook(r, q.made, now)
	if !m.isListening && !m.isBlind && !now.Before(m.listenAfter) && m.standing.NeedsHellos(now) {
		m.isListening = true
		go n.listen(s, q.key, m.standing.ID())
	}
}

// blind ends the verdicts on the masters of s. Only a user who has Sentinels or a Cluster loses anything by that, and is
// warned. The caller holds the mutex.
func (n *Node) blind(s *serverEpochs, refusal string, warns bool) {
	s.master.isBlind, s.master.standing, s.usual = true, recovery.Standing{}, formattedTerms{}
	if warns && s.warning == nil {
		s.warning = deployment.NoVerdict(refusal)
	}
}

// standing returns that of the master of key.
func (n *Node) standing(key string) recovery.Standing {
	s := n.lockEpochs(key)
	defer n.epochs.mu.Unlock()
	return s.master.standing
}

// errDoubted and errReplaced match health.ErrReplaced.
var (
	errDoubted = fmt.Errorf("%w: a replica is late, and its Sentinels or the other masters of its Cluster have not been heard yet",
		health.ErrReplaced)
	errReplaced = fmt.Errorf("%w: it misses a replica, and its Sentinels name another master, or most of them or of its Cluster's "+
		"masters do not reach it; if there is no other master, bring back the replica or those servers, or restart this process",
		health.ErrReplaced)
)

// needsWitness reports whether the Sentinels could still vouch for the grant in reply.
func (r *Reply) needsWitness() bool {
	return r.trust == recovery.Doubted && r.Outcome == backend.Granted
}

// seekWitness spares a new process the wait for hellos, if the master's list of clients shows that enough Sentinels reach it.
func (n *Node) seekWitness(x *Exchange, reply Reply) Reply {
	key := x.call.inquiry.key
	s := n.lockEpochs(key)
	m := &s.master
	if end := m.standing.DoubtEnd(); m.askClients == nil || end != m.doubtEnd {
		m.doubtEnd, m.askClients = end, sync.OnceFunc(func() {
			count := n.countActiveSentinels(x.ctx, key)
			n.epochs.mu.Lock()
			defer n.epochs.mu.Unlock()
			m.standing = m.standing.WithWitnesses(count)
		})
	}
	ask, hasSentinels := m.askClients, m.standing.HasSentinels()
	n.epochs.mu.Unlock()
	if hasSentinels {
		ask()
	}
	reply.trust = n.standing(key).Trust(clock.Now())
	return reply
}

// withhold turns a grant of a master that is not trusted into a short pause, so that the caller asks again. By then the doubt
// may be over, or the client may have moved to the successor.
func withhold(reply Reply) Reply {
	if reply.trust == recovery.Trusted || reply.Outcome != backend.Granted {
		return reply
	}
	reply.Outcome, reply.IsPaused, reply.MaySet, reply.VotesIn = backend.Abstained, true, true, recovery.WatchInterval
	reply.Err = errReplaced
	if reply.trust == recovery.Doubted {
		reply.Err = errDoubted
	}
	return reply
}

// finish does not let a master that has been replaced extend a lease.
func (e *extend) finish(x *Exchange, reply Reply) Reply {
	if reply.Outcome == backend.Granted && x.node.standing(e.base.Key()).Trust(clock.Now()) == recovery.Replaced {
		reply.Outcome, reply.Err = backend.Unreachable, errReplaced
	}
	return reply
}
