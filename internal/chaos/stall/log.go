package stall

import (
	"slices"
	"sync"
	"time"
)

// A Stall is a time in which the process did not run its goroutines.
type Stall struct{ Start, End time.Duration }

// A Log records when the process has stalled. Unlike a [Meter], it uses a timer instead of a goroutine, so a
// test that checks for leaks need not stop it. Its methods are safe for concurrent use.
type Log struct {
	origin time.Time

	mu     sync.Mutex
	timer  *time.Timer   // nil once the log has stopped
	due    time.Duration // when the timer should fire
	stalls []Stall
}

const (
	logEvery = 20 * time.Millisecond
	shortest = 100 * time.Millisecond // shorter delays are usual, and not recorded
)

// StartLog returns a Log that is recording, on a clock that now shows the given time. In a testing/synctest
// bubble it records nothing: virtual time has no stalls, and a timer that repeats would hide a deadlock.
func StartLog(now time.Duration) *Log {
	wall := time.Now()
	l := &Log{origin: wall.Add(-now), due: now + logEvery}
	if wall == wall.Round(0) { //nolint:staticcheck // only == sees the monotonic reading, which a bubble lacks
		return l
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.timer = time.AfterFunc(logEvery, l.tick)
	return l
}

func (l *Log) tick() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timer != nil {
		l.catchUpLocked()
		l.due += logEvery
		l.timer.Reset(logEvery)
	}
}

// catchUpLocked records a stall if the timer is long overdue.
func (l *Log) catchUpLocked() {
	now := time.Since(l.origin)
	if now-l.due >= shortest {
		l.stalls = append(l.stalls, Stall{l.due, now})
	}
	l.due = max(l.due, now)
}

// Stalls returns the stalls so far, in order. They do not overlap.
func (l *Log) Stalls() []Stall {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timer != nil {
		l.catchUpLocked() // after a stall, the caller may run before the timer does
	}
	return slices.Clone(l.stalls)
}

// Stop ends the recording.
func (l *Log) Stop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timer != nil {
		l.timer.Stop()
		l.timer = nil
	}
}
