package clock

import (
	"sync/atomic"
	"time"
)

// A suspendTracker knows for how long the machine has been suspended.
//
// Only the kernel can tell, and a system call costs more than the rest of a reading. But Linux sets the wall
// clock forward by the time that the machine was suspended, in one step (__timekeeping_inject_sleeptime),
// while the monotonic clock stands still. So the tracker asks the kernel only if the two clocks of a time.Now
// have moved apart, and at least every maxStaleness. The latter finds a suspend that was hidden because the
// wall clock was set back by the same time.
type suspendTracker struct {
	// suspended is the longest total suspend seen so far, in nanoseconds. It only grows: a reading that was a
	// little too large makes leases end early, once, and never late.
	suspended atomic.Int64

	// The last reading after which the kernel was asked: the distance of the two clocks, and the monotonic time.
	distance atomic.Int64
	askedAt  atomic.Int64
}

// clocks are those of a machine.
type clocks interface {
	// now returns the wall-clock time, and the monotonic time since the origin.
	now() (wall time.Time, elapsed time.Duration)

	// suspended asks the kernel for the total suspend since the origin. elapsed is the monotonic time.
	suspended(elapsed time.Duration) time.Duration
}

const (
	// minSuspend is the shortest suspend that counts. Less is the noise of two clocks read one after the other.
	minSuspend = time.Millisecond

	// maxDrift is how far the two clocks of a reading may move apart by noise alone.
	maxDrift = minSuspend / 2

	// maxStaleness is the longest time without asking the kernel, in monotonic time.
	maxStaleness = 10 * time.Millisecond
)

// add adds the suspended time to a reading of c.now. It returns a later reading if that has taken time.
func (t *suspendTracker) add(c clocks, wall time.Time, elapsed time.Duration) (time.Duration, time.Time) {
	if distance, now := wall.UnixNano()-int64(elapsed), int64(elapsed); t.mustAsk(distance, now) {
		if suspended := c.suspended(elapsed); suspended >= time.Duration(t.suspended.Load())+minSuspend {
			t.raise(c, suspended)
			wall, elapsed = c.now()
		}
		// Store the first reading, as the machine may have been suspended again since. Store it last, so that
		// no other goroutine relies on it before suspended is known.
		t.distance.Store(distance)
		t.askedAt.Store(now)
	}
	return elapsed + time.Duration(t.suspended.Load()), wall
}

// mustAsk reports whether the machine may have been suspended since the kernel was asked.
func (t *suspendTracker) mustAsk(distance, now int64) bool {
	moved := distance - t.distance.Load()
	since := now - t.askedAt.Load() // negative for a goroutine that was held up
	return moved >= int64(maxDrift) || moved <= -int64(maxDrift) || since < 0 || since >= int64(maxStaleness)
}

// raise stores a longer total suspend. A goroutine that was held up between two clock readings sees one that
// is too long, which would hide a later suspend. So it reads again and takes the shortest.
func (t *suspendTracker) raise(c clocks, suspended time.Duration) {
	for range 3 {
		_, elapsed := c.now()
		suspended = min(suspended, c.suspended(elapsed))
	}
	for {
		known := t.suspended.Load()
		if int64(suspended) <= known || t.suspended.CompareAndSwap(known, int64(suspended)) {
			return
		}
	}
}
