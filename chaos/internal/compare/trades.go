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
var trades = []Trade{
	{
		both, `/(hang|dropped)/`, []Figure{Connections}, 4, 0,
		"While logins hang, one probe a second opens a connection. So a lease is renewed within a second of the outage.",
	},
	{
		both, `^(readers|turns|once)/dropped/`, []Figure{Requests, Commands}, 3, 0,
		"Callers that used to fail on dead connections now get through, and wait for each other.",
	},
	{
		both, `/no-wakeups$`, []Figure{Commands}, 1.6, 0,
		"A refusal takes one more command, which shows that the server is a master.",
	},
	{
		both, `/slow/`, []Figure{LongestCall}, 1, 15,
		"In overload the newest attempt goes first, so that most calls are quick. The others wait up to half of their TTL.",
	},
	{
		both, `^rush/bursts/`, []Figure{Successes}, 1.4, 0,
		"Callers share a last attempt. Their own attempts could find the lock free before its notification had come.",
	},

	// f080778 has made these trades, and documents them.
	{
		older, `/(hang|pause|dropped|lagging)/.*/(many-retries|read-timeout)$`, []Figure{Failures, Successes}, 2, 100,
		"The retries of a call on a server that hangs share one ReadTimeout.",
	},
	{
		older, `^(rare|deadlines)/`, []Figure{WrongErrors}, 1, 2,
		"A deadline that ends before the first failure is known does not blame Redis.",
	},
	{
		older, `^(rare|deadlines)/(bursts|slow)/`, []Figure{WrongErrors}, 1, 25,
		"Nor does one that ends while Redis keeps answering.",
	},
	{
		older, `/all/|/one/`, []Figure{Close}, 1, 1,
		"Close repeats a release for up to two seconds if the key would block the lock.",
	},
	{
		older, ``, []Figure{NextRenewal, LossSignal}, 1, 1.2,
		"A server that fails is asked once a second, and not ten times a second for each lease.",
	},
}

var both, older = []string{"8107580", "f080778"}, []string{"8107580"}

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
