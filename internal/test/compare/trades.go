package compare

import (
	"regexp"
	"slices"
	"strings"
)

// A Trade is a figure that is worse than in a release on purpose.
type Trade struct {
	Situations string // a regular expression for their names
	Figures    []Figure

	// The figures may grow to Factor times their earlier value, plus Amount.
	Factor, Amount float64

	Reason string
}

// tradesAgainst is the release that the trades refer to. A new release begins without trades.
const tradesAgainst = "54f91633"

// trades has at most ten entries, each with a bound that can fail. One that loses leases or calls also stands in
// "Weak spots" of design/costs.md.
var trades []Trade

// TradesFor returns the trades that apply to s in a comparison with the commit. s must have trouble.
func TradesFor(commit string, s Situation) []Trade {
	return slices.DeleteFunc(slices.Clone(trades), func(t Trade) bool {
		return !strings.HasPrefix(commit, tradesAgainst) || !regexp.MustCompile(t.Situations).MatchString(s.String())
	})
}

func (t Trade) allows(f Figure, before, after Figures) bool {
	if f == Successes {
		before, after = after, before
	}
	return slices.Contains(t.Figures, f) && after[f] <= before[f]*t.Factor+t.Amount
}
