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
// the old one. Neither a stall nor a pause of writes gives that evidence.

const (
	lastResortTimeout = time.Second // of an answer; enough for a new master in another region

	// maxNewConnectionTime limits the new connection if the client's ReadTimeout is longer, or disabled. Each round opens
	// one, so they would pile up during a long outage.
	maxNewConnectionTime = time.Minute
)

// tryLastResort sends probe if the server answers on a new connection. Before that, it drops each idle connection that
// does not answer a PING. The mutex must not be held.
func (l *lane) tryLastResort(probe *flight, pingTimeout time.Duration) {
	s, model := l.sender, probe.requests[0]
	s.client.ReloadSlots()
	// If a Cluster has replaced the master, the program's client leads the probe to the new one.
	if server, _ := s.client.ServerOf(model.Key()); l.direct || server == l.server {
		ctx := detach(model.Context)
		roundTrip, isAnswered := l.probeNewConnection(ctx, model)
		if !isAnswered || l.hasAnsweredSince(probe.since) { // At the end of a stall, all connections are answered.
			return
		}
		var pinging sync.WaitGroup
		idle, _ := l.idleConnections()
		for range idle { // One that works may need as long as the new one, and is not closed for being a little slower.
			pinging.Go(func() { l.pingIdle(ctx, max(pingTimeout, 2*roundTrip)) })
		}
		pinging.Wait()
		probe.isLastResort = true
	}
	l.sendProbe(probe)
}

// probeNewConnection reports whether the server answers a probe on a connection outside the pools within
// lastResortTimeout, and how long that took without the login. An error reply is an answer too.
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

// hasAnsweredSince reports whether the server has answered a flight since then. The mutex must not be held.
func (l *lane) hasAnsweredSince(then instant) bool {
	l.sender.mu.Lock()
	defer l.sender.mu.Unlock()
	return l.answeredAt > then
}
