package main

const inTransport = "./internal/transport "

// forTransport has bugs in the decisions of the transport: order, window, admission and probe.
var forTransport = []Mutant{
	{
		Name: "newest-request-goes-first", Breaks: "rule 6, its own bound",
		File: "internal/transport/order.go", Old: "r.sentAt - max(r.Waited, r.HeldFor)", New: "-r.sentAt",
		Test: inTransport + "TestAttemptsKeepTheirOrderWhileAllCanBeServed",
	},
	{
		Name: "further-step-goes-last", Breaks: "rule 10, never worse than a plain lock",
		File: "internal/transport/order.go", Old: "r.sentAt - max(r.Waited, r.HeldFor)", New: "r.sentAt",
		Test: inTransport + "TestAFurtherStepGoesByTheAgeOfItsCall",
	},
	{
		Name: "renewals-wait-behind-calls", Breaks: "rule 7, progress",
		File: "internal/transport/order.go", Old: "r.leaseEnd() - never", New: "r.leaseEnd()",
		Test: inTransport + "TestRenewalsGoFirstButLetOtherRequestsTimeOut",
	},
	{
		Name: "early-renewals-add-up-in-an-outage", Breaks: "rule 9, no more load",
		File: "internal/transport/early.go", Old: "now < l.earlyLeaveAt()", New: "false",
		Test: inPlay + "TestEarlyRenewalsCauseFewFailuresInARestartHoweverManyLeasesThereAre",
	},
	{
		Name: "demoted-attempt-keeps-its-turn", Breaks: "rule 10, never worse than a plain lock",
		File: "internal/transport/order.go", Old: "return r.isAttempt() &&", New: "return false &&",
		Test: inTransport + "TestDemotedAttemptsLetNewerOnesPassInOverload",
	},
	{
		Name: "nodes-pass-over-different-attempts", Breaks: "rule 10, never worse than a plain lock",
		File: "internal/transport/order.go", Old: " + r.sentAt - began", New: "",
		Test: inPlay + "TestASlowServerServesItsCapacityAtFourTimesTheLoad",
	},
	{
		Name: "window-never-closes", Breaks: "rule 10, never worse than a plain lock",
		File: "internal/transport/window/window.go", Old: "stillMisses := w.RoundTrip > w.Target()", New: "stillMisses := false",
		Test: inTransport + "TestTheWindowKeepsTheBacklogOutOfASlowServer",
	},
	{
		Name: "window-is-always-wide-open", Breaks: "rule 10, never worse than a plain lock",
		File: "internal/transport/window/window.go", Old: "\tw.measure(a)\n", New: "\tw.measure(a)\n\tdefer func() { w.Size = Max }()\n",
		Test: inPlay + "TestTwentyLockersKeepAnOverloadedServerUseful",
	},
	{
		Name: "window-never-opens", Breaks: "rule 10, never worse than a plain lock",
		File: "internal/transport/window/window.go", Old: " && fits <= w.Size", New: "",
		Test: inTransport + "TestPausesOfTheServerFailNoAttempt",
	},
	{
		Name: "window-stays-closed-in-light-traffic", Breaks: "rule 10, never worse than a plain lock",
		File: "internal/transport/window/window.go", Old: "max(w.Size, Initial)", New: "max(w.Size, Min)",
		Test: inTransport + "TestLightTrafficOpensTheWindowAfterAnOverload",
	},
	{
		Name: "distance-looks-like-a-backlog", Breaks: "rule 10, never worse than a plain lock",
		File: "internal/transport/window/window.go", Old: "distanceRoom.of(w.likelyDistance())", New: "0",
		Test: inTransport + "TestTheWindowOpensAgainAfterTheNetworkHasBecomeSlow",
	},
	{
		Name: "distance-never-grows", Breaks: "rule 10, never worse than a plain lock",
		File: "internal/transport/window/window.go", Old: "hadNoBacklog &&", New: "hadNoBacklog && false &&",
		Test: inTransport + "TestLightTrafficShowsALongerDistanceThatCausesNoMiss",
	},
	{
		Name: "detour-looks-like-a-backlog", Breaks: "rule 10, never worse than a plain lock",
		File: "internal/transport/window/detour.go", Old: "finding := w.whyMissed(leaseLeft)", New: "finding := Backlog",
		Test: inTransport + "TestALongerRoundTripFailsNoAttemptThatHasFiveOfThem",
	},
	{
		Name: "no-probe-is-sent", Breaks: "rule 7, progress",
		File: "internal/transport/lane.go", Old: "l.mayGainFromProbes(now)", New: "false",
		Test: inTransport + "TestARequestOnADeadConnectionIsCopiedAfterAProbe",
	},
	{
		Name: "probe-tries-one-connection", Breaks: "rule 7, progress",
		File: "internal/transport/probe/probe.go", Old: "= f.Idle + 1", New: "= 1",
		Test: "./internal/test/timeouts TestCallsOutliveDeadIdleConnections",
	},
	{
		Name: "pause-looks-like-a-dead-connection", Breaks: "rule 9, no more load",
		File: "internal/transport/probe.go", Old: " && now-earlier.since > stuckFactor*(now-f.since)", New: "",
		Test: inTransport + "TestAPauseOfTheServerCausesNoCopy",
	},
	{
		Name: "hung-server-gets-new-attempts", Breaks: "rule 9, no more load",
		File: "internal/transport/admit/admit.go", Old: "case f.IsOverdue:", New: "case false:",
		Test: inTransport + "TestTheQueueWaitsWhileAnAnswerIsOverdue",
	},
	{
		Name: "time-in-the-queue-counts", Breaks: "rule 10, never worse than a plain lock",
		File: "internal/transport/deadline.go", Old: "return r.lane.othersAdvancedAt", New: "return 0",
		Test: inTransport + "TestAnAttemptWaitsForAServerThatAnswersUntilItsMaxDelay",
	},
	{
		Name: "late-answer-is-a-second-result", Breaks: "rule 5, a true result",
		File: "internal/transport/request.go", Old: "decides := !r.isFinished &&", New: "decides := true &&",
		Test: inTransport + "TestALateAnswerIsNoSecondResult",
	},
	{
		Name: "failed-copy-ends-before-the-next", Breaks: "rule 7, progress",
		File: "internal/transport/request.go", Old: "r.copy()\n\tr.finish(res)", New: "r.finish(res)\n\tr.copy()",
		Test: inTransport + "TestTheFailureOfACopyIsNoResultIfAnotherOneFollows",
	},
	{
		Name: "end-of-a-stall-is-evidence", Breaks: "rule 9, no more load",
		File: "internal/transport/last_resort.go", Old: " || l.answeredAt > roundAt", New: "",
		Test: inTransport + "TestTranscripts/long_stall",
	},
}
