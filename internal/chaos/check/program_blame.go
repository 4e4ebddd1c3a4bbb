package check

import (
	"fmt"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/phrase"
)

// This file tells whether the work or a fault is to blame for an overlap. The test fails in either case.

// hasStoppedInTime reports whether s has followed the end of its lease l as well as work can. The overlap began at the
// given time.
//
// Work that ends within its grace has. If the overlap began before the keys were due to expire, no quicker stop would
// have ruled it out, so the work's goroutine may also be a little late.
func (v *verifier) hasStoppedInTime(s section, l *lease, overlapAt time.Duration) bool {
	if s.End == Forever || l.releasedBefore(s.Start) {
		return false
	}
	if keysExpire := l.until(Forever) + l.acquire.Grace; overlapAt >= keysExpire {
		return s.End <= l.graceEnd()
	}
	return s.End <= v.stalls.afterRunning(l.end(), l.acquire.Grace+UsualSlack)
}

// blameFault returns a line that acquits the work if a fault has taken the key of first, and otherwise "".
func (v *verifier) blameFault(first, second section) string {
	a, b := v.lastLease(first, first.Start), v.lastLease(second, second.Start)
	if a == nil || b == nil || a == b || !a.excludes(b) || v.excuse(a, b) == nil {
		return ""
	}
	if !v.isBlameless(first, a, second.Start) || !v.isBlameless(second, b, second.Start) {
		return ""
	}
	remedy := phrase.UseFencing
	if v.l.Unfenced {
		remedy = "leave out NoFencing, and " + remedy
	}
	return fmt.Sprintf("\n  a fault took the key of %q, so its work is not to blame: %s", first.Client, remedy)
}

// isBlameless reports whether s ran under l, and stopped in time if it lost that lease.
func (v *verifier) isBlameless(s section, l *lease, overlapAt time.Duration) bool {
	if l.end() >= min(s.End, v.h.Elapsed) {
		return true
	}
	return !l.endedByRelease() && !l.detached() && v.hasStoppedInTime(s, l, overlapAt)
}

// endedByRelease reports whether the holder has released the lease before it was lost.
func (l *lease) endedByRelease() bool {
	return len(l.releases) > 0 && l.releases[0].Start <= l.end() && l.releases[0].Outcome != history.Lost
}
