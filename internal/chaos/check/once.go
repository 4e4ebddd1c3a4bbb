package check

import (
	"cmp"
	"slices"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/invariant"
)

// A job has the calls and runs of Locker.Once for one key.
type job struct {
	key   string
	calls []*history.Op          // without a run
	call  map[string]*history.Op // with a run, by its token
	runs  []*history.Op          // sorted by Start
}

// checkOnce checks I14. No run begins in the period of a success, or for a call that began before the
// success. A call returns without a run only if the work is done.
func (c *checker) checkOnce() {
	jobs := make(map[string]*job)
	for i := range c.h.Ops {
		o := &c.h.Ops[i]
		if o.Period == 0 {
			continue
		}
		j := jobs[o.Key]
		if j == nil {
			j = &job{key: o.Key, call: make(map[string]*history.Op)}
			jobs[o.Key] = j
		}
		switch {
		case o.Kind == history.OpRun:
			j.runs = append(j.runs, o)
		case o.Token != "":
			j.call[o.Token] = o
		default:
			j.calls = append(j.calls, o)
		}
	}
	for _, j := range jobs {
		slices.SortStableFunc(j.runs, func(a, b *history.Op) int { return cmp.Compare(a.Start, b.Start) })
		c.checkRuns(j)
		c.checkSkipped(j)
	}
}

// granted returns the time at which the lock for a run was acquired.
func (c *checker) granted(run *history.Op) time.Duration {
	if l := c.leases[run.Token]; l != nil {
		return l.acquire.End
	}
	return run.Start
}

// periodEnd returns the end of a run's period by its client's clock.
func (c *checker) periodEnd(run *history.Op) time.Duration { return c.granted(run) + run.Period }

// earliestPeriodEnd returns a time before which a run's period has certainly not ended on a node with a
// sound clock. It counts from the run's request, so it needs no slack. If call has waited for the end of
// the previous period, the run's period counts from that end, which is at most the margin of Once earlier.
func (c *checker) earliestPeriodEnd(run, call *history.Op) time.Duration {
	began, clockError := c.granted(run), c.clockError(run.Period)
	if l := c.leases[run.Token]; l != nil {
		began, clockError = l.called, drift(run.Period)
	}
	waited := min(max(began-call.Start, 0), run.Period/10, 5*time.Second)
	return began - waited + run.Period - clockError
}

// drift returns how much a node's clock may gain on a client's within d.
func drift(d time.Duration) time.Duration { return d/100 + 2*time.Millisecond }

// clockError returns how much a node's clock and a client's may differ after d.
func (c *checker) clockError(d time.Duration) time.Duration {
	return drift(d) + c.l.Slack
}

// recordKept is the minimum time for which nodes keep the record of a success for waiting callers.
const recordKept = time.Hour

// checkRuns finds runs that began although the work was done. They are excused by a pause between the
// grant of the lock and the run, and by faults that may have taken the success. A restart guard does
// not change this, because it covers only leases, and periods are longer.
//
// After the period, a waiting call recognizes a success by its age on a node. So a clock that was set
// back since the success excuses that call's run, too.
func (c *checker) checkRuns(j *job) {
	setBack := indexFaults(c.h, func(in *history.Injection) bool { return in.Row == history.ClockBackward })
	excused := func(success, r *history.Op) bool {
		return c.mayHaveLostSuccess(success, r) || c.paused(r.Client, c.granted(r), r.Start)
	}
	var last, kept *history.Op // the last success, and the one whose period ends last
	for _, r := range j.runs {
		call := j.call[r.Token]
		switch {
		case last == nil:
		case r.Start < c.earliestPeriodEnd(kept, j.call[kept.Token]):
			if !excused(kept, r) {
				c.violated(invariant.OneSuccess, j.key, r.Start, []*history.Op{kept, r},
					"%s ran %s at %v; the completion record of %s at %v lasts until %v",
					actorName(r), j.key, formatTime(r.Start), actorName(kept), formatTime(kept.End), formatTime(c.periodEnd(kept)))
			}
		case call != nil && call.Start < last.End-c.clockError(r.Start-last.End) && r.Start < last.End+recordKept:
			if !excused(last, r) && !c.paused(r.Client, call.Start, call.Start) && setBack.during(last.End, r.Start) == nil {
				c.violated(invariant.OneSuccess, j.key, r.Start, []*history.Op{last, r},
					"%s ran %s at %v for a call that had waited since %v; %s had succeeded at %v",
					actorName(r), j.key, formatTime(r.Start), formatTime(call.Start), actorName(last), formatTime(last.End))
			}
		}
		if call == nil || call.Outcome != history.Done {
			continue
		}
		if last = r; kept == nil || c.periodEnd(r) > c.periodEnd(kept) {
			kept = r
		}
	}
}

// checkSkipped finds calls that returned without a run although the work was not done.
func (c *checker) checkSkipped(j *job) {
	for _, call := range j.calls {
		if call.Outcome == history.Done && !c.isDone(j, call) {
			c.violated(invariant.OneSuccess, j.key, call.End, []*history.Op{call},
				"%s got a nil error at %v without a run of %s, but no run had succeeded",
				actorName(call), formatTime(call.End), j.key)
		}
	}
}

// isDone reports whether a run had succeeded for whose result call may return nil.
func (c *checker) isDone(j *job, call *history.Op) bool {
	for _, r := range slices.Backward(j.runs) {
		if r.Outcome != history.Done || r.End > call.End+c.l.Slack {
			continue
		}
		// The request that records a success may be late, but not later than the lease.
		life := max(c.periodEnd(r)-r.End, 0) + c.clockError(r.Period) + 2*c.longest + c.l.Late
		if r.End >= c.oldestRequest(call, anyNode, life) {
			return true
		}
	}
	return false
}
