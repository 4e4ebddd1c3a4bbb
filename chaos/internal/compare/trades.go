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
		both, `/(hang|dropped|last-hung)/`,
		[]Figure{Connections},
		4, 0,
		"While logins hang, one probe a second opens a connection. So a lease is renewed within a second of the outage.",
	},
	{
		both, `^(readers|turns|once|races|quiet|expiries|crashes)/dropped/|^(once|quiet)/hang/`,
		[]Figure{Requests, Commands},
		3, 0,
		"Probes are requests, and the callers that they get through then wait for each other.",
	},
	{
		both, `/no-wakeups$|^(races|timeouts)/(refused|restart|failover|pause)/`,
		[]Figure{Commands},
		1.8, 0,
		"A refusal takes one more command, which shows that the server is a master.",
	},
	{
		both, `/failover/.*/no-wakeups$`,
		[]Figure{ErrorReplies, Connections},
		3, 0,
		"That command fails on a replica, and go-redis then opens a new connection.",
	},
	{
		both, `/slow/`,
		[]Figure{LongestCall},
		1, 6,
		"In overload the newest attempt goes first, so that it is served in time. Older ones wait longer.",
	},
	{
		both, `^rush/bursts/`,
		[]Figure{Successes},
		1.4, 0,
		"Callers share a last attempt. Their own attempts could find the lock free before its notification had come.",
	},
	{
		both, `^exits/(lagging|failover)/`,
		[]Figure{Failures},
		1, 3,
		"A call is through its MaxRetries sooner, because it makes no futile repeats and is not woken by its own clean-up.",
	},
	{
		both, `^deadlines/slow/3s/|^stream/slow/.*/(read-timeout|many-retries)$`,
		[]Figure{Failures},
		1, 20,
		"Some attempts that are held back would have been served, because the server happens to recover.",
	},
	{
		both, `/lagging/`,
		[]Figure{MeanCall, MeanGrant, LongestCall, TakeOver},
		1.5, 1,
		"After replicas were missing, an attempt first waits for them without the key, so that it does not look like an owner.",
	},
	{
		both, `^exits/.*/(majority|all|last-hung|one)/`,
		[]Figure{Close},
		1, 0.6,
		"Close also waits for the release after a probe, and until a healthy majority is clean.",
	},
	{
		both, `^ttls/|^leases/.*/last-empty/`,
		[]Figure{Requests, Commands, ErrorReplies, Connections},
		5, 0,
		"A renewal that is overdue is tried once or twice a second, so that it succeeds within a second of the outage.",
	},
	{
		both, `^(hot|flood)/.*/one-distant/`,
		[]Figure{Requests, Commands},
		2.2, 0,
		"A distant node runs the acquisition of a short lease, instead of getting a request that fails.",
	},
	{
		both, `/(failover|loading)/`,
		[]Figure{TakeOver, MeanGrant, MeanCall},
		1, 0.6,
		"A waiter does not subscribe while its attempts get errors, and a former master's refusal is now an error.",
	},
	{
		both, `/(refused|restart|loading|failover)/.*/(many|slow)-retries$|^workers/refused/`,
		[]Figure{MeanCall, MeanFailure, LongestCall, Connections},
		2, 0,
		"A call whose attempts fail fast uses all its retries.",
	},
	{
		both, `^(timeouts|once|stream)/lagging/`,
		[]Figure{WrongErrors, Requests, Commands, Connections},
		1.7, 4,
		"The wait for replicas without the key is two more requests, and a short deadline can end before the first answer.",
	},
	{
		both, `^(expiries|crashes)/(pause|hang)/`,
		[]Figure{TakeOver},
		1, 0.2,
		"Only one overdue request is copied, so a waiter may be a moment later after a pause.",
	},

	// f080778 had made these trades already.
	{
		older, `/(hang|pause|dropped|lagging)/.*/(many-retries|slow-retries|read-timeout)$`,
		[]Figure{Failures, Successes},
		2, 100,
		"The retries of a call on a server that hangs share one ReadTimeout.",
	},
	{
		older, `^(rare|deadlines|timeouts)/`,
		[]Figure{WrongErrors},
		1, 2,
		"A deadline that ends before the first failure is known does not blame Redis.",
	},
	{
		older, `^(rare|deadlines|timeouts)/(bursts|slow|detour)/`,
		[]Figure{WrongErrors},
		1, 25,
		"Nor does one that ends while Redis keeps answering.",
	},
	{
		older, `/(majority|all|last-hung|one)/`,
		[]Figure{Close},
		1, 1,
		"Close repeats a release for up to two seconds if the key would block the lock.",
	},
	{
		older, `^exits/(loading|failover)/.*/(majority|all|one)/`,
		[]Figure{ErrorReplies},
		2, 0,
		"Those repeats get errors.",
	},
	{
		older, `/pause/`,
		[]Figure{Connections},
		2, 0,
		"A server that hangs gets one request on each connection, so that callers can withdraw the others.",
	},
	{
		older, `^leases/(slow/.*/no-pipelining|dropped/.*/two-lockers)$`,
		[]Figure{MeanCall, NextRenewal},
		1, 3,
		"A third of the client's pool is left to the program.",
	},
	{
		older, ``,
		[]Figure{NextRenewal, LossSignal},
		1, 1.2,
		"A server that fails is asked once a second, and not ten times a second for each lease.",
	},
	{
		older, `^ttls/.*/slow-retries$|^leases/dropped/.*/idle-connections$`,
		[]Figure{LostLeases, NextRenewal},
		1, 2,
		"For the same reason, a lease can be lost that ends just after the outage, and dead connections are used up later.",
	},
	{
		older, `/lagging/|^(rush/failover|handles/refused|crashes/denied)/`,
		[]Figure{MeanCall, MeanFailure, LongestCall},
		1, 1.5,
		"A call that fails has waited longer for replicas or for a node that might still answer.",
	},
	{
		older, `^(hot/none|releases/flush)/`,
		[]Figure{LongestCall, TakeOver},
		1.4, 0.1,
		"A waiter relies on its place in the queue, and polls less.",
	},
	{
		older, `^leases/slow/0.7s/`,
		[]Figure{Connections},
		2, 0,
		"A server that is slow for a moment is treated like one that hangs.",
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
