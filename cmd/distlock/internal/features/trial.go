package features

import (
	"context"
	"errors"

	"github.com/lilith/distlock"
)

// A verdict is what a trial concludes if none of its steps has failed.
type verdict struct {
	result Result
	detail string
}

func works(observed string) verdict { return verdict{Works, observed} }

// A trial is the use of one feature by two Lockers. After a step has failed, the later ones do nothing, and return a nil
// Handle. So a trial reads as a list of what has to happen.
type trial struct {
	*session
	ctx     context.Context // ends with the time of the trial
	cfg     distlock.Config
	key     string
	a, b    *distlock.Locker
	lockers []*distlock.Locker

	// The first step that fails sets one of these.
	err   error  // a call has failed
	fault string // a call has had a wrong result, which this describes
}

func (t *trial) goesOn() bool { return t.err == nil && t.fault == "" }

// check fails the trial if err is not nil.
func (t *trial) check(err error) {
	if t.goesOn() {
		t.err = err
	}
}

// require fails the trial with the given description, unless the condition holds.
func (t *trial) require(condition bool, fault string) {
	if t.goesOn() && !condition {
		t.fault = fault
	}
}

// requireHeld fails the trial unless err is a refusal. fault describes a call that has succeeded instead.
func (t *trial) requireHeld(err error, fault string) {
	t.require(err != nil, fault)
	if !errors.Is(err, distlock.ErrHeld) {
		t.check(err)
	}
}

// newLocker returns a Locker on the first or the second connection, which ends with the trial.
func (t *trial) newLocker(conn int, cfg distlock.Config) *distlock.Locker {
	var trace distlock.Trace
	if cfg.Trace != nil {
		trace = *cfg.Trace
	}
	onAttempt := trace.Attempt
	trace.Vote, trace.Attempt = t.keys.note, func(e distlock.Event) {
		t.keys.note(e)
		if onAttempt != nil {
			onAttempt(e)
		}
	}
	cfg.Trace = &trace
	l, err := t.conns[conn].NewLocker(cfg)
	t.check(err)
	if err == nil {
		t.lockers = append(t.lockers, l)
	}
	return l
}

// acquire takes the lock of the trial, which must be free.
func (t *trial) acquire(l *distlock.Locker, opts ...distlock.Option) *distlock.Handle {
	if !t.goesOn() {
		return nil
	}
	h, err := l.TryAcquire(t.ctx, t.key, opts...)
	t.check(err)
	return h
}

// refuse requires that l does not get the lock of the trial, and returns the votes of the nodes.
func (t *trial) refuse(l *distlock.Locker, fault string, opts ...distlock.Option) []distlock.Vote {
	if !t.goesOn() {
		return nil
	}
	_, err := l.TryAcquire(t.ctx, t.key, opts...)
	t.requireHeld(err, fault)
	return votesOf(err)
}

func (t *trial) release(h *distlock.Handle) {
	if t.goesOn() {
		t.check(h.Release(t.ctx))
	}
}
