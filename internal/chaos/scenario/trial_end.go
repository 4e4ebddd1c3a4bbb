package scenario

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/chaos/phrase"
	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/scripts"
)

// This file has the end of a trial: that of its work, and what is left afterwards.

// finish ends the work of the call, and checks its result.
func (t *trial) finish() {
	t.audit()
	c, l := &t.call, pick(t, t.subject...)
	isLost := slices.ContainsFunc(t.subject, func(l *holding) bool { return !l.IsHeld() })
	if isLost && !t.await(settling, func() bool { return isClosed(t.job.told) }) {
		t.late(invariant.TimelySignal, settling, "the work of %s was not told to stop when a lease had ended", c.name)
	}
	var waiter *job
	if c.name == "Once" && !isLost && !t.willRob && !t.brief && t.isIntact() {
		waiter = pick(t, t.clients[:]...).begin(withOnce(c.period), "a", c.terms.options()...)
		t.sleep(10 * time.Millisecond)
	}
	var have nodeSet
	if t.ended = time.Now(); !isLost {
		have = t.rob(l)
	}
	result, f := pick(t, nil, nil, nil, nil, errJob, errPanic), t.aim(l.by)
	if errors.Is(result, errPanic) && c.name != "Do" && c.name != "DoAll" && c.name != "Once" && c.name != "Lead" {
		result = errJob // nothing would release the lease
	}
	t.completed = c.period > 0 && (result == nil || isLost || t.brief) // work that is told to stop returns nil
	t.lingers = t.lingers || c.name == "Resume" && f != nil
	t.held = slices.DeleteFunc(t.held, func(l *holding) bool { return slices.Contains(t.subject, l) })
	if isLost && c.name == "Lead" {
		t.removeForeign()
	}
	t.ended = time.Now()
	err := t.endJob(result)
	f.lift()
	hasHandle := c.name == "Resume" || strings.HasPrefix(c.name, "Acquire")
	if errors.Is(err, distlock.ErrUnavailable) && hasHandle && !isLost && !t.brief {
		err = errors.Join(result, t.endAgain(l, result))
	}
	t.lingers = t.lingers || t.completed && err != nil // a success that was not recorded is not released instead
	t.step("the work ends with %v, and %s returns: %v", result, c.name, history.OutcomeOf(err))
	switch {
	case c.name == "Lead":
		if isLost && !c.reelected {
			t.violated(invariant.Recovery, "Lead returned after a loss, instead of leading again")
		}
	case isLost && (!errors.Is(err, distlock.ErrLost) || !errors.Is(t.job.cause, distlock.ErrLost)):
		t.violated(invariant.SafeRelease,
			"%s, or the context of its work, did not report ErrLost although a lease was lost", c.name)
	case isLost || t.brief && !t.isIntact(): // the work may have been told to stop first
	case result != nil && !errors.Is(err, result):
		t.violated(invariant.TrueResults, "%s did not return the error of its work", c.name)
	default:
		t.judgeEnd(l, have, f, result, err, waiter)
	}
}

// endAgain repeats the end of a lease that the nodes have not confirmed. Release also repeats Complete.
func (t *trial) endAgain(l *holding, result error) error {
	method, again := "Release", l.Release
	if g := t.call.group; g != nil {
		again = g.Release
	} else if t.call.period > 0 && result == nil && t.oneIn(2) {
		method, again = "Complete", func(ctx context.Context) error { return l.Complete(ctx, t.call.period) }
	}
	err := t.repeat(method, func() error { return again(t.ctx) })
	if err == nil {
		t.checkReleased(l)
	} else if !errors.Is(err, distlock.ErrLost) { // judgeEnd knows whether that is true
		t.works(err, method)
	}
	return err
}

// endJob makes the work return result, and returns the error of the call.
func (t *trial) endJob(result error) error {
	t.job.result <- result
	if !t.await(settling, func() bool { return isClosed(t.job.returned) }) {
		t.late(invariant.BoundedCalls, settling, "%s did not return after its work", t.call.name)
	}
	return t.job.err
}

// judgeEnd checks the error of a call whose work has returned result. The nodes in have had the key of l.
// waiter, if not nil, is a call of Once that has waited for this one.
func (t *trial) judgeEnd(l *holding, have nodeSet, f *fault, result, err error, waiter *job) {
	c, isLost := &t.call, errors.Is(err, distlock.ErrLost)
	succeeded := c.period > 0 && err == nil
	switch {
	case t.brief || errors.Is(result, errPanic): // a panic has no result, and a brief lease may have expired
	case isLost && have.len() >= t.quorum && t.isIntact():
		t.late(invariant.TrueResults, settling, "%s returned ErrLost, although %v had the key", c.name, have)
	case !isLost && t.n-have.len() >= t.quorum && !f.excuses():
		t.late(invariant.SafeRelease, settling, "%s did not return ErrLost, although only %v had the key", c.name, have)
	}
	if succeeded && c.period > time.Second {
		t.checkSuccess(l)
	}
	switch {
	case waiter != nil && succeeded:
		if t.await(settling, waiter.isPastItsWait); isClosed(waiter.started) {
			t.late(invariant.OneSuccess, settling, "the job ran again for a caller that had waited for its success")
		}
		if !isClosed(waiter.returned) || waiter.err != nil {
			t.late(invariant.OneSuccess, settling, "a caller that had waited for the job was not told of the success")
		}
	case waiter != nil && result != nil:
		t.awaitSubject(waiter)
		t.held = slices.DeleteFunc(t.held, func(l *holding) bool { return l == t.subject[0] })
		_ = t.endJob(errJob) // leavesNothing checks its release
	}
	if waiter != nil {
		waiter.cancel()
		_ = waiter.awaitReturn() // the cases above have judged it
	}
	if succeeded && l.Permit() == 0 {
		t.callOnceAgain()
	}
}

// checkSuccess checks that a majority keeps the record of a success until its period ends, and no node longer.
// The period counts from the grant, and a request that is late moves its end.
func (t *trial) checkSuccess(l *holding) {
	var lasting nodeSet
	period, tolerance := t.call.period, 5*time.Millisecond
	if t.setup.Existing {
		tolerance = time.Second
	}
	for i := range t.n {
		left := t.left(i, t.keyOf(l.Handle), owner.Completed(l.Token()))
		if !time.Now().Add(left + tolerance).Before(t.job.called.Add(period)) {
			lasting |= 1 << i
		}
		if over := left - (period - t.ended.Sub(t.job.startedAt)); over > tolerance {
			t.violated(invariant.OneSuccess,
				"node %d keeps a completion record for %v longer than its period", i, phrase.Duration(over))
		}
	}
	if lasting.len() < t.quorum {
		t.violated(invariant.OneSuccess,
			"a completion record was confirmed, but only %v keep it for its period of %v", lasting, period)
	}
}

// callOnceAgain checks that a new call of Once, after a success, runs the job only if the period is over.
func (t *trial) callOnceAgain() {
	a, isDue := pick(t, t.clients[:]...), t.call.period < time.Second
	pause := 30*time.Millisecond + 4*t.roundTrip // a call may count a success that is as old as its own duration
	var before []time.Duration
	if t.removeForeign(); isDue {
		before = t.recordsLeft()
		t.sleep(pause)
	}
	began := time.Now()
	ran, err := a.Once(t.ctx, "a", t.call.period, func(context.Context) error { return errJob }, distlock.WithWait(settling))
	t.step("Once of %s returns: %s", a.name, history.OutcomeOf(err))
	switch {
	case ran && !isDue:
		t.violated(invariant.OneSuccess, "the job ran again although it had succeeded within the period")
	case err == nil && isDue && time.Since(began) < pause*9/10:
		for i, left := range t.recordsLeft() {
			if left > 0 && left > before[i]-pause*9/10 { // a late request has made the success seem new
				return
			}
		}
		t.late(invariant.OneSuccess, time.Second/4, "Once skipped a run that was due")
	case errors.Is(err, distlock.ErrHeld), !ran && errors.Is(err, distlock.ErrUnavailable):
		t.late(invariant.OneSuccess, settling, "Once neither ran the job nor found it done")
	}
}

// recordsLeft returns for how long each node keeps the record of the last success, which tells its age.
func (t *trial) recordsLeft() []time.Duration {
	all := make([]time.Duration, t.n)
	for i := range all {
		ms, _ := t.do(i, "pttl", scripts.SuccessKey(t.cfg.KeyPrefix+"a")).(int64)
		all[i] = time.Duration(ms) * time.Millisecond
	}
	return all
}

// leavesNothing releases the other leases, and delivers the requests that were cut off. Then it checks that
// no lease and no failed call has left a key.
func (t *trial) leavesNothing() {
	for len(t.held) > 0 {
		if t.oneIn(2) {
			t.deliverCopies()
		}
		t.audit()
		t.release(pick(t, t.held...))
	}
	t.sleep(5 * time.Millisecond) // for the releases that no majority needed
	t.deliverCopies()
	t.removeForeign()
	if t.lingers {
		return
	}
	var left string
	if !t.await(settling, func() bool { left = t.leftover(); return left == "" }) {
		t.late(invariant.NoLeftovers, settling, "%s, although each call has failed or released its lease", left)
	}
}

// leftover describes a lock that is on a node, or returns "".
func (t *trial) leftover() string {
	exists := []any{"exists"}
	for _, key := range []string{"a", "b", "c"} {
		exists = append(exists, t.cfg.KeyPrefix+key)
	}
	for permit := 1; permit < t.permits; permit++ {
		exists = append(exists, scripts.PermitKey(t.cfg.KeyPrefix+"a", permit))
	}
	for i := range t.n {
		if t.do(i, exists...) == int64(0) {
			continue
		}
		for _, key := range exists[1:] {
			if t.do(i, "exists", key) != int64(0) && (!t.completed || !owner.IsCompleted(t.value(i, key.(string)))) {
				return fmt.Sprintf("node %d still has %q", i, strings.Replace(key.(string), t.cfg.KeyPrefix, "", 1))
			}
		}
	}
	return ""
}
