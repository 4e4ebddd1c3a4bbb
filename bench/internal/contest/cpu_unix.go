//go:build unix

package contest

import (
	"math"
	"syscall"
	"time"
)

// cpuSeconds returns the user and system time of this process, without its children, or NaN.
func cpuSeconds() float64 {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		return math.NaN()
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()).Seconds()
}
