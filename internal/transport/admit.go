package transport

import (
	"slices"

	"github.com/lilith/distlock/internal/transport/admit"
)

// This file gives package admit the facts of a lane.

// room returns how many requests may leave in the next flight, and why.
func (l *lane) room(now instant) (int, admit.Reason) {
	if len(l.queue) == 0 { // This is the usual case, which needs no further facts.
		return 0, admit.QueueEmpty
	}
	facts := l.admitFacts(now)
	return admit.Next(&facts, l.freeConnections)
}

// hasRoom reports whether a flight may leave.
func (l *lane) hasRoom(now instant) bool {
	n, _ := l.room(now)
	return n > 0
}

// hasHeadStart reports whether only short pipelines may leave, until admit.HeadStartTime after the latest answer.
func (l *lane) hasHeadStart(now instant) bool {
	facts := l.admitFacts(now)
	return facts.NeedsHeadStart()
}

func (l *lane) admitFacts(now instant) admit.Facts {
	s, w := l.sender, &l.window
	f := admit.Facts{
		Queued:         l.mayLeave(now),
		Renewals:       l.queuedRenewals(),
		Flights:        len(l.flights),
		InFlight:       l.inFlightBeforeEarly(),
		OthersInFlight: slices.ContainsFunc(l.flights, (*flight).hasMoreThanRenewals),
		IsOverdue:      l.isOverdue(now),
		SinceAnswer:    now - l.answeredAt,
		HasAnswered:    l.answeredAt > 0,
		WasProbed:      l.wasProbed(),
		Window:         w.Size,
		RoundTrip:      w.RoundTrip,
		Quickest:       w.Quickest,

		Quota:              l.quota(),
		Pipelines:          s.pipelines(),
		HasSiblings:        s.options.InQuorum || s.client.IsSharded(),
		HasTwoLanes:        s.options.Confirms,
		IsConfirmationLane: l.confirms,
	}
	if f.Renewals > 0 {
		f.Urgent = l.renewalsEndingBy(now + admit.UrgentTime(f.Renewals, w.Size, w.RoundTrip))
		f.LeaseLeft = l.queue[0].leaseEnd() - now
	}
	if f.Flights > 0 {
		f.OldestFlight = now - l.flights[0].since
	}
	return f
}
