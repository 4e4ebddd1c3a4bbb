package main

import (
	"context"
	"errors"
	"time"

	"github.com/lilith/distlock"
)

// everyNight writes one report a night, at 02:00 UTC or as soon as possible after it, until ctx is
// cancelled. It writes the latest report whenever Redis has no record of it, so also at the first
// start.
func (s *service) everyNight(ctx context.Context) {
	for ctx.Err() == nil {
		night, pause := time.Now().UTC().Add(-2*time.Hour).Format(time.DateOnly), time.Minute
		written := false
		ran, err := s.locker.Once(ctx, "report:"+night, 48*time.Hour, func(ctx context.Context) error {
			err := s.report(ctx)
			written = err == nil
			return err
		}, distlock.WithWait(10*time.Second), // give up soon, so that the loop computes the date again
			distlock.WithMaxHold(6*time.Hour)) // in case the job hangs
		switch {
		case written && err == nil:
			s.log.Info("report written", "night", night)
		case written:
			s.log.Warn("report written, but it may be repeated", "night", night, "error", err)
		case ctx.Err() != nil: // a shutdown; another machine takes over
		case ran:
			s.log.Error("report failed", "night", night, "error", err)
			pause = 15 * time.Minute // each machine tries a failing job that often
		case err != nil && !errors.Is(err, distlock.ErrHeld):
			s.log.Warn("report not started", "night", night, "error", err)
		}
		_ = sleep(ctx, pause)
	}
}

// campaign dispatches whenever this process is the leader, until ctx is cancelled.
func (s *service) campaign(ctx context.Context) {
	for ctx.Err() == nil {
		err := s.locker.Lead(ctx, "dispatcher", s.probes.watch(func(ctx context.Context, progress func()) error {
			s.log.Info("leading", "fencing_token", distlock.FromContext(ctx).FencingToken())
			defer func() { s.log.Info("stepped down", "cause", context.Cause(ctx)) }()
			return s.dispatch(ctx, progress)
		}))
		if err != nil && ctx.Err() == nil {
			s.log.Error("leader failed", "error", err)
		}
		_ = sleep(ctx, 5*time.Second) // so that another candidate wins
	}
}

// sleep waits for d, or returns the reason why ctx was cancelled earlier.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
