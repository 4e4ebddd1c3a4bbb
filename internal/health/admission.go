package health

import (
	"cmp"
	"time"
)

// A Demand describes a new attempt.
type Demand struct {
	TimeLeft   time.Duration // its caller has no use for a later answer
	MaxSilence time.Duration // a server that has not answered for this long is idle or hangs, and is not busy
	AtGate     int           // attempts that wait at the Gate
	Queued     int           // requests that have passed the Gate, and wait for a connection

	// QueuedRounds is how many round trips the Queued requests need if each connection carries one request. The
	// backlog then stays in this process, and no round trip shows it. It is 0 with pipelines.
	QueuedRounds int

	// Deadline is the time for all round trips before the work, or 0 if each has TimeLeft.
	Deadline      time.Duration
	NeedsReplicas bool // each phase takes a second round trip
	ReadsSuccess  bool // Once takes a further round trip after the grant
	IsFenced      bool // the grant needs a fencing token

	// SecondPhaseAfter is how long the first phase may take before the attempt needs a second one, or 0.
	SecondPhaseAfter time.Duration
}

// target returns the round trip that the Gate aims at for this caller. A quarter of the caller's time leaves the
// rest for a second phase, the work and the release.
func (d Demand) target() time.Duration { return min(targetDelay, d.TimeLeft/4) }

// moment returns for how long a trend must last before it decides about this caller.
func (d Demand) moment() time.Duration { return d.TimeLeft / 8 }

// limit returns the longest round trip that is of any use to this caller.
func (d Demand) limit() time.Duration { return d.TimeLeft / 4 * 3 }

// limitOfEach is like limit, but all round trips before the work must also fit into nine tenths of the Deadline.
func (d Demand) limitOfEach() time.Duration {
	if d.Deadline <= 0 {
		return d.limit()
	}
	inPhase, further := 1, 0
	if d.NeedsReplicas {
		inPhase = 2
	}
	if d.ReadsSuccess {
		further = 1
	}
	within := func(phases int) time.Duration { return d.Deadline / 10 * 9 / time.Duration(phases*inPhase+further) }
	limit := min(d.limit(), within(1))
	if d.SecondPhaseAfter > 0 {
		return min(limit, max(d.SecondPhaseAfter/time.Duration(inPhase), within(2)))
	}
	return limit
}

// A Rule decides whether a server is too busy for an attempt: [ShouldDelay] or [ShouldRefuse].
type Rule func(s *Server, now Instant, d Demand) bool

// ShouldDelay reports whether the attempt should wait at the Gate.
//
// The Gate has a hysteresis. It closes only when the backlog has exceeded maxDelay or the caller's limit for a
// moment, because a burst, a pool of workers or a slow network may be the cause. It then holds the backlog at the
// target until no attempt waits.
func ShouldDelay(s *Server, now Instant, d Demand) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := &s.load
	isAnswering := now-s.status.AnsweredAt <= d.MaxSilence
	if l.closedUntil = 0; d.AtGate > 0 {
		l.closedUntil = now + time.Second // The newest attempt asks again long before, even in a throttled process.
		return l.isTooLong.update(now, isAnswering && l.exceeds(d.target(), d))
	}
	longest := maxDelay
	if each := d.limitOfEach(); s.status.RoundTrip > each {
		longest = min(longest, each) // The estimate alone is too rough for this tighter limit.
	}
	isTooLong := l.isTooLong.update(now, isAnswering && s.isSlowedByBacklog(d) && l.exceeds(longest, d))
	return isTooLong && l.isTooLong.age(now) > d.target()/4
}

// ShouldRefuse reports whether the server could not answer in time if the Gate let all attempts through.
func ShouldRefuse(s *Server, _ Instant, d Demand) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if d.NeedsReplicas {
		d.AtGate -= d.AtGate / 3 // Confirmations are a third of the requests, and the measured speed already allows for them.
	}
	return s.load.timeFor(s.load.allAhead(d)) > d.limitOfEach()
}

// isSlowedByBacklog reports whether the queue alone takes the caller's time, or the latest round trip is longer than
// the distance explains. A quarter of the target is enough, because an answer shows only the backlog of one
// round trip ago. s.mu must be held.
func (s *Server) isSlowedByBacklog(d Demand) bool {
	roundTrip := s.status.RoundTrip
	return time.Duration(d.QueuedRounds)*roundTrip > d.TimeLeft || roundTrip > max(d.target()/4, s.load.baseRoundTrip*3/2)
}

// allAhead counts all requests that wait.
func (l *load) allAhead(d Demand) int { return l.backlog() + d.Queued + d.AtGate }

// exceeds reports whether the requests that have passed the Gate would delay one more for longer than wanted.
func (l *load) exceeds(wanted time.Duration, d Demand) bool {
	// Logins alone never suffice, because only an answer can show that they hang.
	return l.written-l.done+d.Queued >= minBacklog && l.timeFor(l.backlog()+d.Queued-1) >= l.allowedDelay(wanted, d)
}

// allowedDelay returns the round trip that a backlog may cause. A distant server gets more than wanted, because
// only a backlog keeps it busy.
func (l *load) allowedDelay(wanted time.Duration, d Demand) time.Duration {
	onTrial := min(2*l.trialBase, max(d.TimeLeft/2, l.trialBase*5/4)) // A trial without any room could not empty the Gate.
	return min(max(wanted, 2*l.baseRoundTrip, onTrial), d.limit())
}

// A condition remembers since when it has been true without a break. A burst or one late answer also looks like
// overload, but only for a moment.
type condition struct{ since Instant }

// update records and returns isTrue.
func (c *condition) update(now Instant, isTrue bool) bool {
	if c.since = cmp.Or(c.since, now); !isTrue {
		c.since = 0
	}
	return isTrue
}

// age returns for how long the condition has been true.
func (c *condition) age(now Instant) time.Duration { return now - cmp.Or(c.since, now) }
