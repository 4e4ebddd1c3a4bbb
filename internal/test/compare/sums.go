package compare

import (
	"cmp"
	"fmt"
	"strings"
)

// sumLimits are the factors by which the sums over all situations may differ from those of the release. They
// catch many small losses, none of which is reported alone. Two runs of one build differ by about 1 %.
var sumLimits = []struct {
	figure Figure
	factor float64
}{
	{Successes, 0.98},
	{LostLeases, 1.05},
	{Requests, 1.15},
	{Commands, 1.15},
	{ErrorReplies, 1.15},
	{Connections, 1.15},
	{ClientFailures, 1.15},
}

// Sums add up one round of each situation, for both builds.
type Sums struct{ before, after Figures }

// NewSums returns the sums of no situation.
func NewSums() Sums { return Sums{make(Figures), make(Figures)} }

// Add adds the figures of one round.
func (s Sums) Add(before, after Figures) {
	for _, limit := range sumLimits {
		s.before[limit.figure] += before[limit.figure]
		s.after[limit.figure] += after[limit.figure]
	}
}

// Report returns a line for each sum, and whether all are within their limits. Those in traded replace the usual ones.
func (s Sums) Report(traded Figures) (text string, hold bool) {
	var b strings.Builder
	hold = true
	for _, limit := range sumLimits {
		limit.factor = cmp.Or(traded[limit.figure], limit.factor)
		was, is := s.before[limit.figure], s.after[limit.figure]
		isWorse, verdict := is > was*limit.factor, "sum"
		if limit.figure == Successes {
			isWorse = is < was*limit.factor
		}
		if isWorse {
			hold, verdict = false, "worse: sum"
		}
		fmt.Fprintf(&b, "%s of %s: %.0f, was %.0f: %.3f (limit %g)\n", verdict, limit.figure, is, was, is/max(was, 1), limit.factor)
	}
	return b.String(), hold
}
