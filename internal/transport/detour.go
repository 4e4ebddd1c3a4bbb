package transport

import (
	"time"

	"github.com/lilith/distlock/internal/retry"
)

// This file tells the window why an answer is late. A backlog in the server makes answers late, but does not lower
// their rate, and sending less cures it. A detour, such as a failover to a distant master, lowers the rate, and sending
// less makes that worse.

// A trend is what the window remembers of earlier answers.
type trend struct {
	usualPace     time.Duration // the mean perRequest of the latest answers that met the target
	wasBusy       bool          // at the latest of them, requests waited in the server, so usualPace is its capacity
	wasOverloaded bool          // the server was busy, and the queue was longer than the window

	lateRounds int     // how many round trips in a row have missed the target by more than an eighth
	lateAt     instant // when the latest of them ended

	detour   time.Duration // a longer distance that a later flight has yet to confirm, or 0
	detourAt instant       // when it was seen
}

// roundsToAdapt is how many late round trips the window needs to fit a server that has slowed down. The first one
// still shows part of the earlier rate.
const roundsToAdapt = 2

// noteDetour takes a late answer for distance if no backlog explains it. A pause of the server looks the same, so the
// distance lasts only if the first flight that is written afterwards takes about as long.
func (w *window) noteDetour(f *flight, answered, queued int, now instant) {
	if w.detour > 0 && f.since >= w.detourAt {
		if w.roundTrip >= w.detour*2/3 {
			w.distance = max(w.distance, w.detour)
		}
		w.detour = 0
	}
	if w.roundTrip <= w.target()*9/8 {
		w.lateRounds = 0
	} else if f.since >= w.lateAt {
		w.lateRounds, w.lateAt = w.lateRounds+1, now
	}
	if w.roundTrip <= w.target() {
		// Weight f by its length. A lone request that is answered just after a long pipeline shows far too high a rate.
		w.usualPace += (w.perRequest - w.usualPace) * time.Duration(len(f.requests)) / time.Duration(answered)
		showsBacklog := time.Duration(answered)*w.usualPace > max(w.distance*3/2, w.target()/4)
		w.wasBusy = showsBacklog && w.detour == 0
		w.wasOverloaded = w.wasBusy && queued > w.size
	} else if w.showsDetour(f, now) {
		w.detour, w.detourAt = w.roundTrip, now
		if w.lateRounds > roundsToAdapt {
			// Urgent renewals may also have kept up the backlog of a slower server. The window would double that
			// backlog, so the waiting leases must have time for two detours, and one to spare.
			w.detour = min(w.detour, max(f.lane.firstLeaseEnd(now)-now, 0)/3)
		} else {
			w.usualPace = w.perRequest
		}
	}
}

// showsDetour reports whether the rate of answers has fallen so far that no backlog explains why f is late.
func (w *window) showsDetour(f *flight, now instant) bool {
	sharesServer := f.lane.sender.options.Confirms // The lane of the confirmations can take half of a busy server's time.
	switch {
	case w.lateRounds > roundsToAdapt && sharesServer:
		return w.perRequest > w.usualPace*5/2
	case w.lateRounds > roundsToAdapt: // Closing the window has not helped, or urgent renewals pass it.
		return w.perRequest > w.usualPace*5/4
	case w.size <= 3*minWindow: // So few answers give no steady rate, and the next step down shows the distance anyway.
		return false
	case w.wasOverloaded: // The server has more likely paused or become slower, and must not get a longer backlog.
		return false
	case w.wasBusy && retry.Patience(f.lane.firstLeaseEnd(now)-now) < 2*w.roundTrip:
		return false // A wrong guess would double the round trip, and a renewal could not wait for that long.
	case sharesServer:
		return w.perRequest >= 3*w.usualPace
	}
	return w.perRequest >= 2*w.usualPace
}
