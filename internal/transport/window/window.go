// Package window decides how many requests may be in flight to one server. It reads no clock and knows no client:
// each [Answer] goes into [Window.Observe], which returns the [Reason] for the new size.
//
// A request cannot be taken back. If more are sent than the server can run, each answer comes after its caller has
// left, and each late grant needs a release. So the window holds as many requests as the server answers within a
// target round trip. The other requests wait in the queue, where their callers can withdraw them.
//
// An answer that takes longer is a miss. It has one of two causes, and they need opposite cures:
//
//   - A backlog in the server makes answers slow, but does not lower their rate. Sending less cures it.
//   - A detour, such as a failover to a distant master, lowers the rate. Sending less makes that worse, so the
//     target grows instead. detour.go tells the two apart.
//
// The target is an eighth of the callers' time. A distant server gets twice its distance instead,
// which is the round trip without a backlog. That ends at three quarters of the callers' time,
// because the backlog of other processes looks like distance too. But the target is never less than
// one and a half times the quickest round trip.
package window

import (
	"cmp"
	"time"
)

// The sizes of a window, in requests.
const (
	Min     = 8    // So few requests cannot be the cause of a slow answer.
	Initial = 128  // It serves a burst to a distant server in a few round trips, and does not swamp a slow one.
	Max     = 1024 // This fills the eight pipelines of 128 that package admit allows.
)

// The factors of [Window.Target].
var (
	backlogPart     = ratio{1, 8} // of the callers' time may be spent in the server's backlog
	distanceRoom    = ratio{2, 1} // of the distance: with a target at the distance, the window could not grow
	maxDistancePart = ratio{3, 4} // of the callers' time, because the backlog of other processes looks like distance
	quickestRoom    = ratio{3, 2} // of the quickest round trip, which no window could reach under load
)

const (
	// maxGrowth limits what one answer can prove: the window opens to at most this multiple of Answer.Answered.
	// A flight may be quick only because it has passed others.
	maxGrowth = 4

	// smoothing is about how many quick answers it takes to forget a longer distance. If the distance fell at once,
	// jitter would look like a backlog.
	smoothing = 16

	// Attempts are hopeless if their time is less than hopelessRoundTrips times the distance. They do not size the
	// window while renewals wait.
	hopelessRoundTrips = 2
)

// A ratio is a factor of the rules: ratio{3, 4} is three quarters.
type ratio struct{ numerator, denominator time.Duration }

func (r ratio) of(d time.Duration) time.Duration { return d * r.numerator / r.denominator }

// An Instant is a time since any fixed moment in the past.
type Instant = time.Duration

// A Window is what a lane has learned about its server. Only Observe and TimedOut change it. Until the first answer,
// all fields after Size are zero.
type Window struct {
	// UsualTime stands in for the callers' time while no attempt waits. It never changes.
	UsualTime time.Duration

	// HasTwoLanes is true with MinReplicas, where the confirmations have a lane of their own. That lane can take half
	// of a busy server's time, so the rate must fall further before it shows a detour. It never changes.
	HasTwoLanes bool

	// Size is how many requests may be in flight. It is always between Min and Max.
	Size int

	// CallersTime is how long the callers wait for an answer: the time of the latest attempts that were answered, or
	// UsualTime if those no longer matter.
	CallersTime time.Duration

	// RoundTrip is that of the latest answer. It counts from the writing, so a login is no backlog. It is positive.
	RoundTrip time.Duration

	// PerRequest is RoundTrip divided by the requests that were answered in it, which is the inverse of the rate. It is
	// positive, and at most RoundTrip.
	PerRequest time.Duration

	// Quickest is the shortest RoundTrip so far. It never rises, not even after a failover.
	Quickest time.Duration

	// Distance is the part of a round trip that a smaller window would not save. It rises at once, if an answer without
	// a backlog or a confirmed Detour shows that, and it falls slowly. It is at least Quickest.
	Distance time.Duration

	// Detour is a longer distance that is only suspected, or 0. A pause of the server looks the same, so the first
	// flight that is written at or after DetourAt has to confirm it. Until then, it counts like the Distance.
	Detour   time.Duration
	DetourAt Instant

	// UsualPerRequest is the mean PerRequest of the latest answers that were on time, or that of a sudden detour since
	// then. It gives the capacity of a busy server that is not far away.
	UsualPerRequest time.Duration

	// Load is what the latest answer that was on time has shown. Misses leave it as it is.
	Load Load

	// MissedRounds is how many round trips in a row were clear misses, and MissedAt is when the latest of them ended.
	// Flights that were written before MissedAt belong to that round trip, and do not count again.
	MissedRounds int
	MissedAt     Instant
}

// New returns the window for a server that has not answered yet.
func New(usualTime time.Duration, hasTwoLanes bool) Window {
	return Window{UsualTime: usualTime, HasTwoLanes: hasTwoLanes, Size: Initial}
}

// An Answer has the facts of a flight that the server has just answered, and those of its lane.
type Answer struct {
	WrittenAt, Now Instant

	Requests int // in the flight; at least 1
	Answered int // between WrittenAt and Now, in all flights of the lane; at least Requests
	InFlight int // when this flight left, with its own
	Queued   int // the requests that wait in the queue now

	CallersTime      time.Duration // the longest time that an attempt of the flight has; 0 without attempts
	SinceLastAttempt time.Duration // since the lane's newest attempt was made
	RenewalsWait     bool          // the queue has renewals
}

// Observe adapts the window to an answer. leaseLeft returns the time until the first lease ends whose renewal is
// queued or in flight. That costs a pass over the queue, so it is called only for some misses.
//
// The steps change the detour and the distance, and so the Target. Each step uses the Target as the earlier steps have
// left it, so one answer can meet three different ones.
func (w *Window) Observe(a Answer, leaseLeft func() time.Duration) Reason {
	w.measure(a)
	w.settleDetour(a)
	finding := w.classify(a, leaseLeft)
	stillMisses := w.RoundTrip > w.Target() // A new detour usually raises the target above the round trip.
	w.updateDistance(a)
	return Reason{finding, w.resize(a, stillMisses)}
}

// TimedOut closes the window after a flight has outlasted the client's ReadTimeout, because its backlog may have taken
// that long. inFlight is as in Answer.
func (w *Window) TimedOut(inFlight int) Reason {
	if inFlight <= Min {
		return Reason{NoAnswer, Kept}
	}
	w.Size = Min
	return Reason{NoAnswer, Smallest}
}

// Target returns the round trip that the window aims at. An answer that takes longer is a miss.
func (w *Window) Target() time.Duration {
	ifNear := backlogPart.of(w.CallersTime)
	ifDistant := min(distanceRoom.of(w.likelyDistance()), maxDistancePart.of(w.CallersTime))
	return max(ifNear, ifDistant, quickestRoom.of(w.Quickest))
}

// WithoutBacklog returns how many requests may be in flight, at the latest answer's rate, so that the round trip stays near the
// quickest. It is rounded up, or a small number could not grow.
func (w *Window) WithoutBacklog() int {
	return int(quickestRoom.of(w.Quickest)/max(w.PerRequest, 1)) + 1
}

func (w *Window) likelyDistance() time.Duration { return max(w.Distance, w.Detour) }

// measure stores what the answer shows without any judgement.
func (w *Window) measure(a Answer) {
	w.CallersTime = w.callersTimeAfter(a)
	w.RoundTrip = max(a.Now-a.WrittenAt, 1)
	w.Quickest = min(cmp.Or(w.Quickest, w.RoundTrip), w.RoundTrip)
	w.PerRequest = max(w.RoundTrip/time.Duration(a.Answered), 1)
}

// callersTimeAfter returns the new CallersTime. Earlier attempts stop counting once their deadlines have passed, or if
// the distance is too long for them. Otherwise renewals would fill their small window, and nothing else would leave.
func (w *Window) callersTimeAfter(a Answer) time.Duration {
	areOver := a.SinceLastAttempt >= w.CallersTime
	areHopeless := w.CallersTime < hopelessRoundTrips*w.Distance
	switch {
	case a.CallersTime > 0:
		return a.CallersTime
	case areOver, areHopeless && a.RenewalsWait:
		return w.UsualTime
	}
	return w.CallersTime
}

// updateDistance takes the round trip for the distance if no backlog can have lengthened it. While a detour is
// suspected, the next flight decides instead.
func (w *Window) updateDistance(a Answer) {
	hadNoBacklog := max(a.InFlight, a.Answered) <= Min // Later flights may have passed this one during its login.
	switch {
	case w.Distance == 0: // Nothing better is known, however long the first pipeline was.
		w.Distance = w.RoundTrip
	case w.RoundTrip < w.Distance:
		w.Distance -= (w.Distance - w.RoundTrip) / smoothing
	case hadNoBacklog && w.Detour == 0:
		w.Distance = w.RoundTrip
	}
}

// resize sets the size to the requests that fit into the target at the answer's rate. An answer that is no miss never
// shrinks the window, because the server may only have had little to do.
func (w *Window) resize(a Answer, isMiss bool) Change {
	if a.InFlight+a.Queued <= Min { // So few requests show no capacity, so the next burst is treated like the first.
		w.Size = max(w.Size, Initial)
		return LightTraffic
	}
	target := w.Target()
	fits, change := int(target/w.PerRequest), Fitted
	if proven := maxGrowth * a.Answered; proven < fits {
		fits, change = proven, GrowthLimit
	}
	// A short pipeline can be answered right after a long one, which overstates the server's rate. So cap the window at
	// the capacity that was measured while the server was busy. That is not known for a distant server.
	isDistanceSmall := w.likelyDistance() < busyPart.of(target)
	if !isMiss && w.Load != Light && isDistanceSmall {
		if capacity := int(target / w.UsualPerRequest); capacity < fits {
			fits, change = capacity, CapacityLimit
		}
	}
	if !isMiss && fits <= w.Size {
		return Kept
	}
	switch {
	case fits < Min:
		fits, change = Min, Smallest
	case fits > Max:
		fits, change = Max, Largest
	}
	w.Size = fits
	return change
}
