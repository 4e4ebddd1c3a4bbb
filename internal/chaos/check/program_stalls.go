package check

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/lilith/distlock/internal/chaos/phrase"
	"github.com/lilith/distlock/internal/chaos/stall"
)

// stalls are the times in which the process of a test did not run. They are in order, and do not overlap.
type stalls []stall.Stall

// since returns the stalls that had not ended at the given time.
func (all stalls) since(at time.Duration) stalls {
	return all[sort.Search(len(all), func(i int) bool { return all[i].End > at }):]
}

// during reports whether the process has stalled at any time in [from, to].
func (all stalls) during(from, to time.Duration) bool {
	later := all.since(from)
	return len(later) > 0 && later[0].Start <= to
}

// afterRunning returns the time at which the process had run for d since from.
func (all stalls) afterRunning(from, d time.Duration) time.Duration {
	end := from + d
	for _, s := range all.since(from) {
		if s.Start > end {
			break
		}
		end += s.End - max(s.Start, from)
	}
	return end
}

// worst returns the longest stall, or an empty one.
func (all stalls) worst() stall.Stall {
	if len(all) == 0 {
		return stall.Stall{}
	}
	return slices.MaxFunc(all, func(a, b stall.Stall) int { return cmp.Compare(a.End-a.Start, b.End-b.Start) })
}

// longest returns the length of the longest stall.
func (all stalls) longest() time.Duration {
	worst := all.worst()
	return worst.End - worst.Start
}

// describe returns a line for the message of a failed test, or none if the process has not stalled.
func (all stalls) describe() []string {
	if len(all) == 0 {
		return nil
	}
	worst := all.worst()
	return []string{fmt.Sprintf("the test's process stalled %s, the longest from %v to %v: "+
		"if a failure follows a stall, repeat the test on an idle machine",
		phrase.Plural(len(all), "time"), phrase.Time(worst.Start), phrase.Time(worst.End))}
}
