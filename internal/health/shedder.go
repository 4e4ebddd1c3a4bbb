package health

import (
	"runtime/metrics"
	"time"
)

// A shedder fails surplus calls at once. A wait in vain costs nearly as much processor time as a lock, so the
// Gate alone would let the surplus take the capacity of a throttled process.
//
// Shedding begins when the requests before a call need longer than the call has. From then on, only enough
// calls wait for the server to stay busy. Shedding ends when no call has been surplus for shedMemory.
type shedder struct {
	isCrowded   condition     // at least minToShed requests are waiting
	shedAt      Instant       // when the latest call was shed
	swampedAt   Instant       // when the process was last found swamped, or 0
	maxTimeLeft time.Duration // calls with more time are not shed; 0 while shedding is off
}

const (
	minToShed  = 256 // requests that may always wait
	shedMemory = time.Second
)

// ShouldShed decides whether a new call is surplus, and fails at once.
func ShouldShed(s *Server, now Instant, d Demand) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	sh, ahead := &s.shedder, s.load.allAhead(d)
	if !sh.isCrowded.update(now, ahead >= minToShed) {
		return false
	}
	if now-sh.shedAt > shedMemory {
		sh.maxTimeLeft = 0
	}

	silence := now - s.status.AnsweredAt
	isLasting := sh.isCrowded.age(now) > d.moment()
	// Any process has busy moments, so an answer must be due. The base is capped, because a pause also raises it.
	isAnswerDue := silence > max(d.moment(), min(s.load.baseRoundTrip*5/4, d.TimeLeft/4))
	isSwamped := isLasting && isAnswerDue && isProcessSwamped()
	if !isSwamped && silence > d.MaxSilence {
		return false // The server hangs, and may answer everything at once when it is back.
	}
	wait := s.load.timeFor(ahead)
	if isSwamped || isLasting && s.isSlowedByBacklog(d) && wait > d.TimeLeft {
		sh.maxTimeLeft = max(sh.maxTimeLeft, 2*d.TimeLeft) // Calls with the same timeout differ in their time left.
	}

	if isSwamped {
		sh.swampedAt = now
	} else if sh.swampedAt != 0 && now-sh.swampedAt < shedMemory {
		// A throttled process reads some answers at once, so the latest one alone would let a flood of calls in.
		wait = max(wait, s.status.Slowest)
	}
	usefulWait := min(s.load.allowedDelay(d.TimeLeft/4, d), d.TimeLeft/2)
	isSurplus := isSwamped || d.TimeLeft <= sh.maxTimeLeft && wait >= usefulWait
	if isSurplus {
		sh.shedAt = now
	}
	return isSurplus
}

// isProcessSwamped reports whether so many goroutines wait for a processor that answers stay unread. No round trip
// can show that, and the server would only seem to hang.
func isProcessSwamped() bool {
	const many = 64
	runnable := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	metrics.Read(runnable)
	return runnable[0].Value.Kind() == metrics.KindUint64 && runnable[0].Value.Uint64() > many
}
