package health

import (
	"cmp"
	"slices"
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
	// written counts all requests that have got a connection. done counts those up to the newest pipeline that
	// has ended, so requests on a dead connection leave the backlog when a later one is answered.
	written, done int

	// connecting has the pipelines that wait for a connection. A login on a busy server takes several round
	// trips, so later pipelines overtake them. One whose login seems to hang is left out until it is written.
	connecting []*Pipeline

	baseRoundTrip time.Duration // without a backlog, so sending less would not shorten it

	// Until closedUntil, attempts are known to wait at the Gate. On a quorum, that may be the Gate of another Server.
	closedUntil Instant

	// While the Gate is closed, recent is a moving average, and peak is its value at the longest backlog.
	recent, peak sample
	helpedAt     Instant       // when a shorter backlog last seemed to shorten the round trip
	trialBase    time.Duration // a higher base that is being tried, or 0; it becomes the base if the Gate empties

	isTooLong condition // each new attempt has found the backlog too long
}

// A sample is a round trip and the backlog at its start.
type sample struct {
	roundTrip time.Duration
	backlog   float64
}

const (
	minBacklog  = 2                       // requests that may always be in flight
	targetDelay = 200 * time.Millisecond  // the round trip that the Gate aims at
	maxDelay    = 1500 * time.Millisecond // the round trip at which the Gate closes at the latest

	loginRoundTrips = 4  // a login that takes more seems to hang
	jumpFactor      = 2  // a round trip that grows by more at once shows a pause or a slow network, and no backlog
	baseDecay       = 32 // a quick answer lowers the base by this fraction of the difference
	relearnAfter    = 500 * time.Millisecond
)

func (l *load) backlog() int {
	requests := l.written - l.done
	for _, p := range l.connecting {
		requests += p.requests
	}
	return requests
}

// write puts p behind all requests that were written before.
func (l *load) write(p *Pipeline) {
	l.connecting = slices.DeleteFunc(l.connecting, func(c *Pipeline) bool { return c == p })
	l.written += p.requests
	p.position, p.last = l.written-l.done, l.written
}

// end removes p from the backlog.
func (l *load) end(p *Pipeline) {
	l.connecting = slices.DeleteFunc(l.connecting, func(c *Pipeline) bool { return c == p })
	l.done = max(l.done, p.last)
}

// measure records the answer to p. slowest is the longest of the recent round trips before it.
func (l *load) measure(p *Pipeline, now Instant, roundTrip, slowest time.Duration) {
	l.end(p)
	isLimited, longestLogin := now < l.closedUntil, loginRoundTrips*roundTrip
	l.connecting = slices.DeleteFunc(l.connecting, func(c *Pipeline) bool { return p.Began-c.Began > longestLogin })
	backlog := cmp.Or(p.position, p.Backlog) // A hook of the client can hide the write.
	hasJumped := roundTrip > jumpFactor*slowest && float64(backlog) <= 2*l.recent.backlog+minBacklog
	if base := l.baseRoundTrip; roundTrip < base {
		// The base falls slowly while some answers are slow, so that jitter does not look like load.
		l.baseRoundTrip = min(base-(base-roundTrip)/baseDecay, max(slowest, roundTrip))
	} else if !isLimited && (backlog <= minBacklog || hasJumped) {
		l.baseRoundTrip = roundTrip
	}
	if latest := (sample{roundTrip, float64(backlog)}); isLimited {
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

// timeFor returns how long the server needs for so many requests.
//
// One answer is not enough to open the Gate on. A pipeline that has overtaken others, or was written when a long one
// was nearly done, makes the server seem many times as fast, and the whole crowd would be admitted.
func (l *load) timeFor(requests int) time.Duration {
	return time.Duration(float64(l.recent.roundTrip) * float64(requests) / max(l.recent.backlog, 1))
}
