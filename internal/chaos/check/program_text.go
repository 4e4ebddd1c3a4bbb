package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/phrase"
)

// Limits of the message of Verify.
const (
	describedFailures = 2   // of each kind
	describedFaults   = 5   // for each failure
	textWidth         = 160 // runes of an error
)

// message returns the text with which a test fails.
func (v *verifier) message(failures []string) string {
	text := "chaos: " + strings.Join(failures, "\n") + "\nrecorded " + v.size(Counts(v.h)["faults"]) + v.warnOfSections()
	if v.seed != "" {
		text += "\n" + v.seed
	}
	return text
}

// size says how much was recorded.
func (v *verifier) size(faults int) string {
	leases := phrase.Plural(len(v.leases), "lease")
	if n := len(v.unreleased()); n > 0 {
		leases += fmt.Sprintf(" (%d not released)", n)
	}
	return fmt.Sprintf("%s, %s and %s in %v",
		leases, phrase.Plural(len(v.sections), "section"), phrase.Plural(faults, "fault"), phrase.Duration(v.h.Elapsed))
}

// warnOfSections returns a warning if the sections show little, or "".
func (v *verifier) warnOfSections() (text string) {
	switch {
	case len(v.sections) == 0:
		text = "; without Recorder.Section, the program's own work is not checked"
	case len(v.leases) > 0 && !slices.ContainsFunc(v.sections, v.hasLeases):
		text = "; no section has the client and the key of a lease, so only overlaps were checked"
	}
	return text
}

// warnOfShortWork returns a line for the start of the log if the test would have passed work that ignores the end
// of its lease, and otherwise "". Short work is over before its lease can end, whatever its context. The only
// evidence is a section that has met the loss of its lease, and has stopped early.
func (v *verifier) warnOfShortWork() string {
	if v.seed == "" || !slices.ContainsFunc(v.sections, v.hasLeases) {
		return ""
	}
	var longest time.Duration
	for _, s := range v.sections {
		longest = max(longest, min(s.End, v.h.Elapsed)-s.Start)
	}
	hasStopped := func(s section) bool {
		l := v.lastLease(s, s.Start)
		wasLost := l != nil && s.Start < l.end() && l.end() <= s.End && !l.endedByRelease() && !l.detached()
		wasCutShort := s.End-s.Start < longest-v.firstTTL/2 // Otherwise the work may simply have been done.
		return wasLost && wasCutShort && s.End <= v.stalls.afterRunning(l.end(), l.graceEnd()-l.end()+stopSlack)
	}
	if slices.ContainsFunc(v.sections, hasStopped) {
		return ""
	}
	return fmt.Sprintf("chaos: this run could not test whether the work stops when its lease is lost, so it would pass work "+
		"that ignores the cancellation of its context, or passes on the outer one. "+
		"To test that, let the work last two TTLs (%v)\n", 2*v.firstTTL)
}

// stopSlack is how long the goroutine of a lease without a grace may need to notice that its context has ended.
const stopSlack = 20 * time.Millisecond

// describeFirst describes the first few failures, and counts the rest.
func describeFirst[T any](failures []T, describe func(T) string) []string {
	var texts []string
	for _, f := range firstN(failures, describedFailures) {
		texts = append(texts, describe(f))
	}
	if more := len(failures) - len(texts); more > 0 {
		texts = append(texts, fmt.Sprintf("and %d more of this kind", more))
	}
	return texts
}

// describeSection returns a line about a section and its lease. overlapAt is when it began to overlap another, or Forever.
func (v *verifier) describeSection(s section, overlapAt time.Duration) string {
	text := fmt.Sprintf("\n  %q worked from %v to %v", s.Client, phrase.Time(s.Start), phrase.Time(s.End))
	if s.End == Forever {
		text = fmt.Sprintf("\n  %q has been working since %v (the function that Section returned was not called)",
			s.Client, phrase.Time(s.Start))
	}
	l, failed := v.lastLease(s, s.Start), v.failedAttempt(s)
	switch {
	case l != nil && l.end() >= min(s.End, v.h.Elapsed):
		return text + ", under " + describeLeases(s.leases)
	case failed != nil && (l == nil || l.end() <= s.Start):
		return fmt.Sprintf("%s, although its attempt had failed at %v: %s",
			text, phrase.Time(failed.End), phrase.Truncate(phrase.Printable(failed.Err), textWidth))
	case l == nil:
		return text + " without taking the lock: no lease is recorded for this client and key at the start"
	case l.releasedBefore(s.Start):
		return fmt.Sprintf("%s without taking the lock: it had released its lease at %v, so put this work into Do too",
			text, phrase.Time(l.releases[0].Start))
	case l.endedByRelease():
		return fmt.Sprintf("%s, but released its lease at %v", text, phrase.Time(l.end()))
	case l.detached():
		return fmt.Sprintf("%s, but detached its lease at %v", text, phrase.Time(l.end()))
	case v.hasStoppedInTime(s, l, overlapAt):
		return fmt.Sprintf("%s, and stopped in time when its lease ended at %v", text, phrase.Time(l.end()))
	case v.stalls.during(l.end(), l.graceEnd()) && min(s.End, v.h.Elapsed) <= v.mustStopBy(l):
		return fmt.Sprintf("%s, but its lease ended at %v, and a stall took its time to stop", text, phrase.Time(l.end()))
	case len(l.extensions) == 0 && l.end() >= l.until(Forever)-UsualSlack: // Its timer may end it a little early.
		return fmt.Sprintf("%s, but its lease expired at %v: use Do, which extends it, and pass on its context", text, phrase.Time(l.end()))
	default:
		return fmt.Sprintf("%s, but lost its lease at %v: stop when the context ends", text, phrase.Time(l.end()))
	}
}

// describeLeases names the kinds of the leases that a section may have run under.
func describeLeases(leases []*lease) string {
	var kinds []string
	for _, l := range leases {
		kind := "a lease"
		if l.acquire.Shared {
			kind = "a shared lease"
		} else if l.acquire.Permit > 0 {
			kind = fmt.Sprintf("permit %d", l.acquire.Permit)
		}
		if !slices.Contains(kinds, kind) {
			kinds = append(kinds, kind)
		}
	}
	return phrase.Truncate(cmp.Or(strings.Join(kinds, " or "), "a lease"), textWidth/2)
}

// lastConfirmed returns the time from which on a fault may have cost a section its lock.
func (v *verifier) lastConfirmed(s section) time.Duration {
	if l := v.lastLease(s, s.Start); l != nil && l.end() > s.Start {
		return l.confirmed(l.end())
	}
	return s.Start - v.longest
}

// describeFaults returns a line for each fault that was in effect in [from, to], or for the last one
// before. Of many, it prefers those that break an assumption, and then the long ones.
func (v *verifier) describeFaults(from, to time.Duration) string {
	faults := slices.DeleteFunc(slices.Clone(v.h.Injections), func(in history.Injection) bool { return in.Err != "" || in.Start > to })
	if len(faults) == 0 {
		return "\n  no fault had been injected"
	}
	last := slices.MaxFunc(faults, func(a, b history.Injection) int { return cmp.Compare(a.End, b.End) })
	faults = slices.DeleteFunc(faults, func(in history.Injection) bool { return in.End < min(from, last.End) })
	slices.SortStableFunc(faults, func(a, b history.Injection) int {
		return cmp.Or(cmp.Compare(b.Breaks, a.Breaks), cmp.Compare(b.End-b.Start, a.End-a.Start))
	})
	shown := firstN(faults, describedFaults)
	slices.SortStableFunc(shown, func(a, b history.Injection) int { return cmp.Compare(a.Start, b.Start) })
	var b strings.Builder
	for _, in := range shown {
		fmt.Fprintf(&b, "\n  fault from %v to %v: %s", phrase.Time(in.Start), phrase.Time(in.End), phrase.Printable(in.Fault))
		if in.Breaks != "" {
			fmt.Fprintf(&b, ", which breaks an assumption of the lock (%s)", phrase.Cause(in.Breaks))
		}
	}
	if more := len(faults) - len(shown); more > 0 {
		fmt.Fprintf(&b, "\n  and %s", phrase.Plural(more, "more fault"))
	}
	return b.String()
}

func firstN[T any](list []T, n int) []T { return list[:min(n, len(list))] }
