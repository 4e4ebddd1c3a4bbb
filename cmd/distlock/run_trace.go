package main

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/majority"
)

// trace returns the hooks that observe the wait for the lock, and its release. They run after j.conn is set, and
// except for Vote and Warning on the goroutine that waits.
func (j *job) trace() *distlock.Trace {
	var latest error // of the attempts
	trace := output.ReportOutage(func(text string) {
		if isInOwnGuard(latest) {
			text += j.sharedGuardNote()
		}
		if limit := j.outageLimit(); limit > 0 {
			text += fmt.Sprintf("\nthis run gives up if an outage lasts for %v; --wait TIME sets another limit", limit)
		}
		j.say(text)
	})
	hooks := []func(distlock.Event){trace.Attempt, j.refuseNested, j.probes.NoteAttempt}
	voteHooks := []func(distlock.Event){trace.Vote}
	inspect := func(ctx context.Context, key string) (distlock.Status, error) { return j.conn.Inspect(ctx, key) }
	if (j.wait > 0 || j.once > 0) && j.explains() {
		trace.Waiting = output.ReportWait(j.permits, inspect, j.say)
	}
	if j.explains() {
		voteHooks = append(voteHooks, j.reportPause())
	}
	if j.verbose {
		hooks = append(hooks, output.ReportEachMinute(j.say))
	}
	if limit := j.outageLimit(); limit > 0 {
		hooks = append(hooks, j.limitOutage(limit))
	}
	if j.once > 0 && !j.quiet {
		hooks = append(hooks, output.ReportLongWait(j.once, inspect, j.say))
		voteHooks = append(voteHooks, j.noteLongKey)
	}
	trace.Vote = func(e distlock.Event) {
		for _, hook := range voteHooks {
			hook(e)
		}
	}
	trace.Attempt = func(e distlock.Event) {
		latest = e.Err
		for _, hook := range hooks {
			hook(e)
		}
	}
	trace.Warning = j.warn
	trace.Released = func(e distlock.Event) { j.releaseErr = e.Err }
	return trace
}

// reportPause returns a hook for Trace.Vote that says once that the run waits out the pause of the recovery or of a guard.
// An attempt lasts until the recovery's pause is over, so only the votes tell in time.
func (j *job) reportPause() func(distlock.Event) {
	var mu sync.Mutex
	cannotGrant, said := make(map[string]bool), false // by the latest vote of each node
	return func(e distlock.Event) {
		mu.Lock()
		defer mu.Unlock()
		if said || e.Op != "acquire" || errors.Is(e.Vote.Err, health.ErrNotAwaited) {
			return
		}
		delete(cannotGrant, e.Vote.Node)
		if e.Vote.Outcome == distlock.Abstained || e.Vote.Outcome == distlock.Unreachable {
			cannotGrant[e.Vote.Node] = true
		}
		nodes := len(j.conn.Clients)
		if e.Vote.Outcome == distlock.Abstained && nodes-len(cannotGrant) < majority.Of(nodes) {
			said = true
			j.say(fmt.Sprintf("waiting for %s, because new locks are delayed: %s: %s",
				output.Quote(j.Key), e.Vote.Server, output.Error(e.Vote.Err)))
		}
	}
}

// warn is the hook for Trace.Warning. A server that cannot support the recovery is no news, and each run is a new process
// that finds it again. Under cron, that warning would be a mail for each run. So would that about evictions, which
// is worth it unless the operator has accepted that risk with --quiet.
func (j *job) warn(e distlock.Event) {
	isNoNews := errors.Is(e.Err, errors.ErrUnsupported) || j.quiet && errors.Is(e.Err, health.ErrEvicts)
	if j.explains() || !isNoNews {
		j.say("warning: " + e.Vote.Server + ": " + output.Error(e.Err))
	}
}

// explains reports whether the run says why it waits or is skipped, and not only why it fails.
func (j *job) explains() bool { return j.verbose || !j.quiet && output.IsTerminal(j.stderr) }
