//go:build !unix

package contest

import "math"

// cpuSeconds returns NaN, because this system has no getrusage.
func cpuSeconds() float64 { return math.NaN() }
