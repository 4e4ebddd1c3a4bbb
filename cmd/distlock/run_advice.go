package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/majority"
)

// This file has what a run can add to the library's errors, because it knows its own flags.

// adviceFor returns the lines that follow the error of an acquisition, each after a line end.
func (j *job) adviceFor(err error) (lines string) {
	switch {
	case errors.Is(err, distlock.ErrCompleted): // A wait would only repeat the job.
	case errors.Is(err, health.ErrNeverExpires): // No wait would end, and the votes have the remedy.
	case errors.Is(err, distlock.ErrHeld):
		if j.wait == 0 && j.once == 0 && !j.keep {
			lines += "\nto wait for the lock, use --wait TIME"
		}
		hasName := func(v distlock.Vote) bool { return v.Owner != "" } // Any other key may be a program's data.
		if isClearlyLonger(keptFor(err), j.Config.TTL) && slices.ContainsFunc(votesOf(err), hasName) {
			lines += "\nthat lease is longer than this run's --ttl; if its TTL is a mistake, first stop its holder, " +
				"and then free the key with distlock release and the token that distlock status shows"
		}
	case isInOwnGuard(err):
		switch {
		case j.keep: // Its --wait must be shorter than --ttl, which the guard is not.
			lines += "\nwith --keep, no --wait is long enough to outlast the whole guard: run again when the guard is over"
		case j.wait <= j.Config.FailoverGuard:
			lines += "\nto outlast the guard, give a --wait that is longer than --failover-guard"
		}
		lines += j.sharedGuardNote()
	}
	return lines
}

// glossary returns the words for an error about the settings of this run.
func (j *job) glossary() wording.Glossary {
	g := output.Glossary()
	if j.keep {
		g[wording.RenewInstead] = "but --keep then holds the lock for only that time after the program, " +
			"because nothing renews a kept lock"
	}
	return g
}

// longerTTLNote returns the lines that say what else follows from a longer --ttl, each after a line end.
func (j *job) longerTTLNote() string {
	if j.keep {
		return j.guardLimitNote() + "\nwith --keep, a longer --ttl also keeps the lock for longer after the program"
	}
	return j.guardLimitNote()
}

// guardLimitNote returns a line for each guard of this run, because a --ttl above a guard is refused.
func (j *job) guardLimitNote() (lines string) {
	const limit = "\nfor a --ttl above %v, lengthen %s too"
	if guard := j.Config.RestartGuard; guard > 0 {
		lines += fmt.Sprintf(limit, guard, "--restart-guard")
	}
	if guard := j.Config.FailoverGuard; guard > 0 {
		lines += fmt.Sprintf(limit, guard, "--failover-guard")
	}
	return lines
}

// sharedGuardNote returns a line that says whom a long guard of this run delays, unless the operator has chosen that.
func (j *job) sharedGuardNote() string {
	if j.guardPrefixSet || j.Config.FailoverGuard <= remedy.LongGuard {
		return ""
	}
	others := "all keys without a prefix"
	if j.GuardPrefix != "" {
		others = "the other keys under " + output.QuoteAlways(j.GuardPrefix)
	}
	return "\nthis run shares its guard with " + others + ", which may have to wait as long; " +
		"if this guard is intended, and no process with a shorter one locks this key, give this run a --guard-prefix of its own"
}

// noteLongKey is a hook for Trace.Vote. It spares an ordinary skipped run the request of warnOfLongPeriod.
func (j *job) noteLongKey(e distlock.Event) {
	if e.Vote.Outcome == distlock.Refused && isClearlyLonger(e.Vote.Remaining, j.once) {
		j.sawLongKey.Store(true)
	}
}

// warnOfLongPeriod is called after a run was skipped. Such a run writes nothing under cron, so one wrong
// --once would otherwise stop the job on all machines unnoticed.
func (j *job) warnOfLongPeriod(ctx context.Context) {
	if !j.sawLongKey.Load() {
		return
	}
	if st, _ := j.conn.Inspect(ctx, j.Key); st.Completed && isClearlyLonger(st.Remaining, j.once) {
		j.say(fmt.Sprintf("warning: %s is skipped for another %v, although --once is %v: its last run had a longer period\n%s",
			output.Quote(j.Key), st.Remaining.Round(time.Second), j.once, wording.EndThePeriod))
	}
}

// isClearlyLonger allows for times that each run computes, such as the rest of the day.
func isClearlyLonger(stored, own time.Duration) bool { return stored-own > max(own/10, time.Second) }

// keptFor returns for how long the servers that have refused an acquisition will prevent a majority, or 0.
func keptFor(err error) time.Duration {
	var times []time.Duration
	for _, v := range votesOf(err) {
		times = append(times, v.Remaining)
	}
	if len(times) == 0 {
		return 0
	}
	slices.Sort(times)
	return times[majority.Of(len(times))-1]
}

// isInOwnGuard reports whether a server has refused an acquisition because of a failover guard that will last no longer
// than that of this run. The error of a longer one has a remedy of its own.
func isInOwnGuard(err error) bool {
	return slices.ContainsFunc(votesOf(err), func(v distlock.Vote) bool {
		wayOut, _ := remedy.Split(v.Err)
		return errors.Is(v.Err, health.ErrFailoverGuard) && wayOut.IsZero()
	})
}

func votesOf(err error) []distlock.Vote {
	if failed, ok := errors.AsType[*distlock.AcquisitionError](err); ok {
		return failed.Votes
	}
	return nil
}
