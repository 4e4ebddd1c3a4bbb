package transport

import (
	"context"
	"sync"
	"time"

	"github.com/lilith/distlock/internal/transport/probe"
)

// The last resort is a probe beyond the library's share of the connections, which dead ones may have filled. Package
// probe decides when it is due.
//
// The other connections are the program's, and each one that the library closes is a failure for the program's circuit
// breaker. So the last resort needs evidence: the server has answered a probe on a new connection, and has not answered
// the old one. Neither a stall nor a pause of writes gives that evidence.

const (
	lastResortTimeout = time.Second // of an answer; enough for a new master in another region

	// fullRoundTimeout is for each probe of a full round. Dead connections must not block the program's pool until a long
	// ReadTimeout.
	fullRoundTimeout = 2 * lastResortTimeout

	// maxNewConnectionTime limits the new connection if the client's ReadTimeout is longer, or disabled. Each round opens
	// one, so they would pile up during a long outage.
	maxNewConnectionTime = time.Minute
)

// tryLastResort sends copies of the probe f if the server answers on a new connection. The mutex must not be held.
func (l *lane) tryLastResort(f flight, round probe.Round) {
	s, model, probes := l.sender, f.requests[0], 1
	s.client.ReloadSlots()
	// If a Cluster has replaced the master, the program's client leads the probe to the new one.
	if server, _ := s.client.ServerOf(model.Key()); l.direct || server == l.server {
		ctx := detach(model.Context)
		roundTrip, isAnswered := l.probeNewConnection(ctx, model)
		if !isAnswered || l.hasAnsweredSince(f.since) { // At the end of a stall, all connections are answered.
			return
		}
		var pings int
		pings, probes, f.answerTime = l.divideIdle(round.Reason)
		var pinging sync.WaitGroup
		for range pings { // One that works may need as long as the new one, and is not closed for being a little slower.
			pinging.Go(func() { l.pingIdle(ctx, max(round.PingTimeout, 2*roundTrip)) })
		}
		pinging.Wait()
	}
	s.mu.Lock()
	l.calls += probes
	s.connecting.Add(int64(probes))
	s.mu.Unlock()
	for range probes {
		go l.carry(new(f))
	}
}

// divideIdle says how the last resort gets past the idle connections. So many get a PING, which drops them unless they
// answer. Then so many probes leave, each with answerTime.
//
// If the last resort only replaces a full round, there is less evidence that the connections are dead, and a network that
// loses packets would fail the PINGs. So that round follows now, with time for a retransmission, and a PING
// only makes room.
func (l *lane) divideIdle(why probe.Reason) (pings, probes int, answerTime time.Duration) {
	idle, isFull := l.idleConnections()
	if why != probe.ProgramsPool {
		return idle, 1, lastResortTimeout
	}
	if isFull {
		pings = min(idle, 1)
	}
	return pings, idle - pings + 1, min(fullRoundTimeout, l.readTimeout)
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
	cmd := command{request: model, isProbe: true}
	cmd.prepare(ctx)
	roundTrip, err := l.server.processOutsidePools(ctx, &cmd, min(l.readTimeout, maxNewConnectionTime))
	return roundTrip, (err == nil || IsAnswer(err)) && roundTrip <= lastResortTimeout
}

// hasAnsweredSince reports whether the server has answered a flight since then. The mutex must not be held.
func (l *lane) hasAnsweredSince(then instant) bool {
	l.sender.mu.Lock()
	defer l.sender.mu.Unlock()
	return l.answeredAt > then
}
