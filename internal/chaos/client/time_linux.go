package client

import (
	"time"

	"golang.org/x/sys/unix"
)

// machineTime returns a time that is the same in all processes of this machine: CLOCK_MONOTONIC.
func machineTime() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &t); err != nil {
		return time.Duration(time.Now().UnixNano()) // unreachable: all kernels have this clock
	}
	return time.Duration(t.Nano())
}
