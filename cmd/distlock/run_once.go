package main

import (
	"cmp"
	"context"
	"errors"
	"os"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/cmd/distlock/internal/supervise"
)

// runOnce runs the command, unless it has succeeded within the period, here or on another machine. While
// another machine runs it, runOnce waits for the result. Its error has the code that distlock ends with.
func (j *job) runOnce(ctx context.Context, locker *distlock.Locker, signals <-chan os.Signal) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	j.stopWaiting = func() { cancel(nil) }
	stopSignals := supervise.UntilSignal(signals, j.stopWaiting)
	opts := j.options(ctx)
	if j.waitSet {
		opts = append(opts, distlock.WithWait(j.wait))
	}
	var ended error
	ran, err := locker.Once(ctx, j.Key, j.once, func(held context.Context) error {
		if err := stopSignals(); err != nil {
			return err
		}
		ended = j.hold(distlock.FromContext(held), signals)
		if j.isDone(ended) {
			return nil
		}
		return ended // an error also for the exit code 0
	}, opts...)
	if signaled := stopSignals(); signaled != nil {
		return signaled
	}
	if !ran && err == nil {
		if j.explains() {
			j.say(output.Skipped(ctx, j.Key, j.conn.Inspect))
		}
		j.warnOfLongPeriod(ctx)
	}
	if !ran {
		return j.refused(j.acquireError(err))
	}
	var failed *distlock.OperationError
	if errors.As(err, &failed) && succeeded(ended) {
		j.say(output.Error(failed) + "\nthe program succeeded, but it may run again within the period")
		return ended
	}
	return j.released(cmp.Or(j.releaseErr, err), ended)
}
