package distlock

import (
	"context"
	"slices"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/lease"
	"github.com/lilith/distlock/internal/majority"
)

// This file lets a period of Once equal the time between two runs. The record of a run then outlasts the next call by
// the jitter of the scheduler and a round trip, and that call would skip the job for a whole period.

// A call is early if it comes within both of these limits before the end of a period. They are short, because a late
// call for the current period that comes so close to the end runs the job again.
const (
	marginsInAPeriod = 10
	maxMargin        = 5 * time.Second
)

// A periodEnd says when the record of a success expires. The zero value means that this is unknown.
type periodEnd struct {
	earliest clock.Instant // counted from the request
	latest   clock.Instant // counted from the answer
	margin   time.Duration // by which a call may come before earliest, or a grant after it
}

// endOfRecord returns when the record that has just caused f stops keeping a majority from granting the lock. A node
// that has stored the record late keeps it longer, and must not delay the job.
func endOfRecord(f *failure) periodEnd {
	var rests []time.Duration
	for _, v := range f.votes {
		if v.Outcome == backend.Refused && v.Value == f.owner && v.Remaining > 0 {
			rests = append(rests, v.Remaining)
		}
	}
	mustExpire := len(rests) - (len(f.votes) - majority.Of(len(f.votes)))
	if len(rests) == 0 || mustExpire < 1 {
		return periodEnd{}
	}
	slices.Sort(rests)
	rest := rests[mustExpire-1]
	return periodEnd{earliest: f.asked.Add(rest), latest: clock.Now().Add(rest + time.Millisecond)} // Redis rounds down.
}

// within returns e with the margin of a period.
func (e periodEnd) within(period time.Duration) periodEnd {
	e.margin = min(period/marginsInAPeriod, maxMargin)
	return e
}

// isAwaitedBy reports whether a call that began at called is early, and has the time to wait for the end.
func (e periodEnd) isAwaitedBy(ctx context.Context, called, waitsUntil clock.Instant) bool {
	deadline, hasDeadline := ctx.Deadline()
	lacksTime := hasDeadline && time.Until(deadline) <= e.latest.Sub(clock.Now())
	return e.earliest != 0 && e.earliest.Sub(called) <= e.margin && !waitsUntil.Before(e.latest) && !lacksTime
}

// awaitEnd sleeps until e, or until the call is cancelled.
func (l *Locker) awaitEnd(ctx context.Context, e periodEnd) {
	select {
	case <-time.After(e.latest.Sub(clock.Now())):
	case <-ctx.Done():
	case <-l.open.Done():
	}
}

// startOfNext returns the start of the period of a run that got the lock at granted. If the call has waited for e, its
// period follows without a gap. Otherwise each wait would delay all later runs, until one call is not early but skipped.
func (e periodEnd) startOfNext(granted clock.Instant) clock.Instant {
	if e.earliest == 0 || granted.Sub(e.earliest) > e.margin {
		return granted
	}
	return min(e.earliest, granted)
}

// restOf returns for how long the record of h must stay. A period that counts from the grant is rounded up, so that the
// job does not run again early. One that follows another is not, because those roundings would add up.
func (h *Handle) restOf(period time.Duration) time.Duration {
	rest := max(0, period-clock.Since(h.periodStart))
	if h.periodStart == h.granted {
		return lease.WholeMillis(rest)
	}
	return rest
}
