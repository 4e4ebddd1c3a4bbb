package transport

import (
	"context"
	"sync"
	"time"
)

// The last resort is a probe beyond the library's quota of the connections, which dead ones may have filled. Package
// probe decides when it is due.
//
// The other connections are the program's, and each one that the library closes is a failure for the program's circuit
// breaker. So the last resort needs evidence: the server has answered a probe on a new connection, and has not answered
// the lane's flights. Neither a stall nor a pause of writes gives that evidence.
//
// For example, the network swallows everything from 0 s to 3 s, and the client has a ReadTimeout of 30 s. A renewal hangs,
// and so do the rounds of probes, until the quota is used up (testdata/outage.txt):
//
//	5.000 s  The silence has lasted five seconds, so the round is the last resort.
//	5.002 s  findEvidence: a probe on a new connection is answered, and the renewal still is not.
//	5.102 s  dropDeadConnections: the last idle connection has not answered a PING for half a node timeout.
//	5.104 s  A probe through the pools is answered. So the renewal's flight is stuck, and a copy leaves.
//
// Without evidence, nothing is closed or sent through the pools, and the next round tries again. The exception is a
// key that has moved to another server, to which the probe goes at once.

const (
	lastResortTimeout = time.Second // of an answer; enough for a new master in another region

	// maxNewConnectionTime limits the new connection if the client's ReadTimeout is longer, or disabled. Each round opens
	// one, so they would pile up during a long outage.
	maxNewConnectionTime = time.Minute
)

// An evidence shows that the server answers on a new connection although the lane's flights hang. Only
// findEvidence makes one.
type evidence struct{ roundTrip time.Duration }

// tryLastResort looks for evidence, drops dead connections, and then sends probe, a flight whose request is only a model for
// its keys and context. It has a goroutine of its own, and may overlap with that of the next round. The mutex must not be
// held, here and in the other methods of this file.
func (l *lane) tryLastResort(probe *flight, pingTimeout time.Duration) {
	client, model := l.sender.client, probe.requests[0]
	client.ReloadSlots()
	if server, _ := client.ServerOf(model.Key()); !l.direct && server != l.server {
		l.sendProbe(probe) // The program's client leads it to the new server, as after a failover in a Cluster.
		return
	}
	ctx := detach(model.Context)
	if e := l.findEvidence(ctx, model, probe.since); e != nil {
		l.dropDeadConnections(ctx, e, pingTimeout)
		probe.isLastResort = true // It gets lastResortTimeout, so it does not keep a connection of the program for long.
		l.sendProbe(probe)
	}
}

// findEvidence probes a new connection, for a round that began at roundAt, and returns nil if that shows nothing. It looks
// at the lane only afterwards: at the end of a stall the new connection is answered too, but so are the old ones.
func (l *lane) findEvidence(ctx context.Context, model *Request, roundAt instant) *evidence {
	roundTrip, isAnswered := l.probeNewConnection(ctx, model)
	l.sender.mu.Lock()
	defer l.sender.mu.Unlock()
	if !isAnswered || l.answeredAt > roundAt {
		return nil
	}
	return &evidence{roundTrip}
}

// dropDeadConnections sends a PING on each idle connection of the pool that the probe will use, and waits until go-redis has
// closed those that do not answer. The PINGs get twice the new connection's round trip, so a slow one that works is kept.
func (l *lane) dropDeadConnections(ctx context.Context, e *evidence, pingTimeout time.Duration) {
	var pinging sync.WaitGroup
	idle, _ := l.idleConnections()
	for range idle {
		pinging.Go(func() { l.pingIdle(ctx, max(pingTimeout, 2*e.roundTrip)) })
	}
	pinging.Wait()
}

// probeNewConnection reports whether the server answers a probe on a connection outside the pools within
// lastResortTimeout, and how long that took without the login. An error reply is an answer too, even one to the login.
//
// The connection has the client's own timeout, so a stall that the program tolerates causes no failure here.
func (l *lane) probeNewConnection(ctx context.Context, model *Request) (roundTrip time.Duration, isAnswered bool) {
	l.sender.connecting.Add(1)
	defer l.sender.connecting.Add(-1)
	ctx, cancel := context.WithTimeout(ctx, maxNewConnectionTime) // for a dialer without a timeout of its own
	defer cancel()
	probe := command{request: model, isProbe: true}
	probe.prepare(ctx)
	roundTrip, err := l.server.processOutsidePools(ctx, &probe, min(l.readTimeout, maxNewConnectionTime))
	return roundTrip, (err == nil || IsAnswer(err)) && roundTrip <= lastResortTimeout
}
