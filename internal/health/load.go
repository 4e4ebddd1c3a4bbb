package health

import "time"

// load estimates how many requests a server can answer in a given time.
//
// A request cannot be taken back once it is sent. If more arrive than the server can run, each is answered
// after its caller has left, and then needs a release: the server is busy, and no call succeeds. So new
// attempts wait at a [Gate] while the backlog is long. Releases and renewals never do.
type load struct {
	// sent counts all requests. done counts those up to the newest pipeline that has ended, so requests on
	// a dead connection leave the backlog when a later one is answered.
	sent, done int

	perRequest time.Duration // the latest round trip, divided by the backlog that it has worked off
	unloaded   time.Duration // the round trip without a backlog, which sending less would not shorten
	aloneSince Instant       // since when the Gate has kept the backlog at minBacklog

	// Until shedsUntil, calls that have no more time than shedsWithin get only a short wait: see Sheds.
	shedsUntil  Instant
	shedsWithin time.Duration
}

const (
	minBacklog  = 2                      // requests that may always be in flight
	minToShed   = 256                    // requests that may always wait
	targetDelay = 200 * time.Millisecond // of an answer in overload
)

func (l *load) backlog() int { return l.sent - l.done }

// measure records the answer to p. slowest is that of the answers before, and isCrowded says that attempts
// wait at the Gate.
//
// A slow network and the backlog of other processes both delay a request that has no backlog of its own. If
// each process allowed for the backlog of the others, all would grow without a limit. So in overload, the
// unloaded round trip rises only if sending next to nothing has not helped for a while.
func (l *load) measure(p Pipeline, now Instant, roundTrip, slowest time.Duration, isCrowded bool) {
	l.done, l.perRequest = max(l.done, p.last), roundTrip/time.Duration(p.backlog)
	isAlone := p.backlog <= minBacklog
	isJump := roundTrip > 4*slowest && p.backlog <= 8*minBacklog // a backlog grows gradually
	if !isAlone || !isCrowded {
		l.aloneSince = now
	}
	if roundTrip < l.unloaded {
		// It falls slowly while some answers are slow, so that jitter does not look like load.
		l.unloaded = min(l.unloaded-(l.unloaded-roundTrip)/32, max(slowest, roundTrip))
	} else if !isCrowded && (isAlone || isJump) || now-l.aloneSince > 2*time.Second {
		l.unloaded = roundTrip
	}
}

// A Demand describes a new attempt.
type Demand struct {
	Within  time.Duration // its caller has no use for a later answer
	Silence time.Duration // a server that has not answered for this long is idle or hangs, and is not busy
	AtGate  int           // attempts that wait at the Gate
	Queued  int           // requests that have passed it, and wait for a connection
}

// A Rule reports whether a server is too busy for an attempt: [Delays] or [Sheds].
type Rule func(s *Server, now Instant, d Demand) bool

// Delays reports whether the attempt should wait at the Gate.
func Delays(s *Server, now Instant, d Demand) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	// A quarter of the caller's time leaves the rest for a second phase, the work and the release.
	ahead, target := s.load.backlog()+d.Queued, s.load.allowance(min(targetDelay, d.Within/4), d)
	isLoaded := now-s.status.AnsweredAt <= d.Silence && (d.AtGate > 0 || s.isSlowedByLoad(target/4))
	return isLoaded && ahead >= minBacklog && s.load.timeFor(ahead-1) >= target
}

// Sheds reports whether the call is surplus, and should fail at once. That begins when the requests before it
// need longer than it has. From then on, only enough calls wait for the server to stay busy. A wait in vain
// costs nearly as much processor time as a lock, so it would take the capacity of a throttled process.
func Sheds(s *Server, now Instant, d Demand) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := &s.load
	ahead := l.backlog() + d.Queued + 2*d.AtGate // an attempt also needs a release
	if ahead < minToShed || now-s.status.AnsweredAt > d.Silence {
		return false
	}
	if now > l.shedsUntil {
		l.shedsWithin = 0
	}
	if l.timeFor(ahead) > d.Within && s.isSlowedByLoad(min(targetDelay, d.Within/4)/4) {
		l.shedsWithin = max(l.shedsWithin, 2*d.Within)
	}
	if d.Within > l.shedsWithin || l.timeFor(ahead) < l.allowance(d.Within/4, d) {
		return false
	}
	l.shedsUntil = now + time.Second
	return true
}

// isSlowedByLoad reports whether the latest answer took longer than least, and not because of the distance.
// s.mu must be held.
func (s *Server) isSlowedByLoad(least time.Duration) bool {
	return s.status.RoundTrip > max(least, s.load.unloaded*3/2)
}

func (l *load) timeFor(requests int) time.Duration { return time.Duration(requests) * l.perRequest }

// allowance returns the delay that a backlog may cause. A distant server gets more than wanted, because only a
// backlog keeps it busy.
func (l *load) allowance(wanted time.Duration, d Demand) time.Duration {
	return min(max(wanted, 2*l.unloaded), d.Within/4*3)
}
