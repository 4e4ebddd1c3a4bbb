package main

import (
	"errors"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/majority"
)

// A run with --once and without --wait waits for an owner without a limit, but not for a Redis that grants no locks.
// Such runs would pile up, and cron reports nothing until a run has ended.

// minOutageLimit lets a job with a short period outlast an ordinary failover.
const minOutageLimit = 30 * time.Second

// outageLimit returns after how long an outage the run gives up, or 0 for never. The period is usually the time between
// two runs or half of it. So after two periods, a later run has started and waits in the place of this one.
func (j *job) outageLimit() time.Duration {
	if j.once == 0 || j.waitSet {
		return 0
	}
	return max(2*j.once, minOutageLimit)
}

// limitOutage returns a hook for Trace.Attempt that ends the wait once an outage has lasted for limit. A pause does not
// count, but it does not end the outage either: a server that keeps crashing pauses after each start.
func (j *job) limitOutage(limit time.Duration) func(distlock.Event) {
	var lasted time.Duration
	var failedAt time.Time // end of the previous attempt, if that was a part of the outage
	return func(e distlock.Event) {
		switch {
		case e.Err == nil || errors.Is(e.Err, distlock.ErrHeld):
			lasted, failedAt = 0, time.Time{}
			return
		case isPause(votesOf(e.Err)):
			failedAt = time.Time{}
			return
		case failedAt.IsZero():
			lasted += e.Elapsed
		default:
			lasted += time.Since(failedAt)
		}
		failedAt = time.Now()
		if lasted >= limit {
			j.giveUp(exit.Errorf(exit.Unavailable, "the program was not run: giving up after an outage of %v; "+
				"to wait for longer, give --wait TIME\n%s", limit, output.Error(e.Err)))
		}
	}
}

// isPause reports whether the votes of a failed attempt show that a majority can grant the lock once a guard or the
// recovery's pause is over.
func isPause(votes []distlock.Vote) bool {
	pausing, working := 0, 0
	for _, v := range votes {
		hasNoEnd := errors.Is(v.Err, health.ErrGuardLacksReplicas) || errors.Is(v.Err, health.ErrGuardedSlotMoves) ||
			errors.Is(v.Err, health.ErrMayBeReplaced)
		switch {
		case hasNoEnd:
		case v.Outcome == distlock.Abstained:
			pausing++
		case v.Outcome != distlock.Unreachable || errors.Is(v.Err, health.ErrNotAwaited):
			working++
		}
	}
	return pausing > 0 && pausing+working >= majority.Of(len(votes))
}
