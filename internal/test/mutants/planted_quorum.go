package main

const (
	quorumRules = "internal/recovery/quorum.go"
	spreading   = "internal/quorum/spreader.go"
)

// inQuorum has a bug for each safeguard of spreading, discounting and the exemption from the pause.
var inQuorum = []Mutant{
	// A lease spreads.
	{
		Name: "lease-does-not-spread", Breaks: "rule 7",
		File: "attempt.go", Old: "h.spread(res.Spreadable)", New: "",
		Test: explorer + "contested-vote",
	},
	{
		Name: "lease-spreads-only-once", Breaks: "rule 7",
		File: spreading, Old: "sp.reschedule(g.token, retryDelay+clock.Since(g.since)/ageDivisor)", New: "sp.forget(g.token)",
		Test: explorer + "contested-vote-of-a-job",
	},
	{
		Name: "lease-spreads-to-one-node", Breaks: "rule 7",
		File: spreading, Old: "\t\t\trd.spreaders[i].add(g)\n", New: "\t\t\trd.spreaders[i].add(g)\n\t\t\tbreak\n",
		Test: "./internal/quorum TestALeaseReachesEachOfSeveralNodes",
	},
	{
		Name: "reader-spreads-as-a-writer", Breaks: "rule 7",
		File: "internal/quorum/lease.go", Old: "RestartGuard: req.RestartGuard, Shared: req.Shared,", New: "RestartGuard: req.RestartGuard,",
		Test: explorer + "contested-vote-of-a-reader",
	},
	{
		Name: "lease-spreads-without-a-majority", Breaks: "rule 8",
		File: spreading, Old: "sp.forget(req.Token)", New: "n.Repair(ctx, repairOf(&req))",
		Test: explorer + "contested-vote-and-deletion",
	},
	{
		Name: "resumed-lease-does-not-spread", Breaks: "rule 7",
		File: "internal/quorum/lease.go", Old: "res.Spreadable = rd.asSpreadable()", New: "",
		Test: "./internal/quorum TestEachKindOfLeaseReachesANodeThatARivalHasFreed",
	},
	{
		Name: "late-grant-is-asked-again", Breaks: "rule 9",
		File: spreading, Old: "\tif hasGranted {\n\t\tsp.forget(token)", New: "\tif false {\n\t\tsp.forget(token)",
		Test: "./internal/quorum TestALockThatAllNodesGrantCostsNoFurtherRequest",
	},
	{
		Name: "each-lease-asks-a-failing-node", Breaks: "rule 9",
		File: spreading, Old: "delay, limit = failingInterval, 1", New: "",
		Test: "./internal/quorum TestOneLeaseFindsOutForAllWhenAGuardIsOver",
	},
	{
		Name: "ended-lease-goes-on-spreading", Breaks: "rule 9",
		File: spreading, Old: "isClosed || !g.holder.IsKept()", New: "isClosed",
		Test: "./internal/quorum TestALeaseStopsSpreadingWhenItEndsOrItsLockerIsClosed",
	},

	// Nodes that have restarted.
	{
		Name: "old-snapshot-counts-beside-a-refusal", Breaks: "I1, one holder",
		File: quorumRules, Old: "case anyRefused && otherIsOlder:", New: "case false && anyRefused:",
		Test: explorer + "restart-beside-a-refusal",
	},
	{
		Name: "lost-log-counts", Breaks: "I1, one holder",
		File: "internal/scripts/lib/epoch.lua", Old: "infoField(info, 'aof_base_size:', '^[1-9]') and", New: "",
		Test: explorer + "restart-without-the-log",
	},
	{
		Name: "node-with-data-shows-no-restart", Breaks: "I1, one holder",
		File: quorumRules, Old: "return !otherIsNewer ||", New: "return otherIsNewer && false ||",
		Test: "./internal/recovery TestWhichGrantsCount",
	},
	{
		Name: "log-is-discounted", Breaks: "rule 7",
		File: quorumRules, Old: "case e.Loaded == AOF:", New: "case false:",
		Test: explorer + "restart-after-a-missed-release",
	},
	{
		Name: "snapshot-is-discounted-beside-silence", Breaks: "rule 7",
		File: quorumRules, Old: "case e.Loaded == Snapshot:", New: "case false:",
		Test: explorer + "rolling-restart-with-snapshots",
	},
	{
		Name: "empty-node-never-counts-again", Breaks: "rule 7",
		File: quorumRules, Old: "now.Sub(e.Started) < riskPeriod", New: "now.Sub(e.Started) < 10*riskPeriod",
		Test: explorer + "rolling-restart-without-data",
	},
	{
		Name: "new-quorum-is-discounted", Breaks: "rule 7",
		File: quorumRules, Old: "lead >= min(launchWindow, riskPeriod-2*AgeUncertainty)", New: "true",
		Test: "./internal/recovery TestWhichGrantsCount",
	},
	{
		Name: "wiped-node-of-a-new-quorum-counts", Breaks: "I1, one holder",
		File: quorumRules, Old: "e.followsKnownEpoch || isAfterLaunch", New: "isAfterLaunch",
		Test: "./internal/recovery TestWhichGrantsCount",
	},
	{
		Name: "no-node-is-excused", Breaks: "rule 7",
		File: "internal/quorum/recovery.go", Old: "if len(exempt) == 0 || ctx.Err() != nil {", New: "if len(exempt) >= 0 {",
		Test: explorer + "rolling-restart-with-logs",
	},
	{
		Name: "a-majority-is-excused", Breaks: "I1, one holder",
		File: quorumRules, Old: "if pausing >= needed ||", New: "if pausing < 0 ||",
		Test: explorer + "restart-of-all-from-snapshots",
	},
	{
		Name: "rolling-restart-pauses-each-new-process", Breaks: "rule 7",
		File: quorumRules, Old: "if !v.Epoch.isLikelyPastPause(voters, now) {", New: "if true {",
		Test: recoveryTable + "TestWhichNodesNeedNoPause",
	},
	{
		Name: "loading-counts-as-the-pause-of-a-quorum", Breaks: "I1, one holder",
		File: quorumRules, Old: "&& together < majority.Of(len(voters))", New: "&& together > 0",
		Test: "./internal/recovery TestWhichNodesNeedNoPause",
	},
	{
		Name: "waiter-sits-out-a-pause-instead-of-the-holder", Breaks: "rule 7",
		File: "internal/quorum/acquire.go", Old: "&& attempt.awaitsOnlyARelease()", New: "&& false",
		Test: explorer + "restart-beside-a-short-lease",
	},
	{
		Name: "successor-hides-a-restart-from-the-release", Breaks: "rule 5",
		File: "internal/quorum/lease.go", Old: "release.verdict != backend.Denied {", New: "true {",
		Test: explorer + "turns-two-nodes",
	},
	{
		Name: "discounted-grant-is-a-skip", Breaks: "rule 5",
		File: "failure.go", Old: "f.isRefusal() && !f.isFreeOnMajority", New: "f.isRefusal()",
		Test: "./internal/quorum TestADiscountedGrantIsNeitherASkipNorHeld",
	},
	{
		Name: "split-vote-is-held", Breaks: "rule 5",
		File: "splitvote.go", Old: "return f.showsOnlyRivals", New: "return false",
		Test: "./internal/quorum TestAVoteThatNobodyHasWonIsNotHeld",
	},
	{
		Name: "restarted-node-completes-a-majority", Breaks: "I1, one holder",
		File: quorumRules, Old: "return otherIsOlder &&", New: "return false &&",
		Test: explorer + "restart-of-a-minority",
	},
	{
		Name: "oldest-node-is-not-awaited", Breaks: "I1, one holder",
		File: quorumRules, Old: "now.Add(-riskPeriod - Pause)", New: "now",
		Test: explorer + "restart-beside-a-slow-elder",
	},
	{
		Name: "nodes-that-start-together-do-not-pause", Breaks: "I1, one holder",
		File: "internal/recovery/monitor/epoch.go", Old: "if !c.IsOn() {\n\t\treturn e", New: "if !c.IsOn() || m.cfg.InQuorum {\n\t\treturn e",
		Test: explorer + "restart-of-all",
	},
	{
		Name: "hand-over-trusts-a-restarted-node", Breaks: "I1, one holder",
		File: "internal/quorum/lease.go", Old: "attempt.usesRecovery, attempt.riskPeriod = next.UsesRecovery, next.RiskPeriod", New: "",
		Test: timeouts + "TestAHandOverDoesNotTrustARestartedNode",
	},
	{
		Name: "paused-node-never-gets-the-key", Breaks: "rule 7",
		File: "internal/quorum/acquire.go", Old: "attempt.repairPaused(req, fencingToken)", New: "",
		Test: timeouts + "TestANodeGetsTheLocksThatAreGrantedInItsPause",
	},
	{
		Name: "discounted-waiters-spin", Breaks: "rule 9",
		File: "internal/quorum/recovery.go", Old: "!r.IsPaused && health", New: "false && health",
		Test: timeouts + "TestWaitersDoNotWakeEachOtherWhileAGrantIsDiscounted",
	},
}
