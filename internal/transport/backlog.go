package transport

import (
	"time"

	"github.com/lilith/distlock/internal/transport/window"
)

// This file tells a caller how far behind a server is, so that it can leave out a request that it does not need. No
// decision of the transport depends on it.

// Backlog returns about how long the oldest request for the server of key has waited, beyond the quickest round trip.
// While answers come on time, one more round trip does not count, because a request can wait that long for the next
// pipeline. Requests in flight count only if there are more than [window.Min].
func (s *Sender) Backlog(key string) time.Duration {
	server, _ := s.client.ServerOf(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	now, l := s.now(), s.laneOf(route{server: server})
	longest := l.longestQueued(now)
	if l.inFlight > window.Min { // Fewer requests are no backlog, however long the server takes for them.
		for _, f := range l.flights {
			// The Distance would not do here, because a lasting backlog raises it.
			longest = max(longest, now-f.requests[0].sentAt-l.window.Quickest)
		}
	}
	if s.options.Confirms {
		// Confirmations that are in flight do not count, because they wait for replicas and not for their turn.
		longest = max(longest, s.laneOf(route{server: server, confirms: true}).longestQueued(now))
	}
	if s.pipelines() && l.answersAtOnce() {
		longest = max(longest-l.window.Quickest, 0)
	}
	return longest
}

// answersAtOnce reports whether the latest answer took hardly longer than the quickest one.
func (l *lane) answersAtOnce() bool {
	const jitter = 8 // An eighth more is no sign of a backlog.
	return l.window.RoundTrip-l.window.Quickest < l.window.Quickest/jitter
}

// longestQueued returns the longer wait of the first renewal and the first other request in the queue. Each is about
// the oldest of its kind.
func (l *lane) longestQueued(now instant) (longest time.Duration) {
	for _, first := range []int{0, l.queuedRenewals()} {
		if first < len(l.queue) {
			longest = max(longest, now-l.queue[first].sentAt)
		}
	}
	return longest
}
