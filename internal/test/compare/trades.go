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
const tradesAgainst = "20d5a66"

// trades has at most ten entries, each with a bound that can fail. One that loses leases or calls also stands in
// docs/upgrading.md.
var trades = []Trade{
	{
		`^exits/pause/`,
		[]Figure{Orphans},
		1, 100,
		"The queue waits while an answer is overdue, so a process that exits in a pause of writes may not send its releases.",
	},
	{
		`^convoy/(hang|pause)/`,
		[]Figure{Orphans, TakeOver},
		2.5, 0,
		"For the same reason, the release of a resumed lease may fail unsent. Only its caller repeats it.",
	},
	{
		`^convoy/.*/last-hung/`,
		[]Figure{Orphans, TakeOver, LongestCall, MeanGrant},
		1, 35,
		"The same on a quorum whose other nodes fail meanwhile. The bound is one lease.",
	},
	{
		`^flood/slow/`,
		[]Figure{MeanCall, MeanFailure},
		1, 1.5,
		"No call is refused on a prediction, so one that cannot be served waits for its deadline.",
	},
	{
		`^flood/bursts/`,
		[]Figure{Failures, Successes},
		1, 110,
		"Replies that suddenly take longer look like a backlog, and the window needs some round trips to tell.",
	},
	{
		`^flood/bursts/`,
		[]Figure{MeanCall, MeanFailure, LongestCall, AfterWork},
		1, 2,
		"The same.",
	},
	{
		`^ttls/refused/(33s|recurring)/`,
		[]Figure{LostLeases},
		1, 5,
		"After as many refused dials as its pool has places, go-redis dials only once a second.",
	},
	{
		`^ttls/dropped/`,
		[]Figure{LostLeases},
		1, 4,
		"Only a probe finds out that the network is back, and probes are half a second apart or more.",
	},
	{
		`^(leader|permits)/failover/.*/slow-retries$`,
		[]Figure{CalmTakeOver},
		1, 2.5,
		"A waiter that sleeps through a failover sees no error, so its subscription stays with the former master.",
	},
	{
		`^ttls/pause/`,
		[]Figure{Requests},
		4, 0,
		"Probes go on once a second although logins work, because the network may fail after them.",
	},
}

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
