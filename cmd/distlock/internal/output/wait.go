package output

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/owner"
)

// minLongWait is the shortest wait that is reported, however short the period is.
const minLongWait = 10 * time.Second

// inspectTimeout limits an inspection that only serves a message. An inspection waits for every server,
// and one that hangs must not hold up the run.
const inspectTimeout = 500 * time.Millisecond

// ReportLongWait returns a hook for Trace.Attempt that says once who holds the key, when a run has
// waited for longer than its period. Otherwise a job that hangs would stop all later runs in silence.
func ReportLongWait(
	period time.Duration, inspect func(context.Context, string) (distlock.Status, error), say func(text string),
) func(distlock.Event) {
	began, said := time.Now(), false
	return func(e distlock.Event) {
		if said || !errors.Is(e.Err, distlock.ErrHeld) || time.Since(began) <= max(period, minLongWait) {
			return
		}
		st, _ := inspect(e.Context, e.Key) // st has the votes even if too few servers answer
		if st.Completed || looksFree(st) {
			return // the wait may be over; the next attempt tells
		}
		said = true
		advice := ""
		if st.Owner != "" || owner.IsValue(st.Token) {
			advice = "\nif that job hangs, stop it; --timeout TIME limits a job"
		}
		say(fmt.Sprintf("still waiting after %v, which is longer than the period: %s is held %s%s",
			time.Since(began).Round(time.Second), Quote(e.Key), heldBy(st), advice))
	}
}

// ReportWait returns a hook for Trace.Waiting that says once, at the start of a wait, who holds the
// key. It is for a terminal, where a silent wait looks like a program that hangs.
func ReportWait(
	permits int, inspect func(context.Context, string) (distlock.Status, error), say func(text string),
) func(distlock.Event) {
	said := false
	return func(e distlock.Event) {
		if said || !errors.Is(e.Err, distlock.ErrHeld) {
			return
		}
		ctx, cancel := context.WithTimeout(e.Context, inspectTimeout)
		defer cancel()
		st, err := inspect(ctx, e.Key)
		holder := heldBy(st)
		switch {
		case err != nil:
			holder = "by someone else"
		case looksFree(st):
			return // the wait may be over; the next attempt tells
		case st.Completed:
			said = true
			say(fmt.Sprintf("waiting for %s, which was done %s; its period ends in %v",
				Quote(e.Key), holder, st.Remaining.Round(time.Second)))
			return
		}
		said = true
		if permits > 1 {
			say(fmt.Sprintf("waiting for one of the %d permits of %s: permit 0 is held %s", permits, Quote(e.Key), holder))
		} else {
			say(fmt.Sprintf("waiting for %s, which is held %s", Quote(e.Key), holder))
		}
	}
}

// ReportEachMinute returns a hook for Trace.Attempt that says once a minute that the run still waits. In a log, a long
// silence looks like a run that hangs.
func ReportEachMinute(say func(text string)) func(distlock.Event) {
	began, minutes := time.Now(), time.Duration(0)
	return func(e distlock.Event) {
		waited := time.Since(began).Truncate(time.Minute)
		if e.Err == nil || waited == minutes {
			return
		}
		minutes = waited
		why := "it is held"
		if !errors.Is(e.Err, distlock.ErrHeld) {
			why = "too few servers can grant it"
		}
		say(fmt.Sprintf("still waiting for %s after %v, because %s", Quote(e.Key), waited, why))
	}
}

// Skipped returns the message for a run whose job has already succeeded. It is for a terminal, where
// silence and exit code 0 look as if the job had run.
func Skipped(ctx context.Context, key string, inspect func(context.Context, string) (distlock.Status, error)) string {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	st, _ := inspect(ctx, key) // without an answer, st is not Completed
	if !st.Completed {         // also if the job has outlasted its period
		return fmt.Sprintf("skipped: another run of %s has succeeded", Quote(key))
	}
	return fmt.Sprintf("skipped: %s was done %s; its period ends in %v", Quote(key), heldBy(st), st.Remaining.Round(time.Second))
}

// looksFree reports whether no server that has answered has the key.
func looksFree(st distlock.Status) bool {
	return !st.Locked && !slices.ContainsFunc(st.Votes, func(v distlock.Vote) bool { return v.Outcome == distlock.Refused })
}

// heldBy completes the sentence "the key is held".
func heldBy(st distlock.Status) string {
	switch {
	case !st.Locked:
		return "on some servers, but no holder has a majority\ndistlock status shows what each server answers"
	case st.Readers > 0:
		return "by " + Count(st.Readers, "reader", "readers")
	case st.Owner != "":
		return "by " + Quote(st.Owner)
	case owner.IsValue(st.Token):
		return "by a holder without a name, with the token " + st.Token
	case st.Remaining == 0:
		return "by another program, and never expires"
	default:
		return "by another program"
	}
}
