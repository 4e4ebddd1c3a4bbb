package node

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/lilith/distlock/internal/advice/warning"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// This file withholds the grants and extensions of a master that may have been replaced. Package recovery has the verdict.

// An audit finds out whether the master behind one server has been replaced. The mutex of epochs guards it.
type audit struct {
	standing recovery.Standing

	isBlind     bool // the server has refused a command that the verdict needs, so there is none
	isListening bool
	listenAfter clock.Instant      // a subscription has failed shortly before
	witness     singleflight.Group // needs no mutex
}

// decidersToAsk returns what the scripts for s ask about those who could replace the master, or "". On a quorum, one master
// cannot grant a lock.
func (n *Node) decidersToAsk(s *serverEpochs) string {
	switch {
	case n.inQuorum, s.audit.isBlind:
		return ""
	case n.client.Kind != transport.Cluster || n.client.Settings.UsesSentinels:
		return scripts.AskSentinels
	case s.audit.standing.MissesReplica():
		return scripts.AskMasters
	}
	return scripts.AskMastersIfLate
}

// noteLook adds the answer to q to the standing of s. refusal is the error of the question, or "". The caller holds the mutex.
func (n *Node) noteLook(s *serverEpochs, q inquiry, r recovery.Replication, refusal string) {
	a, now := &s.audit, clock.Now()
	if refusal != "" {
		n.blind(s, refusal, n.client.Kind == transport.Cluster || n.client.Settings.UsesSentinels)
	}
	if q.isAside && !a.standing.IsOf(r) {
		return
	}
	if !a.standing.IsOf(r) {
		a.listenAfter = 0
	}
	a.standing = a.standing.WithLook(r, q.made, now)
	if !a.isListening && !a.isBlind && !now.Before(a.listenAfter) && a.standing.NeedsHellos(recovery.ListenTime, now) {
		a.isListening = true
		go n.listen(s, q.key, a.standing.ID())
	}
}

// blind ends the verdicts on the masters of s. Only a user who has Sentinels or a Cluster loses anything by that, and is
// warned. The caller holds the mutex.
func (n *Node) blind(s *serverEpochs, refusal string, warns bool) {
	s.audit.isBlind, s.audit.standing, s.usual = true, recovery.Standing{}, formattedTerms{}
	if warns && s.warning == nil {
		s.warning = warning.NoVerdict(refusal)
	}
}

// standing returns that of the master of key.
func (n *Node) standing(key string) recovery.Standing {
	s := n.lockEpochs(key)
	defer n.epochs.mu.Unlock()
	return s.audit.standing
}

// These are the errors of a master that is Doubted or Replaced. Users see both as ErrUnavailable.
var (
	errDoubted = fmt.Errorf("%w: it misses a replica, and its Sentinels or the other masters of its Cluster do not vouch for it",
		health.ErrReplaced)
	errReplaced = fmt.Errorf("%w: it misses a replica, and its Sentinels name another master, or most of them or of its Cluster's "+
		"masters do not reach it; if there is no other master, bring back the replica or those servers, or restart this process",
		health.ErrReplaced)
)

// isDoubtedGrant reports whether r is a grant that seekWitness may yet save.
func (r *Reply) isDoubtedGrant() bool {
	return r.trust == recovery.Doubted && r.Outcome == backend.Granted
}

// seekWitness returns the trust in the master of key, after its list of clients has shown which Sentinels reach it. Their
// hellos would take seconds.
func (n *Node) seekWitness(ctx context.Context, key string) recovery.Trust {
	s := n.lockEpochs(key)
	a := &s.audit
	needsWitness := a.standing.NeedsWitness()
	n.epochs.mu.Unlock()
	if needsWitness {
		_, _, _ = a.witness.Do("", func() (any, error) {
			active, listed := n.countSentinels(ctx, key)
			n.epochs.mu.Lock()
			defer n.epochs.mu.Unlock()
			a.standing = a.standing.WithWitnesses(active, listed)
			return active, nil
		})
	}
	return n.standing(key).Trust(clock.Now())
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

// isReplaced reports whether the master of key is presumed replaced.
func (n *Node) isReplaced(key string) bool {
	return n.standing(key).Trust(clock.Now()) == recovery.Replaced
}

// unlessReplaced returns reply, with which the master of key has extended a lease of ttl, or a failure if that does not count.
// Such a reply does not tell which master has sent it, and the client may have moved to the successor. So it looks once more.
func (x *Exchange) unlessReplaced(reply Reply, key string, ttl time.Duration) Reply {
	n := x.node
	if reply.Outcome != backend.Granted || !n.isReplaced(key) {
		return reply
	}
	q := newInquiry(key, recovery.Memory(ttl)).withReport()
	if answer, err := x.run(q.watchScript(n)); err == nil {
		q.cut(n, answer)
	}
	if n.isReplaced(key) {
		return Reply{Err: errReplaced}
	}
	return reply
}
