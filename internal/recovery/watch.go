package recovery

import (
	"time"

	"github.com/lilith/distlock/internal/clock"
)

const (
	// WatchInterval is the time between two polls of a server. After an outage, go-redis may notice
	// the server a second late. With one interval on top of that, half a second of the Pause is left
	// to restore the keys.
	WatchInterval = 500 * time.Millisecond

	// OverlapAfter is how long a request of the recovery may hang before another one is sent beside it.
	// The value lies between one interval and two. A further request is therefore sent at every second
	// tick of the watch, even if the ticks are not punctual.
	OverlapAfter = 3 * WatchInterval / 2

	// maxInFlight limits the polls that wait for one server.
	maxInFlight = 6
)

// A PollAction says what the watch does at a tick, which is the moment when a poll is due.
type PollAction uint8

// The actions.
const (
	SkipPoll       PollAction = iota // send nothing, because enough polls are in flight
	Poll                             // send a poll; no other one is in flight
	PollInParallel                   // send a poll although an earlier one has not been answered
)

// A PollLimiter paces the polls of the watch, with which a client asks one server for its epoch.
//
// A poll that hangs on a dead connection must not hide a server that is back, or the holders would
// miss its pause. So the next poll is sent at the next tick, in parallel. But a server that hangs
// must not collect polls without end. So once two are in flight, a further one is sent only at every
// second tick, up to six in all. A server that hangs from 0 s gets polls at 0, 0.5, 1.5, 2.5, 3.5 and
// 4.5 s, and then none until one of those has ended.
//
// A PollLimiter is immutable: its methods return a new one.
type PollLimiter struct {
	inFlight int
	polledAt clock.Instant // when the latest poll was sent
}

// Next returns the action for the tick at now. Unless that is SkipPoll, the new PollLimiter counts one more
// poll in flight, and the caller must call End when that poll is over.
func (l PollLimiter) Next(now clock.Instant) (PollLimiter, PollAction) {
	action := PollInParallel
	switch isTooSoon := l.inFlight > 1 && now.Sub(l.polledAt) < OverlapAfter; {
	case l.inFlight == maxInFlight, isTooSoon:
		return l, SkipPoll
	case l.inFlight == 0:
		action = Poll
	}
	l.inFlight, l.polledAt = l.inFlight+1, now
	return l, action
}

// IsOverdue reports whether a poll has been in flight for half an interval or more at now.
func (l PollLimiter) IsOverdue(now clock.Instant) bool {
	isOnlyPollLate := l.inFlight == 1 && now.Sub(l.polledAt) >= WatchInterval/2
	return l.inFlight > 1 || isOnlyPollLate
}

// End returns l after a poll has been answered or has failed.
func (l PollLimiter) End() PollLimiter {
	l.inFlight--
	return l
}
