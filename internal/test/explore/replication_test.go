package explore

import (
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock/internal/rig/twin"
	"github.com/lilith/distlock/internal/scripts"
)

// This file has what a master shows of its replicas and its Sentinels, and which master a connection leads to. The times are
// those of Redis.

const (
	ackInterval   = time.Second
	helloInterval = 2 * time.Second
	namingTime    = 900 * ms         // from a promotion until hellos to the old master name its successor
	demotionTime  = 10 * time.Second // until the Sentinels have made the old master a replica, and closed its connections

	// A failover promotes the first replica. The Sentinels know each master by the same address until it is replaced.
	masterIP, promotedIP, port = "10.0.0.9", "10.0.0.0", 6379
)

// replication is the state of the replicas and the Sentinels of one master.
type replication struct {
	acks         [2]ack        // of each replica
	subscription *subscription // of the first process to the hellos, or nil

	// Of its reports to the first process:
	hasShownReplica bool // one over its pool has listed the first replica
	firstReport     time.Duration
	showedItMissing time.Duration // when a later one has first shown it gone or late

	// From these times on, the first replica acknowledges nothing, it has no connection, and no Sentinel reaches the master.
	hangsFrom, goneFrom, silentFrom time.Duration

	// These are for a former master. Connections outside the pools do not follow a failover.
	replacedAt time.Duration
	dialsUntil time.Duration // until then, new connections of the first process lead to it
	keepsUntil time.Duration // the connections that it has

	refusalMovesPool bool // the pool of the first process has one connection, which go-redis drops after a READONLY
}

// An ack is the latest report of a replica.
type ack struct {
	at      time.Duration
	offset  int64
	entries []entry
}

func newReplication() replication {
	return replication{
		hangsFrom: forever, goneFrom: forever, silentFrom: forever, replacedAt: forever, firstReport: forever, showedItMissing: forever,
	}
}

// readAcks takes in the reports that are due. It runs before each command, so the node still has the data of that time. A master
// that goes on after a stall answers its clients first.
func (n *node) readAcks() {
	now := n.w.now()
	if now <= n.w.outage.pausedUntil+ms && n.w.outage.pausedUntil > 0 {
		now = n.w.outage.since
	}
	for i, until := range []time.Duration{min(now, n.hangsFrom, n.goneFrom), min(now, n.aloneFrom)} {
		if at := until.Truncate(ackInterval); at > n.acks[i].at {
			n.acks[i] = ack{at, n.server.Offset(), n.stored}
		}
	}
}

func (n *node) listedReplicas() (listed []twin.Replica) {
	n.readAcks()
	for i := range n.connectedReplicas() {
		if a := n.acks[i]; i > 0 || n.w.now() < n.goneFrom {
			listed = append(listed, twin.Replica{IP: fmt.Sprint("10.0.0.", i), Port: port, Offset: a.offset, Lag: n.w.now() - a.at})
		}
	}
	return listed
}

// noteReport is called with each answer of n.
func (n *node) noteReport(r *request, value any) {
	if _, notes := scripts.Open(value); notes.Report == nil || r.process.index > 0 {
		return
	}
	now := n.w.now()
	if now < n.goneFrom && n.connectedReplicas() > 0 && r.opened == forever {
		n.hasShownReplica = true
	}
	n.firstReport = min(n.firstReport, now)
	if isInUse := now-n.firstReport >= 250*ms; isInUse && now >= n.missingFrom() {
		n.showedItMissing = min(n.showedItMissing, now)
	}
}

// missingFrom returns from when the first replica is certainly gone or late.
func (n *node) missingFrom() time.Duration { return min(n.goneFrom, n.hangsFrom+2*ackInterval) }

// lagging returns the data of a replica that lags, for a failover that the old master outlives. A verdict on that master relies
// on what the replica has acknowledged, so with Sentinels the replica has just that.
func (n *node) lagging() []entry {
	if n.readAcks(); n.w.program.sentinels > 0 {
		return n.acks[0].entries
	}
	return n.beforeLastGrant
}

// handOverConnections notes that n has just been replaced, and serves the first process for the given time. If that is 0, it
// has crashed.
func (n *node) handOverConnections(serves time.Duration) {
	now := n.w.now()
	if n.w.program.replicas == 0 {
		n.dialsUntil, n.keepsUntil = now+serves, now+serves
		return
	}
	n.replacedAt, n.dialsUntil, n.keepsUntil = now, now+serves, now
	if serves > 0 {
		n.keepsUntil = now + max(serves, demotionTime)
	}
	if n.hangsFrom == forever {
		n.goneFrom = min(n.goneFrom, now)
	} else {
		n.aloneFrom = forever // It does not notice that a connection is dead.
	}
}

// reachedBy returns the master that a connection of p leads to. opened is as in a request.
func (n *node) reachedBy(p *process, opened time.Duration) *node {
	old, now := n.former, n.w.now()
	var isWithOld bool
	switch {
	case old == nil:
	case opened == forever:
		isWithOld = p.index == 0 && now < old.servesUntil
	case p.index == 0:
		isWithOld = opened <= old.dialsUntil && now < old.keepsUntil
	default:
		isWithOld = opened <= old.replacedAt && now < old.keepsUntil
	}
	if isWithOld {
		return old.reachedBy(p, opened) // The connection may be older than two failovers.
	}
	return n
}

// listClients returns the answer to CLIENT LIST.
func (n *node) listClients() (list string) {
	idle := int(max(n.w.now()-n.silentFrom, 0) / time.Second)
	for i := range n.w.program.sentinels {
		list += fmt.Sprintf("id=%d name=sentinel-%08x-cmd age=60 idle=%d flags=N\n", i, i, idle)
	}
	return list
}

// A subscription is a connection outside the pool. Only one for hellos suffers the faults of its link.
type subscription struct {
	*twin.Wire
	process  *process
	node     *node
	opened   time.Duration
	master   string // the run_id of the server whose hellos it gets, or ""
	isClosed atomic.Bool
}

func (s *subscription) carry(words []string) {
	reply := s.Carry(words)
	if strings.EqualFold(words[0], "psubscribe") {
		n := s.node.reachedBy(s.process, s.opened)
		if s.process.index == 0 && n.hasShownReplica {
			n.subscription = s
		}
		s.master = n.server.RunID()
		s.awaitHellos()
	}
	if s.master == "" {
		s.Deliver(reply)
	} else {
		s.send(reply, 0, s.node.w.outage.deafUntil)
	}
}

// send delivers text as soon as the link and the master allow. If that is not at once, it takes the further time after.
func (s *subscription) send(text string, after, pausedUntil time.Duration) {
	w, l := s.node.w, s.process.links[s.node.index]
	switch wait := max(l.stalledUntil, l.heldUntil, pausedUntil) - w.now(); {
	case w.now() < l.downUntil, s.node.reachedBy(s.process, s.opened).server.RunID() != s.master:
		s.Break(io.EOF)
	case wait > 0:
		time.AfterFunc(wait+after, func() { s.Deliver(text) })
	default:
		s.Deliver(text)
	}
}

// awaitHellos has each Sentinel publish a hello at each interval. That is no event, so it does not keep a run from ending.
func (s *subscription) awaitHellos() {
	w := s.node.w
	time.AfterFunc(helloInterval-w.now()%helloInterval, func() {
		w.post(func() {
			if s.isClosed.Load() {
				return
			}
			n, named, epoch := s.node.reachedBy(s.process, s.opened), masterIP, 1
			if w.now() >= n.replacedAt+namingTime {
				named, epoch = promotedIP, 2
			}
			for i := 0; i < w.program.sentinels && w.now() < n.silentFrom; i++ {
				hello := fmt.Sprintf("10.0.1.%d,26379,sentinel%d,%d,main,%s,%d,%d", i, i, epoch, named, port, epoch)
				s.send(twin.PatternMessage(twin.HelloChannel, hello), 2*ms, w.outage.pausedUntil)
			}
			s.awaitHellos()
		})
	})
}
