// Package clock measures the time that passes for a lease.
//
// A lease expires on its Redis nodes whether or not its holder's machine is awake, while Go's monotonic clock
// stands still during a suspend (golang/go#24595). So Now adds the suspended time to the monotonic clock. Only
// Instants decide whether a lease is over. Wall-clock times are for display, and hints for fencing tokens.
//
// An error of measurement makes more time pass, which is the safe side for a lease. Use time.Since where less is
// safe, such as for how long a server has been watched.
//
// Limits: an Instant has no meaning in another process. A suspend shorter than a millisecond is not noticed, nor
// is one that the kernel does not know of, such as the pause or the migration of a virtual machine.
package clock

import (
	"cmp"
	"sync/atomic"
	"time"
)

// Instant is a point in time: nanoseconds since an origin that is fixed for the life of the process. It never
// runs backwards. The zero Instant is decades before the start of the process, so it can stand for "never", even beside
// an event from before that start, such as the restart of a server.
type Instant int64

// Add returns the instant d later.
func (t Instant) Add(d time.Duration) Instant { return t + Instant(d) }

// Sub returns the time from u to t. It is negative if t comes first.
func (t Instant) Sub(u Instant) time.Duration { return time.Duration(t - u) }

// Before reports whether t comes before u.
func (t Instant) Before(u Instant) bool { return t < u }

// processStart is about the Instant at which a testing/synctest bubble begins, so virtual time has the same range.
const processStart = Instant(30 * 365 * 24 * time.Hour)

var (
	// origin is the time at processStart. Its distance to time.Now is monotonic.
	origin = time.Now()

	suspends suspendTracker

	simulated atomic.Int64 // added by SimulateSuspend
)

// Now returns the present instant, suspended time included. It never blocks and is safe for concurrent use.
func Now() Instant {
	now, _ := Read()
	return now
}

// Read returns the present instant and the wall-clock time to display for it.
func Read() (Instant, time.Time) {
	wall, elapsed := machine{}.now()
	if wall == wall.Round(0) { //nolint:staticcheck // only == sees the monotonic reading
		// Only the time in a testing/synctest bubble has none. The machine's suspends do not count there.
		return Instant(wall.UnixNano() + simulated.Load()), wall
	}
	elapsed, wall = suspends.add(machine{}, wall, elapsed)
	return processStart + Instant(int64(elapsed)+simulated.Load()), wall
}

// Since returns the time since t, suspended time included.
func Since(t Instant) time.Duration { return Now().Sub(t) }

// Shorter returns the shorter of two durations that are not negative. 0 stands for one that is not known.
func Shorter(a, b time.Duration) time.Duration { return cmp.Or(min(a, b), max(a, b)) }

// SimulateSuspend makes Now jump forward by d, as a suspend of the machine does. Timers do not move. It is for
// tests.
func SimulateSuspend(d time.Duration) { simulated.Add(int64(d)) }

// A machine has the clocks of this process.
type machine struct{}

func (machine) now() (wall time.Time, elapsed time.Duration) {
	wall = time.Now()
	return wall, wall.Sub(origin)
}

func (machine) suspended(elapsed time.Duration) time.Duration { return suspendedTime(elapsed) }
