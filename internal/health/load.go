package health

import (
	"cmp"
	"runtime/metrics"
	"time"
)

// load estimates how many requests a server can answer in a given time.
//
// A request cannot be taken back once it is sent. If more arrive than the server can run, each is answered
// after its caller has left, and then needs a release: the server is busy, and no call succeeds. So new
// attempts wait at a [Gate] while the backlog is long. Releases and renewals never do.
//
// As in TCP Vegas, a backlog shows in a round trip that exceeds the base round trip.
type load struct {
	// sent counts all requests. done counts those up to the newest pipeline that has ended, so requests on
	// a dead connection leave the backlog when a later one is answered.
	sent, done int

	perRequest    time.Duration // the latest round trip, divided by the backlog that it has worked off
	baseRoundTrip time.Duration // without a backlog, so sending less would not shorten it

	// While attempts wait at the Gate, recent is a moving average, and peak is its value at the longest backlog.
	recent, peak sample
	helpedAt     Instant       // when a shorter backlog last seemed to shorten the round trip
	trialBase    time.Duration // a higher base, which counts in full once it has emptied the Gate; or 0

	// A burst or one late answer also looks like overload, but only for a moment.
	slowSince    Instant // since when each new attempt has found the backlog too long, or 0
	crowdedSince Instant // since when minToShed requests have been waiting, or 0

	// Until shedsUntil, ShouldShed applies to calls that have no more time than shedsBelow.
	shedsUntil Instant
	shedsBelow time.Duration
}

// A sample is a round trip and the backlog at its start.
type sample struct {
	roundTrip time.Duration
	backlog   float64
}

const (
	minBacklog  = 2                      // requests that may always be in flight
	minToShed   = 256                    // requests that may always wait
	targetDelay = 200 * time.Millisecond // the round trip that the Gate aims at

	jumpFactor   = 4  // a round trip that grows by more at once shows a pause or a slow network, and no backlog
	baseDecay    = 32 // a quick answer lowers the base by this fraction of the difference
	relearnAfter = 500 * time.Millisecond
)

func (l *load) backlog() int { return l.sent - l.done }

// measure records the answer to p. slowest is the longest of the recent round trips before it. isLimited says
// that attempts wait at the Gate.
func (l *load) measure(p Pipeline, now Instant, roundTrip, slowest time.Duration, isLimited bool) {
	l.done, l.perRequest = max(l.done, p.last), roundTrip/time.Duration(p.Backlog)
	hasJumped := roundTrip > jumpFactor*slowest && float64(p.Backlog) <= 2*l.recent.backlog+minBacklog
	if base := l.baseRoundTrip; roundTrip < base {
		// The base falls slowly while some answers are slow, so that jitter does not look like load.
		l.baseRoundTrip = min(base-(base-roundTrip)/baseDecay, max(slowest, roundTrip))
	} else if !isLimited && (p.Backlog <= minBacklog || hasJumped) {
		l.baseRoundTrip = roundTrip
	}
	if latest := (sample{roundTrip, float64(p.Backlog)}); isLimited {
		l.checkLimitHelps(now, latest)
	} else {
		l.recent, l.peak, l.helpedAt = latest, latest, now
		l.baseRoundTrip, l.trialBase = max(l.baseRoundTrip, min(l.trialBase, roundTrip)), 0
	}
}

// checkLimitHelps tries a higher base round trip if the Gate has cut the backlog, and the round trip has not
// fallen. The network has then become slow, and the Gate would only refuse calls that the server can serve.
//
// A short backlog alone is no such evidence, because that of other processes also delays a request. If each
// process allowed for the backlog of the others, all backlogs would grow without a limit.
func (l *load) checkLimitHelps(now Instant, latest sample) {
	const smoothing = 4
	l.recent.roundTrip += (latest.roundTrip - l.recent.roundTrip) / smoothing
	if l.recent.backlog += (latest.backlog - l.recent.backlog) / smoothing; l.recent.backlog > l.peak.backlog {
		l.peak = l.recent
	}
	if l.recent.backlog > l.peak.backlog*2/3 || l.recent.roundTrip < l.peak.roundTrip*9/10 {
		l.helpedAt = now
	} else if now-l.helpedAt > relearnAfter+l.recent.roundTrip {
		l.trialBase, l.peak = l.recent.roundTrip, l.recent
	}
}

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

// A Rule decides whether a server is too busy for an attempt: [ShouldDelay] or [ShouldShed].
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

// ShouldShed decides whether a new call is surplus, and fails at once. Shedding begins when the requests before
// a call need longer than it has. From then on, only enough calls wait for the server to stay busy. A wait in
// vain costs nearly as much processor time as a lock, so it would take the capacity of a throttled process.
func ShouldShed(s *Server, now Instant, d Demand) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := &s.load
	ahead := l.backlog() + d.Queued + 2*d.AtGate // an attempt also needs a release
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

func (l *load) timeFor(requests int) time.Duration { return time.Duration(requests) * l.perRequest }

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
