package transport

import (
	"sort"
	"time"

	"github.com/lilith/distlock/internal/lease"
	"github.com/lilith/distlock/internal/transport/window"
)

// This file keeps early renewals from doing harm. No lease needs them yet, so they rank last, and take only the room
// that other requests leave.
//
// They never stop coming, and each flight that meets an outage is a failure for the program's circuit breaker. So few
// flights carry them, however many leases there are.

const (
	// earlyFlights is how many flights may carry early renewals at a time. With only one, the renewals for a distant
	// server would wait for up to a round trip, and miss their interval.
	earlyFlights = 2

	// earlySpacing is the time between two early renewals at the full rate of a Locker. A flight takes only as many as
	// that gives in the quickest round trip, or window.Min. More would be a backlog in a slow server, which no call can pass.
	earlySpacing = time.Second / lease.EarlyRate

	// reconnectInterval is how long early renewals wait after a flight has got no connection. It leaves 100 ms of a
	// second to notice that the server is back.
	reconnectInterval = 900 * time.Millisecond

	// earlyAnswerTime is how soon after an outage an early renewal should have its answer. Probes are planned as for a
	// lease that has this time left.
	earlyAnswerTime = 2 * reconnectInterval
)

// earlyLeaveAt returns from when a flight may take early renewals, or never. Such flights are spread over a round trip,
// and none follows one that is still waiting for its connection.
func (l *lane) earlyLeaveAt() (at instant) {
	if l.dialErr != nil {
		at = l.endedAt + reconnectInterval
	}
	flights := 0
	for _, f := range l.flights {
		if !endsEarly(f.requests) {
			continue
		}
		flights++
		if flights == earlyFlights || !f.isWritten {
			return never
		}
		at = max(at, f.since+l.window.RoundTrip/earlyFlights)
	}
	return at
}

// watchEarly has the timer run when the queued early renewals may leave, unless they may already.
func (l *lane) watchEarly(now instant) {
	if endsEarly(l.queue) {
		l.watchBy(l.earlyLeaveAt(), now)
	}
}

// mayLeave returns how many requests from the head of the queue may leave now.
func (l *lane) mayLeave(now instant) int {
	if endsEarly(l.queue) && now < l.earlyLeaveAt() {
		return beforeEarly(l.queue)
	}
	return min(len(l.queue), beforeEarly(l.queue)+max(window.Min, int(l.window.Quickest/earlySpacing)))
}

// inFlightBeforeEarly returns how many requests are in flight, without the early renewals.
func (l *lane) inFlightBeforeEarly() (n int) {
	for _, f := range l.flights {
		n += beforeEarly(f.requests)
	}
	return n
}

// awaitsEarly reports whether a holder waits for the answer to an early renewal.
func (l *lane) awaitsEarly(now instant) bool {
	return l.has(func(r *Request) bool { return r.IsEarly && r.hasCaller(now) })
}

// beforeEarly returns the length of a queue or a flight without the early renewals at its end.
func beforeEarly(requests []*Request) int {
	if !endsEarly(requests) {
		return len(requests)
	}
	return sort.Search(len(requests), func(i int) bool { return requests[i].IsEarly })
}

func endsEarly(requests []*Request) bool {
	return len(requests) > 0 && requests[len(requests)-1].IsEarly
}
