package clock

import (
	"syscall"
	"time"
	"unsafe"
)

// From linux/time.h; package syscall does not name them.
const (
	clockMonotonic = 1
	clockBoottime  = 7
)

// bootOrigin is CLOCK_BOOTTIME at the origin. It is read before the monotonic clock, so that an interruption
// between the two makes later results too large, never too small.
var bootOrigin = bootAt(origin)

func bootAt(origin time.Time) time.Duration { return gettime(clockBoottime) - time.Since(origin) }

// suspendedTime returns for how long the machine has been suspended since the origin. elapsed is the monotonic
// time since then. CLOCK_BOOTTIME counts suspended time; CLOCK_MONOTONIC, which Go reads, does not
// (clock_gettime(2)).
func suspendedTime(elapsed time.Duration) time.Duration {
	return gettime(clockBoottime) - bootOrigin - elapsed
}

func gettime(id uintptr) time.Duration {
	var ts syscall.Timespec
	// RawSyscall, because the call does not block.
	_, _, errno := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, id, uintptr(unsafe.Pointer(&ts)), 0)
	if errno != 0 {
		return 0 // before Linux 2.6.39: suspends are not noticed
	}
	return time.Duration(ts.Nano())
}
