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
}

const (
	minBacklog  = 4                      // requests that may always be in flight
	targetDelay = 200 * time.Millisecond // of an answer in overload
)

func (l *load) backlog() int { return l.sent - l.done }

func (l *load) measure(p Pipeline, roundTrip time.Duration) {
	l.done, l.perRequest = max(l.done, p.last), roundTrip/time.Duration(p.backlog)
	if roundTrip < l.unloaded {
		l.unloaded -= (l.unloaded - roundTrip) / 8 // slowly, so that jitter does not look like load
	} else if p.backlog <= minBacklog {
		l.unloaded = roundTrip
	}
}

// A Demand describes a new attempt.
type Demand struct {
	Within    time.Duration // its caller has no use for a later answer
	Silence   time.Duration // a server that has not answered for this long is idle or hangs, and is not busy
	IsCrowded bool          // attempts wait at the Gate already
}

// HasRoom reports whether an attempt may be sent now. queued requests will be sent before it.
func (s *Server) HasRoom(now Instant, queued int, d Demand) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	l, backlog := &s.load, s.load.backlog()+queued
	// A quarter of the caller's time leaves the rest for a second phase, the work and the release. A distant
	// server gets more, because only a backlog keeps it busy.
	target := min(max(min(targetDelay, d.Within/4), 2*l.unloaded), d.Within/4*3)
	isLoaded := d.IsCrowded || s.status.RoundTrip > max(target/4, l.unloaded*3/2)
	if !isLoaded || backlog < minBacklog || now-s.status.AnsweredAt > d.Silence {
		return true
	}
	return time.Duration(backlog-1)*l.perRequest < target
}
