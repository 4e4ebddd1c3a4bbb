package main

// inStores are bugs in the quorum and in the requests to one node.
var inStores = []Mutant{
	{
		Name: "half-of-the-nodes-is-a-majority", Breaks: "I1, one holder",
		File: "internal/majority/majority.go", Old: "return n/2 + 1", New: "return (n + 1) / 2",
		Test: explorer + "two-nodes",
	},
	{
		Name: "second-reply-of-a-node-counts", Breaks: "I1, one holder", Needs: "a transport that delivers a reply twice",
		File: "internal/quorum/round.go", Old: "rd.hasGranted[i] = true,", New: "rd.hasGranted[i] = false,",
		Test: "./internal/quorum TestARoundCountsEachNodeOnce",
	},
	{
		Name: "abstention-counts-as-a-grant", Breaks: "I1, one holder",
		File: "internal/quorum/tally.go", Old: "return abstained", New: "return yes",
		Test: simulation,
	},
	{
		Name: "silence-counts-as-a-grant", Breaks: "I1, I12",
		File: "internal/quorum/tally.go", Old: "return unreachable", New: "return yes",
		Test: explorer + "five-nodes",
	},
	{
		Name: "silence-counts-as-a-refusal", Breaks: "I12",
		File: "internal/quorum/tally.go", Old: "final.got[unreachable] +=", New: "final.got[no] +=",
		Test: "./internal/quorum TestAHungMajorityCostsTheNodeTimeoutAndKeepsNoKey/three_nodes",
	},
	{
		Name: "error-counts-as-a-refusal", Breaks: "I12",
		File: "internal/quorum/tally.go", Old: "return unreachable", New: "return no",
		Test: "./internal/quorum TestErrorsOfNodesAreNamedAndAreNotOwners/OOM",
	},
	{
		Name: "slowest-node-waited-for", Breaks: "I8, bounded calls",
		File: "internal/quorum/round.go",
		Old:  "case rd.tally.pending() == 0, isDecided && !awaitsHolder:",
		New:  "case rd.tally.pending() == 0, isDecided && false:",
		Test: "./internal/quorum TestAHungMinorityIsNotWaitedFor/one_of_three",
	},
	{
		Name: "failed-acquisition-keeps-its-grants", Breaks: "I4",
		File: "internal/quorum/rollback.go", Old: "sendAndWait(ctx, granted,", New: "sendAndWait(ctx, granted[:0],",
		Test: explorer + "two-nodes",
	},
	{
		Name: "rollback-skips-a-broken-connection", Breaks: "I4",
		File: "internal/quorum/rollback.go", Old: " || r.MaySet || ", New: " || ",
		Test: explorer + "two-nodes",
	},
	{
		Name: "different-counters-not-settled", Breaks: "I2, rising tokens",
		File: "internal/quorum/acquire.go",
		Old:  "if res.Verdict == backend.Agreed && !isStored {",
		New:  "if res.Verdict == backend.Agreed && !isStored && false {",
		Test: explorer + "counters-ahead",
	},
	{
		Name: "repair-without-a-majority", Breaks: "I1, I6",
		File: "internal/quorum/lease.go",
		Old:  "if rd.askEach(ctx, callOf) == backend.Agreed {",
		New:  "if rd.askEach(ctx, callOf) != backend.Denied {",
		Test: explorer + "repair",
	},
	{
		Name: "minority-records-a-success", Breaks: "I14, one success",
		File: "internal/quorum/lease.go",
		Old:  "onLease)\n\ts.askAndRepair(ctx, rd, req.Limits, same(node.Complete(&req)), func(",
		New:  "onRelease)\n\trd.repeated = req.Repeated\n\trd.ask(ctx, node.Complete(&req))\n\t_ = (func(",
		Test: explorer + "once-quorum",
	},
	{
		Name: "release-on-a-majority-wakes-no-process", Breaks: "notifications",
		File: "internal/quorum/wakeup.go", Old: "\t\tw.stopTimer()\n\t\tw.wake(true)", New: "\t\tw.stopTimer()",
		Test: "./internal/quorum TestAReleaseWakesAnotherProcess/reported_by_all_nodes",
	},
	{
		Name: "forgotten-script-is-an-error", Breaks: "I9",
		File: "internal/transport/errors.go", Old: `"NOSCRIPT"`, New: `"NEVER"`,
		Test: simulation,
	},
	{
		Name: "moving-slot-gives-no-fencing-token", Breaks: "I2, rising tokens", Needs: "a Cluster",
		File: "internal/node/acquire.go", Old: "|| !fenced ||", New: "|| fenced ||",
		Test: explorer + "moving-slot",
	},
	{
		Name: "moving-slot-hides-the-success", Breaks: "I14, one success", Needs: "a Cluster",
		File: "internal/node/inspect.go", Old: "i.needsSuccess && ", New: "!i.needsSuccess && ",
		Test: explorer + "moving-slot-once",
	},
	{
		Name: "second-copy-without-a-tombstone", Breaks: "I4",
		File: "internal/node/exchange.go", Old: "record{requests: copied}", New: "record{}",
		Test: explorer + "race",
	},
	{
		Name: "ring-chooses-among-reachable-shards", Breaks: "I1, one holder", Needs: "a Ring",
		File: "internal/transport/topology.go", Old: "if ring.Len() >= len(o.Addrs) {", New: "if true {",
		Test: "./internal/node TestARingWithoutTheShardOfAKeyHasNoVote",
	},
	{
		Name: "restart-guard-too-short", Breaks: "I1, one holder",
		File: "internal/node/guard.go",
		Old:  "time.Since(g.since) >= length {",
		New:  "time.Since(g.since) >= length/8 {",
		Test: explorer + "guard",
	},
	{
		Name: "unconfirmed-write-counts", Breaks: "I1, one holder", Needs: "replicas",
		File: "internal/transport/replicas.go", Old: "confirmed < int64(wanted.Count)", New: "confirmed < 0",
		Test: explorer + "replicas",
	},
	{
		Name: "renamed-key-on-a-substitute-shard", Breaks: "I1, one holder", Needs: "a Ring",
		File: "internal/transport/command.go", Old: "if lacksShards &&", New: "if false &&",
		Test: "./internal/test/situations TestARingBehindAPrefixHookHasOneOwnerWhenAShardIsDown",
	},
	{
		Name: "own-leftover-is-an-owner", Breaks: "I12",
		File: "internal/node/record.go", Old: "n.hasGivenUp(reply.token)", New: "false",
		Test: "./internal/node TestAnAcquisitionRemovesOnlyTokensThatWereGivenUp",
	},
	{
		Name: "resumed-value-is-a-leftover", Breaks: "I1, I5", Needs: "a library that reuses its value",
		File: "internal/node/record.go", Old: "if !req.Resume {\n\t\tn.records", New: "if true {\n\t\tn.records",
		Test: explorer + "resume-foreign",
	},
	{
		Name: "late-grant-stays", Breaks: "I4",
		File: "internal/node/exchange.go", Old: "&& !x.IsWanted()", New: "&& false",
		Test: "./internal/test/situations TestARequestThatWasGivenUpIsCleanedUpHoweverLateItArrives",
	},
	{
		Name: "cleanup-tries-once", Breaks: "I4",
		File: "internal/node/cleanup.go", Old: "\t\t\tc.add(left...)\n", New: "",
		Test: "./internal/node TestCleanUpPausesBetweenAttemptsThatFailAtOnce",
	},
}
