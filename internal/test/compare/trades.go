package compare

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// A Trade is an accepted regression: a figure that is worse than in a release on purpose. It
// applies to a situation without trouble only if it says so.
type Trade struct {
	Situations string // a regular expression for their names
	Figures    []Figure

	AlsoWithoutTrouble bool // Otherwise it applies only to situations in which a node is in trouble.

	// The figures may grow to Factor times their earlier value, plus Amount.
	Factor, Amount float64

	// Sums replace the limits of sumLimits.
	Sums Figures

	Reason string
}

// tradesAgainst is the release that the trades refer to. A new release begins without trades.
const tradesAgainst = "43241fbc"

// trades has at most eleven entries, each with a bound that can fail. One that loses leases or calls also stands in
// "Weak spots" of design/costs.md.
var trades = Trades{
	{
		Situations: "^(convoy|expiries|releases)/(flush|restart|reboot)/", Figures: []Figure{LongestCall, TakeOver}, Factor: 1, Amount: 31,
		Reason: "after a loss of data, a waiter sits out the lease that it has seen, which is at most a TTL",
	},
	{
		Situations: "^convoy/(restart|reboot)/", Figures: []Figure{Requests}, Factor: 3.5,
		Reason: "the same waiters go on asking during that time",
	},
}

// Trades is a list of what is worse than in one release on purpose.
type Trades []Trade

// TradesAgainst returns the trades for a comparison with the commit. Only the last release has any.
func TradesAgainst(commit string) Trades {
	if !strings.HasPrefix(commit, tradesAgainst) {
		return nil
	}
	return trades
}

// For returns the trades that apply to s.
func (ts Trades) For(s Situation, hasTrouble bool) Trades {
	return slices.DeleteFunc(slices.Clone(ts), func(t Trade) bool {
		mayApply := hasTrouble || t.AlsoWithoutTrouble
		return !mayApply || !regexp.MustCompile(t.Situations).MatchString(s.String())
	})
}

// SumLimits returns the limits that the trades set on sums.
func (ts Trades) SumLimits() Figures {
	limits := make(Figures)
	for _, t := range ts {
		maps.Copy(limits, t.Sums)
	}
	return limits
}

func (t Trade) allows(f Figure, before, after Figures) bool {
	if f == Successes {
		before, after = after, before
	}
	return slices.Contains(t.Figures, f) && after[f] <= before[f]*t.Factor+t.Amount
}
