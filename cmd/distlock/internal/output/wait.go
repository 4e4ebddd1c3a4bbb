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
		hasKey := func(v distlock.Vote) bool { return v.Outcome == distlock.Refused }
		if st.Completed || !st.Locked && !slices.ContainsFunc(st.Votes, hasKey) {
			return // the wait may be over; the next attempt tells
		}
		said = true
		say(fmt.Sprintf("still waiting after %v, which is longer than the period: %s is held %s",
			time.Since(began).Round(time.Second), Quote(e.Key), heldBy(st)))
	}
}

// heldBy completes the sentence "the key is held", with advice.
func heldBy(st distlock.Status) string {
	const advice = "\nif that job hangs, stop it; --timeout TIME limits a job"
	switch {
	case !st.Locked:
		return "on some servers, but no owner has a majority\ndistlock status shows what each server answers"
	case st.Readers > 0:
		return "by " + Count(st.Readers, "reader", "readers")
	case st.Owner != "":
		return "by " + Quote(st.Owner) + advice
	case owner.IsValue(st.Token):
		return "by an owner without a name, with the token " + st.Token + advice
	case st.Remaining == 0:
		return "by another program, and never expires"
	default:
		return "by another program"
	}
}
