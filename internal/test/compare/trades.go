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

	AlsoWithoutTrouble bool // Otherwise it applies only to situations in which a node is in trouble.

	// The figures may grow to Factor times their earlier value, plus Amount.
	Factor, Amount float64

	Reason string
}

// tradesAgainst is the release that the trades refer to. A new release begins without trades.
const tradesAgainst = "54f91633"

// trades has at most ten entries, each with a bound that can fail. One that loses leases or calls also stands in
// "Weak spots" of design/costs.md.
var trades = []Trade{
	{
		Situations: ".", AlsoWithoutTrouble: true, Figures: []Figure{Questions}, Amount: 2.5,
		Reason: "the watch: a Locker with leases asks each server twice a second, and once more for a script that it lacks",
	},
	{
		Situations: restarts, Figures: []Figure{MeanCall, MeanGrant, MeanFailure, LongestCall, TakeOver, NextGrant}, Factor: 2, Amount: 3.5,
		Reason: "the pause: a server that has restarted grants no lock for two seconds, and go-redis may notice it a second late",
	},
	{
		Situations: restarts, Figures: []Figure{Successes, Failures}, Factor: 2, Amount: 200,
		Reason: "the pause: it fails the calls whose deadline is shorter",
	},
	{
		Situations: "/last-restarted/", Figures: []Figure{MeanCall, MeanGrant, MeanFailure, LongestCall, TakeOver, CalmTakeOver, NextGrant},
		Factor: 1, Amount: 33,
		Reason: "the pause on a quorum: for a TTL, a node that has restarted does not make up for one that fails",
	},
	{
		Situations: "/last-restarted/", Figures: []Figure{Successes, Failures}, Factor: 2, Amount: 300,
		Reason: "the pause on a quorum: it fails the calls that do not wait for so long",
	},
}

const restarts = "^[^/]+/(restart|reboot)/"

// TradesFor returns the trades that apply to s in a comparison with the commit.
func TradesFor(commit string, s Situation, hasTrouble bool) []Trade {
	return slices.DeleteFunc(slices.Clone(trades), func(t Trade) bool {
		fits := (hasTrouble || t.AlsoWithoutTrouble) && regexp.MustCompile(t.Situations).MatchString(s.String())
		return !fits || !strings.HasPrefix(commit, tradesAgainst)
	})
}

func (t Trade) allows(f Figure, before, after Figures) bool {
	if f == Successes {
		before, after = after, before
	}
	return slices.Contains(t.Figures, f) && after[f] <= before[f]*t.Factor+t.Amount
}
