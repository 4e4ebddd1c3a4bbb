package compare

import (
	"maps"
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

	// Sums replace the limits of sumLimits.
	Sums Figures

	Reason string
}

// tradesAgainst is the release that the trades refer to. A new release begins without trades.
const tradesAgainst = "54f91633"

// trades has at most eleven entries, each with a bound that can fail. One that loses leases or calls also stands in
// "Weak spots" of design/costs.md.
var trades = []Trade{
	{
		Situations: ".", AlsoWithoutTrouble: true, Figures: []Figure{Questions}, Amount: 4.2,
		Reason: "the watch: a Locker with leases asks each server twice a second, and once more if that breaks the connection",
	},
	{
		Situations: ".", AlsoWithoutTrouble: true, Figures: []Figure{Connections}, Factor: 2.2,
		Sums:   Figures{Connections: 1.55, ErrorReplies: 1.3},
		Reason: "the watch: it has a connection of its own, opens new ones in an outage, and gets errors from a failing server",
	},
	{
		Situations: nearOverload, Figures: times, Factor: 1, Amount: 25,
		Reason: "the watch: its questions take two fifths of what these slow servers can do, and any such load slows the calls as much",
	},
	{
		Situations: nearOverload, Figures: []Figure{ClientFailures}, Factor: 1, Amount: 1500,
		Reason: "the watch: under that load, requests run into the client's ReadTimeout",
	},
	{
		Situations: restarts, Figures: times, Factor: 2, Amount: 12,
		Sums:   Figures{Commands: 1.2},
		Reason: "the pause: a server that has restarted grants nothing for two seconds, and then a waiter waits for the restored lease",
	},
	{
		Situations: restarts, Figures: []Figure{Successes, Failures, Requests}, Factor: 2.5, Amount: 350,
		Sums:   Figures{Successes: 0.96},
		Reason: "the pause: it fails the calls whose deadline is shorter, and holders restore their keys in it",
	},
	{
		Situations: "^exits/(restart|reboot)/|/restart/recurring/|" + restartsInAQuorum,
		Figures:    []Figure{ClientFailures}, Factor: 5, Amount: 60,
		Reason: "the pause: a call that waits or retries for it sends more requests to a node that is down, or meets the next outage",
	},
	{
		Situations: "^permits/(restart|reboot)/", Figures: []Figure{CalmTakeOver}, Factor: 1, Amount: 2.5,
		Reason: "the pause: it counts from the first attempt on the new server, which a waiter makes only once a permit is free",
	},
	{
		Situations: restartsInAQuorum, Figures: append([]Figure{CalmTakeOver}, times...), Factor: 1, Amount: 33,
		Reason: "the pause on a quorum: for a TTL, a node that has restarted does not make up for one that fails",
	},
	{
		Situations: restartsInAQuorum, Figures: []Figure{Successes, Failures, Requests}, Factor: 7, Amount: 300,
		Reason: "the pause on a quorum: calls use their retries and fail, and each attempt is rolled back",
	},
	{
		Situations: "/18s/.*/default-grace$", Figures: []Figure{LostLeases}, Factor: 1, Amount: 20,
		Reason: "the grace: a renewed lease ends 5 s earlier, so it outlasts an outage of 16 s instead of 19 s",
	},
}

var times = []Figure{MeanCall, MeanGrant, MeanFailure, LongestCall, TakeOver, NextGrant}

const (
	nearOverload      = "^once/slow/recurring/majority/"
	restarts          = "^[^/]+/(restart|reboot)/"
	restartsInAQuorum = "/last-restarted/|/restart/[^/]+/last-empty/" // while another node fails, or has lost its keys too
)

// TradesFor returns the trades that apply to s in a comparison with the commit.
func TradesFor(commit string, s Situation, hasTrouble bool) []Trade {
	return slices.DeleteFunc(slices.Clone(trades), func(t Trade) bool {
		fits := (hasTrouble || t.AlsoWithoutTrouble) && regexp.MustCompile(t.Situations).MatchString(s.String())
		return !fits || !strings.HasPrefix(commit, tradesAgainst)
	})
}

// SumLimitsFor returns the limits that the trades set on sums, in a comparison with the commit.
func SumLimitsFor(commit string) Figures {
	limits := make(Figures)
	for _, t := range trades {
		if strings.HasPrefix(commit, tradesAgainst) {
			maps.Copy(limits, t.Sums)
		}
	}
	return limits
}

func (t Trade) allows(f Figure, before, after Figures) bool {
	if f == Successes {
		before, after = after, before
	}
	return slices.Contains(t.Figures, f) && after[f] <= before[f]*t.Factor+t.Amount
}
