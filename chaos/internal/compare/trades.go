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

// trades is emptied at a release. The trades are grouped by the change that has caused them.
var trades = []Trade{
	// A lease is renewed within a second of the end of an outage.
	{
		both, `/(hang|dropped|last-hung)/`,
		[]Figure{Connections},
		5, 0,
		"While logins hang, one probe a second opens a connection.",
	},
	{
		both, `^(readers|once|races|quiet|expiries|crashes|turns|convoy|releases|rare|flood)/dropped/|` +
			`^(once|convoy|rare|quiet)/hang/|^quiet/.*/last-hung/`,
		[]Figure{Requests, Commands},
		3, 0,
		"Probes are requests, and the callers that they get through then wait for each other.",
	},
	{
		both, `^(handles|quiet|workers)/refused/.*/(five-distant|regions)/`,
		[]Figure{MeanCall, MeanFailure, LongestCall},
		2, 0,
		"A call whose dials are refused for a second also waits for a probe. The next dial might hang, as in a reboot.",
	},
	{
		both, `^workers/refused/3s/`,
		[]Figure{Successes},
		1, 8,
		"Probes are dials too. After PoolSize failed dials, go-redis tries only once a second, so it gets there a moment sooner.",
	},
	{
		both, `^ttls/|^leases/(.*/last-empty|flaky|denied)/`,
		[]Figure{Requests, Commands, ErrorReplies, Connections},
		4.5, 0,
		"A renewal that is overdue is tried once or twice a second.",
	},
	{
		both, `^(expiries|crashes)/(pause|hang)/|^(hot|quiet)/.*/last-hung/`,
		[]Figure{TakeOver, NextGrant},
		1, 0.5,
		"Only one overdue request is copied, so a waiter may be a moment later after a hang.",
	},
	{
		both, `^(expiries|crashes)/(bursts|.*/last-hung)/|^convoy/bursts/.*/mixed-wakeups$`,
		[]Figure{TakeOver},
		1, 0.1,
		"Nor does a waiter's copy happen to find the lock free any more.",
	},
	{
		both, `^flood/lossy/|/lossy/.*/no-pipelining$`,
		[]Figure{Successes, MeanCall, MeanGrant, LongestCall, AfterWork},
		1.8, 0,
		"If several connections stall at once, only one gets a probe, and the others wait for its answer.",
	},
	{
		both, `^batch/lossy/`,
		[]Figure{Failures},
		2, 260,
		"So more calls of Release with a short deadline leave their keys to the clean-up.",
	},
	{
		both, `^ttls/refused/33s/`,
		[]Figure{LostLeases},
		1, 6,
		"After PoolSize failed probes, go-redis dials only once a second. That loses leases that end within a second of a long outage.",
	},
	{
		both, `^ttls/refused/33s/`,
		[]Figure{LossSignal},
		1, 1,
		"Those leases are also the last ones whose loss is signalled.",
	},
	{
		both, `^convoy/hang/8s/majority/one-distant/`,
		[]Figure{Orphans, TakeOver, LongestCall, MeanGrant, MeanCall},
		1, 22,
		"The failed release of a resumed lease is not repeated in either version. Here one of its copies used to get through.",
	},
	{
		both, `^flood/dropped/0.7s/.*/no-pipelining$`,
		[]Figure{Requests, Commands, WrongErrors, Orphans},
		50, 150,
		"A probe gets a burst past dead connections, but too late for its deadlines. Before, those calls failed without a request.",
	},

	// A waiter adds no load to a server that fails.
	{
		both, `^(leader|permits|once)/flaky/`,
		[]Figure{Connections},
		8, 0,
		"An error ends the subscription, so a server that fails only some requests gets a new one every few seconds.",
	},
	{
		both, `^(expiries|releases|crashes)/refused/.*/majority/`,
		[]Figure{TakeOver, NextGrant},
		1, 0.6,
		"A reader backs off while a majority fails. Before, its own clean-up woke it a hundred times a second.",
	},
	{
		both, `^releases/loading/0.7s/`,
		[]Figure{TakeOver},
		1, 0.1,
		"A waiter subscribes again only after an attempt that is answered.",
	},

	// All Lockers of a client leave a third of its pool to the program.
	{
		both, `^workers/dropped/.*/two-lockers$`,
		[]Figure{Successes, Failures},
		1, 18,
		"If dead connections fill that share, two Lockers wait for the ReadTimeout instead of taking the program's connections.",
	},

	// A late renewal does not keep the lock of a process that has exited.
	{
		both, `^leases/flaky/`,
		[]Figure{LostLeases},
		2, 0,
		"A node that has missed a renewal takes the next one for late and is asked again, so two requests in a row must succeed.",
	},

	// A former master decides nothing.
	{
		both, `/no-wakeups$|^(races|timeouts)/(refused|restart|failover|pause)/|^turns/restart/.*/no-pipelining$`,
		[]Figure{Commands},
		1.8, 0,
		"A refusal takes one more command. Waiters also refuse each other more often, because they wake together after an outage.",
	},
	{
		both, `^(readers|releases|rush|convoy|quiet|timeouts)/failover/.*/last-|^(readers|retries|crashes)/failover/.*/one-distant/`,
		[]Figure{TakeOver, MeanGrant, MeanCall, MeanFailure, LongestCall},
		2, 0.2,
		"A read-only node's refusal is an error, so a call waits for the vote of a distant or hung node.",
	},
	{
		both, `^flood/failover/.*/one-distant/no-pipelining$`,
		[]Figure{MeanCall, MeanFailure, LongestCall},
		1, 1.5,
		"go-redis closes a connection after each such error, so a burst without pipelines queues for logins.",
	},
	{
		both, `^expiries/failover/.*/last-empty/`,
		[]Figure{Requests, Commands, Connections, ErrorReplies},
		2, 0,
		"Without the read-only node's refusal, no owner has a majority, and waiters retry as after a split vote.",
	},

	// A missing replica does not look like an owner.
	{
		both, `/lagging/`,
		[]Figure{MeanCall, MeanGrant, MeanFailure, LongestCall, TakeOver, AfterWork},
		1.5, 0.5,
		"After replicas were missing, an attempt first waits for them without the key.",
	},
	{
		both, `/lagging/.*/slow-retries$`,
		[]Figure{TakeOver},
		1, 2,
		"A waiter keeps the backoff that its program has set. Before, the clean-up of its own failed attempt woke it at once.",
	},
	{
		both, `^(hot|once)/lagging/.*/regions/`,
		[]Figure{Successes, LongestCall},
		2, 0,
		"Callers of one key each wait like that if they need the vote of that node.",
	},
	{
		both, `^(timeouts|once|stream|turns|hot|quiet|races)/lagging/`,
		[]Figure{WrongErrors, Requests, Commands, Connections},
		2, 4,
		"That wait is two more requests. A short deadline can end before the first wait has failed.",
	},

	// A call keeps its retries, and Close waits for the right releases.
	{
		both, `/(refused|restart|failover)/.*/(many|slow)-retries$|^(quiet|flood)/refused/.*/read-timeout$`,
		[]Figure{MeanCall, MeanFailure, LongestCall, Connections},
		2.2, 0,
		"A call whose attempts fail fast uses all its retries.",
	},
	{
		both, `^exits/.*/(majority|all|last-hung|one)/`,
		[]Figure{Close},
		1, 0.7,
		"Close also waits for the release after a probe, and until a healthy majority is clean.",
	},
	{
		both, `^exits/loading/3s/all/.*/two-lockers$`,
		[]Figure{Orphans},
		1, 16,
		"A Locker without keys closes at once, so its process may exit before an outage of more than two seconds is over.",
	},

	// Overload fails only the surplus, and a healthy quorum counts no errors.
	{
		both, `^deadlines/slow/3s/|^stream/slow/.*/read-timeout$`,
		[]Figure{Failures},
		1, 20,
		"Some attempts that are held back would have been served, because the server happens to recover.",
	},
	{
		both, `^retries/slow/3s/.*/many-retries$`,
		[]Figure{Failures, Successes},
		1, 7,
		"Such a call fails after one ReadTimeout, with retries left. Longer waits would get the calls with a deadline shed.",
	},
	{
		both, `^flood/slow/3s/.*/(no-pipelining|one/defaults)$`,
		[]Figure{Failures, Successes},
		1, 300,
		"The same holds for calls that are shed.",
	},
	{
		both, `^flood/slow/3s/`,
		[]Figure{AfterWork},
		1, 0.8,
		"The shed calls would have had quick releases after the recovery, which lower the mean.",
	},
	{
		both, `^(releases|crashes)/slow/(15s|33s|recurring)/`,
		[]Figure{TakeOver},
		2, 1,
		"A slow server now serves the waiters, slowly. Those that get nothing until it has recovered count as prompt.",
	},
	{
		both, `^rush/(bursts|pause)/`,
		[]Figure{Successes},
		1.4, 0,
		"Callers share a last attempt. Their own attempts could find the lock free before its notification had come.",
	},
	{
		both, `^hot/.*/one-distant/`,
		[]Figure{Requests, Commands},
		1.6, 0,
		"A distant node runs the acquisition of a short lease, instead of getting a request that fails.",
	},
	{
		both, `^readers/.*/one-distant/`,
		[]Figure{MeanGrant},
		1, 0.1,
		"Readers and writers then wait about a tenth longer for each other.",
	},
	{
		both, `/denied/.*/majority/one-distant/`,
		[]Figure{Requests, Commands},
		5, 0,
		"It also runs and undoes an acquisition that the near nodes have rejected.",
	},

	// f080778 had made these trades already.
	{
		older, `/(dropped|lagging)/.*/(many|slow)-retries$`,
		[]Figure{Failures},
		1.5, 20,
		"The retries of a call on a server that hangs share one ReadTimeout.",
	},
	{
		older, `^exits/(dropped|lagging)/.*/many-retries$|^leases/flaky/.*/last-hung/`,
		[]Figure{Successes, Failures},
		1.8, 0,
		"So fewer calls outlast a long hang.",
	},
	{
		older, `^(rare|timeouts)/|^deadlines/refused/.*/last-hung/`,
		[]Figure{WrongErrors},
		1, 3,
		"A deadline that ends before the first failure is known does not blame Redis.",
	},
	{
		older, `^(rare|timeouts)/(bursts|slow|detour|lossy|.*/recurring)/`,
		[]Figure{WrongErrors},
		1, 25,
		"Nor does one that ends while Redis keeps answering, or after it has answered again.",
	},
	{
		older, `^exits/.*/(majority|all|last-hung|one)/`,
		[]Figure{Close},
		1, 1,
		"Close repeats a release for up to two seconds if the key would block the lock.",
	},
	{
		older, `^exits/(loading|failover)/`,
		[]Figure{ErrorReplies},
		2, 4,
		"Those repeats get errors.",
	},
	{
		older, `^once/`,
		[]Figure{Close},
		1, 0.9,
		"Close also waits until a success of Once is recorded.",
	},
	{
		older, `^exits/refused/|^hot/denied/`,
		[]Figure{AfterLoss, LongestCall},
		1, 2.2,
		"Do waits longer for a release that fails.",
	},
	{
		older, `/lossy/.*/no-pipelining$`,
		[]Figure{Successes, Failures, WrongErrors},
		1, 90,
		"A Locker leaves a part of the pool to the program, so its requests queue behind connections that stall.",
	},
	{
		older, `/(detour|lagging)/.*/small-pool$`,
		[]Figure{LongestCall},
		2, 0,
		"On a small pool, they also queue behind slow answers.",
	},
	{
		older, `/pause/|^(flood|leases|batch)/slow/`,
		[]Figure{Connections},
		3, 0,
		"A server that seems to hang gets one request on each connection, so that callers can withdraw the others.",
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
		older, `/lagging/|^crashes/denied/|^(flood|retries)/refused/`,
		[]Figure{MeanCall, MeanFailure, LongestCall},
		1, 2,
		"A call that fails has waited longer for replicas or for a node that might still answer.",
	},
	{
		older, `^timeouts/lagging/`,
		[]Figure{Overtime},
		1, 0.06,
		"The last attempt of WaitForLock then takes all of its documented 150 ms.",
	},
	{
		older, `^(hot/none|turns/deaf|(releases|convoy|hot)/flush|expiries/loading)/`,
		[]Figure{LongestCall, TakeOver},
		1.4, 0.15,
		"A waiter relies on its place in the queue, and polls less.",
	},
	{
		older, `^(permits/restart|crashes/pause)/3s/`,
		[]Figure{NextGrant, MeanGrant},
		1.5, 2,
		"A waiter backs off in an outage. A reader may also wait for a writer that has crashed in it.",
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
