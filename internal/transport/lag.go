package transport

import (
	"runtime"
	"time"
)

// This file measures the delays of a busy process, which deadline.go does not count as a silence of the server. The Sender's
// mutex must be held.

// measureLag is called while an answer is overdue, and finds out how long this process would take to read it. In a
// burst, a flight waits for a processor and for the mutex behind thousands of callers, whose timers still fire on time.
// That lag is no silence of the server, so it does not count against the ReadTimeout.
func (s *Sender) measureLag(now instant) {
	if s.laggingSince != 0 {
		return
	}
	s.laggingSince = now
	go func() {
		runtime.Gosched() // Wait behind the other goroutines, as a flight does.
		s.mu.Lock()
		defer s.mu.Unlock()
		s.pastLag, s.laggingSince = s.totalLag(), 0
	}()
}

// totalLag returns the sum of all that measureLag has measured up to now.
func (s *Sender) totalLag() time.Duration {
	if s.laggingSince == 0 {
		return s.pastLag
	}
	// A flight waits for its turn to write, and again to read. The factor also makes the time that a caller has left
	// grow during a measurement, so one that is close to its deadline does not keep waking up.
	const turnsPerFlight = 2
	return s.pastLag + turnsPerFlight*(s.now()-s.laggingSince)
}
