package main

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/lilith/distlock/bench/internal/server"
)

const (
	key = "the-job"

	// ttl is that of every lock. It is distlock's default, and the one in redislock's example of a watchdog.
	ttl = 30 * time.Second

	// longestWait is far more than any trial needs to get a lock.
	longestWait = 4 * ttl
)

// A trial is one fault for one column, on servers and workers of its own.
//
// A step that cannot be taken ends ctx with its reason. The later steps then return at once with zero values,
// so that a fault reads as a list of steps.
type trial struct {
	ctx     context.Context
	fail    context.CancelCauseFunc
	cleanUp []func() error

	servers       []*server.Server // with replicas, the master is the first
	replication   *link            // from the replicas to the master
	first, second *worker
}

var errNoEnd = errors.New("the trial did not end")

// errLateRival ends a trial whose holder has noticed its loss before the other worker asked for the lock. That was
// luck, and no merit of the library, so the trial is repeated.
var errLateRival = errors.New("the second worker has asked too late to meet the first")

// play returns what came of a fault, or why the trial could not be played.
func play(ctx context.Context, f fault, c column) (o outcome, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, 2*longestWait, errNoEnd)
	defer cancel()
	t := &trial{}
	t.ctx, t.fail = context.WithCancelCause(ctx)
	defer t.fail(nil)
	if t.setUp(f.deployment, c) {
		o = f.play(t)
	}
	err = context.Cause(t.ctx)
	for _, undo := range slices.Backward(t.cleanUp) {
		err = errors.Join(err, undo())
	}
	return o, err
}

// check fails the trial unless err is nil, and reports whether the trial goes on.
func (t *trial) check(err error) bool {
	if err != nil {
		t.fail(err)
	}
	return t.ctx.Err() == nil
}

func (t *trial) require(ok bool, otherwise string) {
	if !ok {
		t.fail(errors.New(otherwise))
	}
}

// mustLock takes the lock before any fault.
func (t *trial) mustLock(w *worker) {
	_, granted := w.lock(key, longestWait)
	t.require(granted, "a call has failed before the fault")
}

// lockAtLast calls again after each failure, as a program would. It returns the time of the grant.
func (t *trial) lockAtLast(w *worker) (at time.Time, failedCall bool) {
	for t.ctx.Err() == nil {
		at, granted := w.lock(key, longestWait)
		if granted {
			return at, failedCall
		}
		failedCall = true
		sleep(t.ctx, 100*time.Millisecond)
	}
	return at, failedCall
}

// awaitLock measures how w gets a lock under which nobody works.
func (t *trial) awaitLock(w *worker) outcome {
	began := time.Now()
	at, failedCall := t.lockAtLast(w)
	return outcome{noLock: at.Sub(began), failedCall: failedCall}
}

// compete lets the first worker, which has the lock, work for d while the second one waits for the lock. lost
// reports whether the library has ended the work sooner.
func (t *trial) compete(d time.Duration) (o outcome, lost bool) {
	var granted time.Time
	var waiting sync.WaitGroup
	waiting.Go(func() { granted, o.failedCall = t.lockAtLast(t.second) })
	stopped, lost := t.first.work(d)
	if !lost {
		t.first.unlock()
	}
	waiting.Wait()
	o.twoOwners, o.noLock = stopped.Sub(granted), granted.Sub(stopped) // only one of them is positive
	return o, lost
}
