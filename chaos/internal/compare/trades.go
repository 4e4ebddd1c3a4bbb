package compare

import (
	"regexp"
	"slices"
	"strings"
)

// A Trade is a figure that is worse than in a release on purpose.
type Trade struct {
	Against    []string // commits
	Situations string   // a regular expression for their names
	Figures    []Figure

	// The figures may grow to Factor times their earlier value, plus Amount.
	Factor, Amount float64

	Reason string
}

// trades is emptied at a release.
var trades = []Trade{}

// TradesFor returns the trades that apply to s in a comparison with the commit.
func TradesFor(commit string, s Situation) []Trade {
	return slices.DeleteFunc(slices.Clone(trades), func(t Trade) bool {
		isAgainst := slices.ContainsFunc(t.Against, func(short string) bool { return strings.HasPrefix(commit, short) })
		return !isAgainst || !regexp.MustCompile(t.Situations).MatchString(s.String())
	})
}

func (t Trade) allows(f Figure, before, after Figures) bool {
	if f == Successes {
		before, after = after, before
	}
	return slices.Contains(t.Figures, f) && after[f] <= before[f]*t.Factor+t.Amount
}
