package transport

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// The last resort is a probe beyond the library's share of the connections, which dead ones may have filled.
//
// The other connections are the program's, and each one that the library closes is a failure for the program's circuit
// breaker. So the last resort needs evidence: the server has answered a new connection, and has not answered the old one.

const (
	lastResortTimeout = time.Second // of an answer; enough for a new master in another region

	// maxLoginTime limits the new connection if the client's ReadTimeout is longer, or disabled. Each round opens one, so
	// they would pile up during a long outage.
	maxLoginTime = time.Minute
)

// lastResortAfter returns how long the server must be silent before a probe exceeds the library's share.
func (l *lane) lastResortAfter() time.Duration {
	if l.sender.options.Confirms { // Two lanes use up the share sooner.
		return maxProbeInterval
	}
	return defaultReadTimeout // so a longer ReadTimeout does not make dead connections cost more time
}

// needsLastResort reports whether a probe may exceed the library's share, which dead connections may have filled.
// Otherwise nothing would be sent until the client's ReadTimeout.
func (l *lane) needsLastResort(isFirstRound bool, now instant) bool {
	silence := now - l.flights[0].since
	switch {
	case silence >= l.readTimeout, !l.canShortenTimeout():
		return false
	case l.confirms: // It is overdue only after the replicas' time, in which the other lane has made the first rounds.
		return true
	case isFirstRound:
		return false
	}
	return silence >= l.lastResortAfter() || l.firstLeaseEnd(now) < now+maxProbeInterval
}

// tryLastResort sends probe if the server answers a new connection. Before that, it drops each idle connection that does
// not answer a PING, which a pause of writes does not hold. The mutex must not be held.
func (l *lane) tryLastResort(probe *flight, pingTimeout time.Duration) {
	s, model := l.sender, probe.requests[0]
	s.client.ReloadSlots()
	// If a Cluster has replaced the master, the program's client leads the probe to the new one.
	if server, _ := s.client.ServerOf(model.Key()); l.direct || server == l.server {
		ctx := detach(model.Context)
		s.connecting.Add(1)
		roundTrip, isAnswered := l.pingNewConnection(ctx)
		s.connecting.Add(-1)
		if !isAnswered || l.hasAnsweredSince(probe.since) { // At the end of a stall, all connections are answered.
			return
		}
		// A connection that works may need as long as the new one, and is not closed for being a little slower.
		anyWorks := l.pingAllIdle(ctx, max(pingTimeout, 2*roundTrip))
		if anyWorks && l.hasOneConnectionLeft() { // In a pause of writes, the program needs it for its reads.
			return
		}
		probe.isLastResort = true
	}
	s.mu.Lock()
	l.calls++
	s.connecting.Add(1)
	s.mu.Unlock()
	l.carry(probe)
}

// pingNewConnection reports whether the server answers a PING on a new connection, and how long that took without the
// login. An error reply is an answer too.
//
// Only a PubSub gets a connection outside the pools, with the client's dial hooks and credentials. Its login has the
// client's own timeout, so a stall that the program tolerates causes no failure here.
func (l *lane) pingNewConnection(ctx context.Context) (roundTrip time.Duration, isAnswered bool) {
	loginTime := min(l.readTimeout, maxLoginTime)
	ctx, cancel := context.WithTimeout(ctx, maxLoginTime) // for a dialer without a timeout of its own
	defer cancel()
	conn := l.server.withTimeout(loginTime).PubSub(ctx)
	defer conn.Close()
	err := conn.Ping(ctx) // logs in, and only writes the PING
	sentAt := time.Now()
	if err == nil {
		_, err = conn.ReceiveTimeout(ctx, lastResortTimeout)
	}
	return time.Since(sentAt), err == nil || IsAnswer(err)
}

// hasAnsweredSince reports whether the server has answered a flight since then. The mutex must not be held.
func (l *lane) hasAnsweredSince(then instant) bool {
	l.sender.mu.Lock()
	defer l.sender.mu.Unlock()
	return l.answeredAt > then
}

// pingAllIdle calls pingIdle for each idle connection, and reports whether any has answered. The mutex must not be held.
func (l *lane) pingAllIdle(ctx context.Context, within time.Duration) bool {
	var pinging sync.WaitGroup
	var anyWorks atomic.Bool
	idle, _ := l.idleConnections()
	for range idle {
		pinging.Go(func() {
			if l.pingIdle(ctx, within) {
				anyWorks.Store(true)
			}
		})
	}
	pinging.Wait()
	return anyWorks.Load()
}
