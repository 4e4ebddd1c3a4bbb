package check

import (
	"fmt"
	"strings"
	"time"

	"github.com/lilith/distlock/chaos/history"
)

// A nodeClock is the clock of one node, as far as the faults of a history have moved it. Its readings count
// from the start of the history.
type nodeClock []clockFault

// A clockFault is a jump at start, or another rate from start to end.
type clockFault struct {
	start, end time.Duration
	jump       time.Duration // negative: back
	gain       float64       // the rate less 1
}

// nodeClocksOf returns the clocks that faults have moved, by the names of their nodes.
func nodeClocksOf(h *history.History) map[string]nodeClock {
	clocks := make(map[string]nodeClock)
	for i := range h.Injections {
		in := &h.Injections[i]
		if !in.Row.Traits().MovesClock {
			continue
		}
		for _, node := range append([]string{in.Node}, in.Nodes...) {
			if node != "" {
				clocks[node] = append(clocks[node], clockFaultOf(in))
			}
		}
	}
	return clocks
}

// clockFaultOf reads the size of a fault from its text, the only place where a history has it. A fault with
// another text than those of package chaos moves nothing, and so excuses nothing.
func clockFaultOf(in *history.Injection) clockFault {
	f := clockFault{start: in.Start, end: in.End}
	if in.Row == history.ClockRate {
		var rate float64
		if _, err := fmt.Sscanf(in.Fault, "clock rate %g", &rate); err == nil {
			f.gain = rate - 1
		}
		return f
	}
	_, size, _ := strings.Cut(in.Fault, "(")
	size, _, _ = strings.Cut(size, ")")
	f.jump, _ = time.ParseDuration(size)
	if in.Row == history.ClockBackward {
		f.jump = -f.jump
	}
	return f
}

// at returns the reading at time t, after the jumps of that moment.
func (c nodeClock) at(t time.Duration) time.Duration {
	reading := t
	for _, f := range c {
		if f.start <= t {
			reading += f.jump + time.Duration(f.gain*float64(min(t, f.end)-f.start))
		}
	}
	return reading
}

// lowest returns the lowest reading in [from, to].
func (c nodeClock) lowest(from, to time.Duration) time.Duration {
	reading := c.at(from)
	for _, f := range c {
		if f.jump < 0 && from < f.start && f.start <= to {
			reading = min(reading, c.at(f.start))
		}
	}
	return reading
}

// lead returns by how much the token of earlier may be ahead of the clock at the grant of later. It is negative
// if the token cannot be ahead. A counter is at most the highest reading since began, the first operation.
// slack is how inexact the time of a jump may be.
func (c nodeClock) lead(earlier, later *history.Op, began, slack time.Duration) time.Duration {
	const drift = 0.005 // of a clock without a fault
	lead := time.Duration(-1)
	for _, f := range c {
		if f.jump < 0 && began < f.start && f.start <= later.End {
			highest := c.at(min(f.start-1, earlier.End))
			lowest := c.lowest(max(f.start, earlier.Start, later.Start), later.End)
			lead = max(lead, highest-lowest+slack+time.Duration(drift*float64(later.End-f.start)))
		}
	}
	return lead
}

// mayHaveExpired reports whether the counter of earlier may have expired before the clock went back, and
// before the grant of later.
func (c nodeClock) mayHaveExpired(earlier, later *history.Op) bool {
	const retention = 4 * time.Minute // FENCE_RETENTION_MS of the scripts
	for _, f := range c {
		isBetween := earlier.Start < f.start && f.start <= later.End
		if f.jump < 0 && isBetween && c.at(f.start-1)-c.lowest(earlier.Start, earlier.End) >= retention {
			return true
		}
	}
	return false
}

// shift returns how far a fault has moved a clock up to the given time: forward, or back if the result is
// negative. isKnown is false for a fault whose text does not have its size.
func shift(in *history.Injection, until time.Duration) (by time.Duration, isKnown bool) {
	f := clockFaultOf(in)
	return nodeClock{f}.at(until) - until, in.Row.Traits().MovesClock && (f.jump != 0 || f.gain != 0)
}
