package main

// forService are bugs against the rules of service: they give no second owner, but a wrong result, a late one,
// a key that is left, or more load.
var forService = []Mutant{
	{
		Name: "expired-key-is-a-loss-of-finished-work", Breaks: "rule 5, a true result",
		File: "release.go", Old: "r.Period == 0 && h.mayHaveExpired():", New: "false:",
		Test: explorer + "outage",
	},
	{
		Name: "cancellation-is-an-outage", Breaks: "rule 5, a true result",
		File: "vote.go", Old: "failed > 0 && 2*failed >= len(votes)", New: "failed >= 0",
		Test: explorer + "outage-quorum",
	},
	{
		Name: "follower-waits-as-long-as-the-head", Breaks: "rule 6, its own bound",
		File: "internal/retry/facts.go", Old: "if f.HungSince == 0 {", New: "if f.HungSince == 0 || f.Queue.Place == Follower {",
		Test: explorer + "outage-callers",
	},
	{
		Name: "follower-gives-up-with-an-impatient-head", Breaks: "rule 7, progress",
		File: "internal/retry/plan.go", Old: "case f.Queue.Cause == Unanswered, ", New: "case ",
		Test: explorer + "outage-behind-a-standby",
	},
	{
		Name: "pause-uses-up-the-retries", Breaks: "rule 7, progress",
		File: "internal/retry/limit.go", Old: "min(l.MajorityTimeout, readTimeout)", New: "0",
		Test: locker + "TestACallThatRunsOutOfRetriesBehindOneThatYieldsHasATryOfItsOwn",
	},
	{
		Name: "proxy-without-a-server-rejects", Breaks: "rule 7, progress",
		File: "internal/node/failure.go", Old: "transport.IsProxyFailure(bare)", New: "false",
		Test: explorer + "outage-lead",
	},
	{
		Name: "long-pipeline-follows-a-pause", Breaks: "rule 7, progress",
		File: "internal/transport/admit/admit.go", Old: "return f.WasProbed &&", New: "return false &&",
		Test: explorer + "outage-many-leases",
	},
	{
		Name: "interval-is-ignored", Breaks: "rule 7, progress",
		File: "attempt.go", Old: "RenewEvery(a.renewEvery,", New: "RenewEvery(0,",
		Test: explorer + "renew-every",
	},
	{
		Name: "backoff-outlasts-the-interval", Breaks: "rule 7, progress",
		File: "internal/lease/early.go", Old: "|| r.next == never {", New: "|| r.next == never || r.last.Before(r.began) {",
		Test: explorer + "outage-renew-every",
	},
	{
		Name: "long-queue-looks-like-light-traffic", Breaks: "rule 7, progress",
		File: "internal/transport/window/window.go", Old: "a.InFlight+a.Queued", New: "a.InFlight",
		Test: inTransport + "TestAClosedWindowAheadOfALongQueueIsNoLightTraffic",
	},
	{
		Name: "request-is-written-after-its-caller-has-left", Breaks: "rule 8, nothing is left",
		File: "internal/transport/command.go", Old: `args[0], args[1] = "eval", nothing`, New: "",
		Test: explorer + "outage-deadlines",
	},
	{
		Name: "proxy-error-proves-that-nothing-ran", Breaks: "rule 8, nothing is left",
		File: "internal/transport/errors.go", Old: " && !IsProxyFailure(err)", New: "",
		Test: explorer + "outage",
	},
	{
		Name: "close-waits-for-no-call", Breaks: "rule 8, nothing is left",
		File: "close.go", Old: "l.calls.wait(retry.CloseTimeOfCalls)", New: "",
		Test: explorer + "outage-lead",
	},
	{
		Name: "close-tries-each-key-once", Breaks: "rule 8, nothing is left",
		File: "internal/node/node.go", Old: "len(clean) >= ", New: "len(nodes) >= ",
		Test: explorer + "outage-group",
	},
	{
		Name: "success-is-dropped-at-a-shutdown", Breaks: "rule 8, nothing is left",
		File: "once.go", Old: "	if mayRetry {", New: "	if mayRetry && false {",
		Test: pairs + "outage-once",
	},
	{
		Name: "failure-is-forgotten", Breaks: "rule 5, a true result",
		File: "internal/transport/blame.go", Old: "r.lane.state(now).IsSilent()", New: "false",
		Test: explorer + "outage-rare-calls",
	},
	{
		Name: "backoff-outlasts-the-outage", Breaks: "rule 7, progress",
		File: "internal/lease/timer.go", Old: ", maxRenewalDelay)", New: ")",
		Test: explorer + "outage-long-lease",
	},
	{
		Name: "close-waits-for-a-minority", Breaks: "rule 8, nothing is left",
		File: "internal/node/node.go", Old: "isLeft && n.sender.State(key) == health.Healthy", New: "isLeft",
		Test: explorer + "outage-of-a-minority",
	},
	{
		Name: "renewals-do-not-back-off", Breaks: "rule 9, no more load",
		File: "internal/lease/timer.go", Old: "r.failures++", New: "",
		Test: explorer + "outage-once",
	},
	{
		Name: "flights-take-the-whole-pool", Breaks: "rule 9, no more load",
		File: "internal/transport/server.go", Old: "return min(o.PoolSize,", New: "return 10 * min(o.PoolSize,",
		Test: inTransport + "TestAHungServerHoldsABoundedNumberOfRequests",
	},
}
