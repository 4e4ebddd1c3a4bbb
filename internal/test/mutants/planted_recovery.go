package main

const (
	restoreScript = "internal/scripts/restore.lua"
	historyRules  = "internal/recovery/history.go"
	leaseRules    = "internal/recovery/lease.go"
	timeouts      = "./internal/test/timeouts "
)

// inRecovery has a bug for each safeguard of the recovery from a restart.
var inRecovery = []Mutant{
	// The pause.
	{
		Name: "no-pause", Breaks: "I1, one owner",
		File: "internal/scripts/acquire.lua", Old: "if isPaused and not owner then", New: "if false then",
		Test: explorer + "restart",
	},
	{
		Name: "no-pause-for-readers", Breaks: "I15",
		File: "internal/scripts/share.lua", Old: "if isPaused and not again then", New: "if false then",
		Test: explorer + "restart-before-a-renewal",
	},
	{
		Name: "any-stamp-holds", Breaks: "I1, one owner",
		File: "internal/scripts/lib/stamp.lua", Old: "saved == stamp + 0", New: "stamp ~= '1'",
		Test: explorer + "restart-of-readers",
	},
	{
		Name: "stamp-of-the-present-second", Breaks: "I1, one owner",
		File: "internal/scripts/lib/epoch.lua", Old: "saved < seconds - 1 and", New: "",
		Test: timeouts + "TestARestartInTheSecondOfASnapshotIsNoticed", Needs: "a snapshot that changes LASTSAVE",
	},
	{
		Name: "pause-ignores-the-error-of-the-uptime", Breaks: "I1, one owner",
		File: historyRules, Old: "p.Startup+Pause+AgeUncertainty", New: "p.Startup+Pause",
		Test: explorer + "restart",
	},
	{
		Name: "loading-counts-as-pause", Breaks: "I1, one owner",
		File: "internal/scripts/lib/epoch.lua", Old: "report[5] == 0 and minAgeIfEmpty or minAge", New: "minAgeIfEmpty",
		Test: explorer + "restart-from-a-snapshot",
	},
	{
		Name: "outage-counts-as-pause", Breaks: "I1, one owner",
		File: historyRules, Old: "h.hadOutage || ", New: "",
		Test: explorer + "restart-after-an-outage",
	},
	{
		Name: "cluster-startup-counts-as-pause", Breaks: "I1, one owner",
		File: historyRules, Old: "p.Startup+Pause", New: "Pause",
		Test: "./internal/recovery TestWhenAPauseEnds", Needs: "a Cluster",
	},
	{
		Name: "pause-fails-the-call", Breaks: "rule 10",
		File: "recovery.go", Old: "res.Pause > 0 &&", New: "false &&",
		Test: timeouts + "TestACallWaitsOutThePauseAndUsesNoRetry",
	},
	{
		Name: "followers-take-the-pause-for-a-hang", Breaks: "rule 6",
		File: "internal/queue/facts.go", Old: "w.queue.spent.pauseEnd = end", New: "_ = end",
		Test: timeouts + "TestCallersOfOneKeyKeepTheirRetriesThroughThePause",
	},

	// The watch and the restoration.
	{
		Name: "no-watch", Breaks: "I1, one owner",
		File: "attempt.go", Old: "a.l.addToWatch(h)", New: "",
		Test: explorer + "restart-of-readers",
	},
	{
		Name: "watch-stays-on-a-dead-connection", Breaks: "I1, one owner",
		File: "internal/recovery/watch.go", Old: "case l.inFlight == maxInFlight,", New: "case l.inFlight > 0,",
		Test: timeouts + "TestAHolderFindsANewServerBehindDeadConnections",
	},
	{
		Name: "watch-opens-the-breaker", Breaks: "rule 9",
		File: "internal/transport/aside_conn.go", Old: "OnConnect = nil, func", New: "OnConnect = clone.Options().Limiter, func",
		Test: timeouts + "TestTheWatchCountsForNoCircuitBreaker",
	},
	{
		Name: "watch-waits-a-turn-to-connect-again", Breaks: "I1, one owner",
		File: "internal/transport/aside.go", Old: "stateAfter(err) == health.Unreachable", New: "health.Unreachable == health.Healthy",
		Test: timeouts + "TestADistantHolderPutsItsKeyBackWithinThePause",
	},
	{
		Name: "watch-keeps-the-breaker-closed", Breaks: "rule 9",
		File: "internal/transport/aside_conn.go", Old: "needsPingFirst && s.accepts", New: "false && s.accepts",
		Test: timeouts + "TestTheWatchCountsForNoCircuitBreaker",
	},
	{
		Name: "hooks-see-the-watch-fail", Breaks: "rule 9",
		File: "internal/transport/aside_conn.go", Old: "clone.AddHook(&c.muffler)", New: "",
		Test: timeouts + "TestTheWatchCountsForNoCircuitBreaker",
	},
	{
		Name: "hung-node-prolongs-the-pause", Breaks: "rule 9",
		File: "internal/quorum/round.go", Old: "rd.schedulePauseEnd()", New: "",
		Test: timeouts + "TestACallWaitsForAHungNodeNoLongerThanForAPausedOne",
	},
	{
		Name: "renewal-before-the-watch-loses-the-lease", Breaks: "rule 7",
		File: "handle.go", Old: "restarts < maxRepeatedExtensions && h.restoreAfterDenial(ctx, res.Decision)", New: "false",
		Test: explorer + "restart-before-a-renewal",
	},
	{
		Name: "failed-restoration-confirms-the-denial", Breaks: "rule 7",
		File: "recovery.go", Old: "backend.Unanswered || !wasSent", New: "backend.Unanswered || !wasSent || true",
		Test: timeouts + "TestADenialCountsOnlyOnceTheRestorationHasHadItsTime",
	},
	{
		Name: "end-before-the-watch-reports-a-loss", Breaks: "rule 5",
		File: "recovery.go", Old: "|| left <= 0 {", New: "|| true {",
		Test: explorer + "restart-before-the-end",
	},
	{
		Name: "completion-is-not-repeated", Breaks: "rule 5",
		File: "internal/quorum/lease.go", Old: "req.OnDenied != nil &&", New: "false &&",
		Test: explorer + "restart-before-the-end",
	},
	{
		Name: "short-extension-confirms-the-term", Breaks: "I1, one owner",
		File: leaseRules, Old: "if end.Before(l.end) {", New: "if false {",
		Test: timeouts + "TestAShortExtensionDoesNotHideThatASnapshotHasCutTheLease",
	},
	{
		Name: "restoration-hides-a-longer-term", Breaks: "I1, one owner",
		File: leaseRules, Old: "|| hasShorterTerm", New: "|| hasShorterTerm && false",
		Test: timeouts + "TestARestorationBesideAnExtensionGetsTheLongerTerm",
	},
	{
		Name: "replaced-holder-is-not-told", Breaks: "I1, one owner",
		File: leaseRules, Old: ":= !l.answered[i].afterPause", New: ":= false",
		Test: timeouts + "TestAHolderWhoseRestoredKeyIsReplacedIsToldAfterThePause",
	},
	{
		Name: "earlier-owner-stays", Breaks: "rule 7",
		File: restoreScript, Old: "redis.call('DEL', lock)", New: "",
		Test: situations + "TestNoLockGetsASecondOwnerAfterARestart",
	},

	// What must not come back.
	{
		Name: "any-epoch-restores", Breaks: "rule 8",
		File: restoreScript, Old: "mayRestore = isNamed and age < ARGV[8] + 0 and ", New: "mayRestore = ",
		Test: explorer + "restart-and-deletion",
	},
	{
		Name: "epoch-restores-twice", Breaks: "rule 8",
		File: leaseRules, Old: "l.answered = append(slices.Clip(l.answered), r)", New: "",
		Test: explorer + "restart-and-deletion",
	},
	{
		Name: "deletion-in-the-snapshot-is-undone", Breaks: "rule 8",
		File: restoreScript, Old: "return ARGV[9] ~= 'unexpired'", New: "return true",
		Test: explorer + "restart-and-deletion",
	},
	{
		Name: "restores-after-another-owner", Breaks: "rule 8",
		File: restoreScript, Old: "return precedes(counter)", New: "return true",
		Test: explorer + "restart-without-the-holder",
	},
	{
		Name: "restores-late-without-fencing", Breaks: "rule 8",
		File: restoreScript, Old: "age < ARGV[8] + 0 and ", New: "",
		Test: explorer + "restart-without-fencing",
	},
	{
		Name: "restoration-overtakes-the-release", Breaks: "rule 8",
		File: "internal/node/restore.go", Old: "if req.Purpose != backend.ToHold {\n\t\tburied", New: "if true {\n\t\tburied",
		Test: timeouts + "TestARestorationThatArrivesAfterTheReleaseSetsNothing",
	},
	{
		Name: "restoration-replaces-a-later-owner", Breaks: "I5",
		File: restoreScript, Old: "'%x%-4fe7%-%x+%-%x+$'", New: "'.'",
		Test: situations + "TestALaterOwnerThatRaisesNoCounterIsNotReplacedAfterARestart",
	},
}
