//go:build !linux

package client

import "time"

// machineTime returns a time that is the same in all processes of this machine. It jumps if the
// system's clock is set.
func machineTime() time.Duration { return time.Duration(time.Now().UnixNano()) }
