package health

import (
	"cmp"
	"runtime/metrics"
	"time"
)

// A Demand describes a new attempt.
type Demand struct {
	TimeLeft   time.Duration // its caller has no use for a later answer
	MaxSilence time.Duration // a server that has not answered for this long is idle or hangs, and is not busy
	AtGate     int           // attempts that wait at the Gate
	Queued     int           // requests that have passed the Gate, and wait for a connection
}

// target returns the round trip that the caller wants. A quarter of its time leaves the rest for a second
// phase, the work and the release.
func (d Demand) target() time.Duration { return min(targetDelay, d.TimeLeft/4) }

// A Rule decides whether a server is too busy for an attempt: [ShouldDelay], [ShouldRefuse] or [ShouldShed].
type Rule func(s *Server, now Instant, d Demand) bool

// ShouldDelay reports whether the attempt should wait at the Gate.
func ShouldDelay(s *Server, now Instant, d Demand) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	l, ahead := &s.load, s.load.backlog()+d.Queued
	isBusy := now-s.status.AnsweredAt <= d.MaxSilence && (d.AtGate > 0 || s.isSlowedByBacklog(d))
	wanted := d.target()
	if d.AtGate == 0 {
		wanted *= 3 // The Gate closes only well above its target, because a slow network may be the cause.
	}
	if !isBusy || ahead < minBacklog || l.timeFor(ahead-1) < l.allowedDelay(wanted, d) {
		l.slowSince = 0
		return false
	}
	l.slowSince = cmp.Or(l.slowSince, now)
	return d.AtGate > 0 || now-l.slowSince > d.target()/4
}

// ShouldRefuse reports whether an attempt that has waited at the Gate in vain should fail. It should not if the
// server can soon serve all that wait: newer attempts have only kept passing it.
func ShouldRefuse(s *Server, _ Instant, d Demand) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.load.timeFor(s.load.allAhead(d)) > d.TimeLeft*3/4
}

// ShouldShed decides whether a new call is surplus, and fails at once. Shedding begins when the requests before
// a call need longer than it has. From then on, only enough calls wait for the server to stay busy. A wait in
// vain costs nearly as much processor time as a lock, so it would take the capacity of a throttled process.
func ShouldShed(s *Server, now Instant, d Demand) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := &s.load
	ahead := l.allAhead(d)
	if ahead < minToShed {
		l.crowdedSince = 0
		return false
	}
	if now > l.shedsUntil {
		l.shedsBelow = 0
	}
	l.crowdedSince = cmp.Or(l.crowdedSince, now)
	if silence := now - s.status.AnsweredAt; min(silence, now-l.crowdedSince) > d.TimeLeft/8 && isProcessSwamped() {
		l.shedsUntil, l.shedsBelow = now+time.Second, max(l.shedsBelow, 2*d.TimeLeft)
		return true
	} else if silence > d.MaxSilence {
		return false
	}
	isSlow := s.isSlowedByBacklog(d) || s.status.RoundTrip > d.TimeLeft/2
	if isSlow && now-l.crowdedSince > d.TimeLeft/8 && l.timeFor(ahead) > d.TimeLeft {
		l.shedsBelow = max(l.shedsBelow, 2*d.TimeLeft)
	}
	if d.TimeLeft > l.shedsBelow || l.timeFor(ahead) < min(l.allowedDelay(d.TimeLeft/4, d), d.TimeLeft/2) {
		return false
	}
	l.shedsUntil = now + time.Second
	return true
}

// isSlowedByBacklog reports whether the latest round trip is on its way to the caller's target, and not because
// of the distance. A backlog grows further until its answers come, so this holds early. s.mu must be held.
func (s *Server) isSlowedByBacklog(d Demand) bool {
	return s.status.RoundTrip > max(d.target()/4, s.load.baseRoundTrip*3/2)
}

// allAhead counts all requests that wait. An attempt at the Gate counts twice, because it also needs a release.
func (l *load) allAhead(d Demand) int { return l.backlog() + d.Queued + 2*d.AtGate }

// allowedDelay returns the round trip that a backlog may cause. A distant server gets more than wanted, because
// only a backlog keeps it busy.
func (l *load) allowedDelay(wanted time.Duration, d Demand) time.Duration {
	return min(max(wanted, 2*l.baseRoundTrip, min(2*l.trialBase, d.TimeLeft/2)), d.TimeLeft/4*3)
}

// isProcessSwamped reports whether so many goroutines wait for a processor that answers stay unread. No round trip
// can show that, and the server would only seem to hang.
func isProcessSwamped() bool {
	const many = 64
	runnable := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	metrics.Read(runnable)
	return runnable[0].Value.Kind() == metrics.KindUint64 && runnable[0].Value.Uint64() > many
}
