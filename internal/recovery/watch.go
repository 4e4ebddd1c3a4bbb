package recovery

import (
	"time"

	"github.com/lilith/distlock/internal/clock"
)

const (
	// WatchInterval is the time between two questions to a server. go-redis may notice a server a second late, so this
	// leaves half a second of the Pause for the keys.
	WatchInterval = 500 * time.Millisecond

	// OverlapAfter lets a request that hangs be joined by a further one at every second turn. A question that hangs must
	// not hide a server that is back, so the first one is joined at once.
	OverlapAfter = 3 * WatchInterval / 2

	// maxUnderWay bounds the questions to a server that hangs.
	maxUnderWay = 6
)

// A PollAction says what the watch does when a question to a server is due.
type PollAction uint8

// The turns.
const (
	SkipPoll       PollAction = iota // enough questions are under way
	Poll                             // no question is under way
	PollInParallel                   // the server, or only one connection, may hang
)

// A Watch is the state of the questions to one server. It never changes: its methods return a new one.
type Watch struct {
	underWay int
	askedAt  clock.Instant
}

// Next returns the turn at now. Unless that is SkipPoll, the new Watch has a further question under way.
func (w Watch) Next(now clock.Instant) (Watch, PollAction) {
	turn := PollInParallel
	switch isTooSoon := w.underWay > 1 && now.Sub(w.askedAt) < OverlapAfter; {
	case w.underWay == maxUnderWay, isTooSoon:
		return w, SkipPoll
	case w.underWay == 0:
		turn = Poll
	}
	w.underWay, w.askedAt = w.underWay+1, now
	return w, turn
}

// IsOverdue reports whether a question has been under way for long at now.
func (w Watch) IsOverdue(now clock.Instant) bool {
	return w.underWay > 1 || w.underWay == 1 && now.Sub(w.askedAt) >= WatchInterval/2
}

// End returns w after the end of a question.
func (w Watch) End() Watch {
	w.underWay--
	return w
}
