package transport

import (
	"cmp"
	"time"
)

// The rule of the window: how many requests may be in flight?
//
// As many as the server answers in an eighth of its callers' time. A request cannot be taken back, so a longer
// backlog in the server would bring answers that nobody waits for, and each late grant would need a release. The
// other requests wait in the queue, where their callers can withdraw them.
//
// A slow answer can also come from the network or from a pause. So the window allows for the distance, and
// opens again within a few round trips.
type window struct {
	size     int // requests
	answered int // requests, in all

	callersTime time.Duration // of the latest attempts that were answered
	roundTrip   time.Duration // of the latest answer, from when its request was written
	perRequest  time.Duration // that round trip, divided by the requests that were answered in it
	distance    time.Duration // the part of a round trip that a smaller window would not save
	quickest    time.Duration // the shortest round trip

	trend // see detour.go
}

const (
	minWindow   = 8   // requests; too few to be the cause of a slow answer
	firstWindow = 128 // serves a burst to a distant server in a few round trips, and does not swamp a slow one
	maxWindow   = farFlights * maxPipeline

	maxGrowth = 4                  // limits what one answer can prove: a flight may be quick because it has passed others
	smoothing = 16                 // about how many quick answers it takes to forget a longer distance
	usualTime = defaultReadTimeout // the callers' time while no attempt waits
)

// target returns the round trip that the window aims at. A distant server gets twice its distance, or the window
// could not grow. That ends at three quarters of the callers' time, because the backlog of other processes also
// looks like distance. But no target is near the quickest round trip, which no window could reach.
func (w *window) target() time.Duration {
	return max(w.callersTime/8, min(2*max(w.distance, w.detour), w.callersTime*3/4), w.quickest*3/2)
}

// recordAnswer adapts the window to the answer to f, behind which so many requests are queued.
func (w *window) recordAnswer(f *flight, queued int, now instant) {
	w.answered += len(f.requests)
	w.callersTime = cmp.Or(f.callersTime, w.callersTime)
	w.roundTrip = max(now-f.since, 1)
	w.quickest = min(cmp.Or(w.quickest, never), w.roundTrip)
	answered := w.answered - f.answeredBefore
	w.perRequest = max(w.roundTrip/time.Duration(answered), 1)

	w.noteDetour(f, answered, queued, now)
	isTooLarge := w.roundTrip > w.target() // A quick answer never closes it: the server may only have had little to do.

	hadNoBacklog := max(f.backlog, answered) <= minWindow // Later flights may have passed f during its login.
	switch {
	case w.distance == 0, hadNoBacklog && w.detour == 0 && w.roundTrip > w.distance:
		w.distance = w.roundTrip
	case w.roundTrip < w.distance: // It falls slowly, so that jitter does not look like a backlog.
		w.distance -= (w.distance - w.roundTrip) / smoothing
	}
	fits := min(int(w.target()/w.perRequest), maxGrowth*answered)
	// A short flight that is written just before a long one is answered shows a rate that a busy server does not have.
	isTargetFarAboveDistance := w.target()/4 > max(w.distance, w.detour)
	if w.wasBusy && isTargetFarAboveDistance && !isTooLarge {
		fits = min(fits, int(w.target()/w.usualPace))
	}
	if f.backlog+queued <= minWindow { // Light traffic shows no capacity, so the next burst is treated like the first.
		w.size = max(w.size, firstWindow)
	} else if isTooLarge || fits > w.size {
		w.size = min(max(fits, minWindow), maxWindow)
	}
}
