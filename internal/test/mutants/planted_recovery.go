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
		Name: "no-pause", Breaks: "I1, one holder",
		File: "internal/scripts/acquire.lua", Old: "if isPaused and not owner then", New: "if false then",
		Test: explorer + "restart",
	},
	{
		Name: "no-pause-for-readers", Breaks: "I15",
		File: "internal/scripts/share.lua", Old: "if isPaused and not again then", New: "if false then",
		Test: explorer + "restart-before-a-renewal",
	},
	{
		Name: "any-stamp-holds", Breaks: "I1, one holder",
		File: "internal/scripts/lib/stamp.lua", Old: "saved == lastSave + 0", New: "lastSave ~= '1'",
		Test: explorer + "restart-of-readers",
	},
	{
		Name: "stamp-of-the-present-second", Breaks: "I1, one holder",
		File: "internal/scripts/lib/epoch.lua", Old: "saved < seconds - 1 and", New: "",
		Test: timeouts + "TestARestartInTheSecondOfASnapshotIsNoticed", Needs: "a snapshot that changes LASTSAVE",
	},
	{
		Name: "pause-ignores-the-error-of-the-uptime", Breaks: "I1, one holder",
		File: historyRules, Old: "age := Pause + AgeUncertainty", New: "age := Pause",
		Test: explorer + "restart",
	},
	{
		Name: "loading-counts-as-pause", Breaks: "I1, one holder",
		File: "internal/scripts/lib/epoch.lua", Old: "report[5] == 0 and minAgeIfEmpty or minAge", New: "minAgeIfEmpty",
		Test: explorer + "restart-from-a-snapshot",
	},
	{
		Name: "outage-counts-as-pause", Breaks: "I1, one holder",
		File: historyRules, Old: "h.hadOutage || ", New: "",
		Test: explorer + "restart-after-an-outage",
	},
	{
		Name: "cluster-startup-counts-as-pause", Breaks: "I1, one holder",
		File: historyRules, Old: "age += clusterStartup", New: "",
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
	{
		Name: "each-process-pauses-after-a-restart", Breaks: "rule 7",
		File: markerRules, Old: "e != nil && e.isDatedByMarker", New: "false && e.isDatedByMarker",
		Test: timeouts + "TestOnlyAProcessThatWasKeptAwayPausesAgain",
	},
	{
		Name: "failed-process-trusts-the-marker", Breaks: "I1, one holder",
		File: "internal/recovery/monitor/epoch.go", Old: "s.lastFailure = clock.Now()", New: "",
		Test: timeouts + "TestOnlyAProcessThatWasKeptAwayPausesAgain",
	},
	{
		Name: "short-ttl-ends-the-pause-of-all", Breaks: "I1, one holder",
		File: historyRules, Old: "p.minAge() > h.minAge", New: "h.minAge == 0",
		Test: recoveryTable + "TestAShortTTLDoesNotEndThePauseOfALongerOne",
	},

	// The watch and the restoration.
	{
		Name: "each-locker-has-a-watch", Breaks: "rule 9",
		File: "internal/recovery/monitor/shared.go", Old: "key.identity != nil", New: "false",
		Test: timeouts + "TestTheLockersOfAClientShareOneWatch",
	},
	{
		Name: "poll-tells-only-one-locker", Breaks: "I1, one holder",
		File: "internal/recovery/monitor/watch.go", Old: "range all {", New: "range all[:1] {",
		Test: timeouts + "TestTheLockersOfAClientShareOneWatch",
	},
	{
		Name: "poll-outlives-close", Breaks: "rule 9",
		File: "internal/recovery/monitor/shared.go", Old: "m.close()", New: "",
		Test: timeouts + "TestNoPollOutlivesCloseBesideAHungServer",
	},
	{
		Name: "restorations-outlive-close", Breaks: "rule 9",
		File: "restore.go", Old: "!isDue || !h.isWatched()", New: "!isDue",
		Test: timeouts + "TestCloseEndsTheRestorationsThatWait",
	},
	{
		Name: "failed-marker-is-never-written", Breaks: "rule 7",
		File: "internal/recovery/monitor/marker.go", Old: "if isOfServerOrNetwork(err) {", New: "if false {",
		Test: timeouts + "TestTheWatchWritesTheMarkerAlthoughItsFirstTryHasFailed",
	},
	{
		Name: "restoration-forgets-its-tenant", Breaks: "I1, one holder",
		File: "attempt.go", Old: "a.l.store.ValuesOf(a.ctx)", New: "context.Background()",
		Test: timeouts + "TestALeaseThatIsLeftAloneKeepsOnlyTheValuesThatHooksRead",
	},
	{
		Name: "each-renewal-is-followed-by-a-restoration", Breaks: "rule 7",
		File: "handle.go", Old: "x.restores = h.isRecovering()", New: "",
		Test: "./internal/test/explore TestARenewalAfterAPromotionTakesOneRequest",
	},
	{
		Name: "each-lease-gets-a-goroutine", Breaks: "rule 7",
		File: "restore.go", Old: "min(minRestorations+len(q.waiting)/2, maxRestorations)", New: "1 << 20",
		Test: timeouts + "TestThousandsOfKeysReturnToADistantServerWithFewGoroutines",
	},
	{
		Name: "restorations-pass-the-renewals", Breaks: "rule 7",
		File: "internal/node/restore.go", Old: "max(req.LeaseLeft, recovery.Pause)", New: "recovery.Pause",
		Test: timeouts + "TestARenewalPassesTheRestorationsOfOtherLeases",
	},
	{
		Name: "majority-floods-the-restarted-node", Breaks: "rule 7",
		File: "internal/quorum/recovery.go", Old: "verdict == backend.Agreed && isMissing(rd.replies[i])",
		New:  "false && verdict == backend.Agreed && isMissing(rd.replies[i])",
		Test: timeouts + "TestTheNodeThatHasRestartedIsNotFloodedByTheMajority",
	},
	{
		Name: "no-watch", Breaks: "I1, one holder",
		File: "attempt.go", Old: "a.l.addToWatch(h)", New: "",
		Test: explorer + "restart-of-readers",
	},
	{
		Name: "watch-stays-on-a-dead-connection", Breaks: "I1, one holder",
		File: "internal/recovery/watch.go", Old: "case l.inFlight == maxInFlight,", New: "case l.inFlight > 0,",
		Test: timeouts + "TestAHolderFindsANewServerBehindDeadConnections",
	},
	{
		Name: "watch-opens-the-breaker", Breaks: "rule 9",
		File: "internal/transport/aside_conn.go", Old: "OnConnect = nil, func", New: "OnConnect = clone.Options().Limiter, func",
		Test: timeouts + "TestTheWatchCountsForNoCircuitBreaker",
	},
	{
		Name: "watch-waits-a-turn-to-connect-again", Breaks: "I1, one holder",
		File: "internal/transport/aside.go", Old: "stateAfter(err) == health.Unreachable", New: "health.Unreachable == health.Healthy",
		Test: timeouts + "TestADistantHolderPutsItsKeyBackWithinThePause",
	},
	{
		Name: "watch-keeps-the-breaker-closed", Breaks: "rule 9",
		File: "internal/transport/aside_conn.go", Old: "else if s.accepts", New: "else if false && s.accepts",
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
		File: "restore.go", Old: "!res.CanRestore ||", New: "true ||",
		Test: explorer + "restart-before-a-renewal",
	},
	{
		Name: "failed-restoration-confirms-the-denial", Breaks: "rule 7",
		File: "restore.go", Old: "next.Verdict == backend.Denied", New: "next.Verdict != backend.Agreed",
		Test: timeouts + "TestADenialCountsOnlyOnceTheRestorationHasHadItsTime",
	},
	{
		Name: "end-before-the-watch-reports-a-loss", Breaks: "rule 5",
		File: "restore.go", Old: "|| left <= 0 {", New: "|| true {",
		Test: explorer + "restart-before-the-end",
	},
	{
		Name: "completion-is-not-repeated", Breaks: "rule 5",
		File: "internal/quorum/lease.go", Old: "req.OnDenied != nil &&", New: "false &&",
		Test: explorer + "restart-before-the-end",
	},
	{
		Name: "short-extension-confirms-the-term", Breaks: "I1, one holder",
		File: leaseRules, Old: "if end.Before(l.end) {", New: "if false {",
		Test: timeouts + "TestAShortExtensionDoesNotHideThatASnapshotHasCutTheLease",
	},
	{
		Name: "restoration-hides-a-longer-term", Breaks: "I1, one holder",
		File: leaseRules, Old: " || l.hasShorterTerm(l.answered[i])", New: "",
		Test: timeouts + "TestARestorationBesideAnExtensionGetsTheLongerTerm",
	},
	{
		Name: "replaced-holder-is-not-told", Breaks: "I1, one holder",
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
		Name: "downtime-counts-as-kept", Breaks: "rule 7",
		File: historyRules, Old: "p.LastAnswer.Add(-aofLag)", New: "now.Add(-aofLag)",
		Test: recoveryTable + "TestWhichGrantsAnAppendOnlyFileHasKept",
	},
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

const sightingRules = "internal/recovery/sighting.go"

// inMemory has a bug for each safeguard of what a process has seen.
var inMemory = []Mutant{
	{
		Name: "standby-forgets-its-leader", Breaks: "I1, one holder",
		File: "attempt.go", Old: "r.Seen = seen", New: "",
		Test: explorer + "standby-after-a-flush",
	},
	{
		Name: "standby-checks-only-one-node", Breaks: "I1, one holder",
		File: "internal/node/recovery.go", Old: "a.seen == nil ||", New: "a.seen == nil || x.node.index > 0 ||",
		Test: explorer + "standby-of-a-quorum",
	},
	{
		Name: "standby-overlooks-its-slowest-node", Breaks: "I1, one holder",
		File: sightingRules, Old: "len(known) < majority.Of(len(s.counters))", New: "len(known) < majority.Of(99)",
		Test: timeouts + "TestTheStandbysOfAQuorumDoNotHideALossFromEachOther",
	},
	{
		Name: "standby-overlooks-a-renewal", Breaks: "I1, one holder",
		File: sightingRules, Old: "end = max(end, cmp.Or(s.lostAt, now).Add(ttl))", New: "",
		Test: explorer + "standby-after-a-restart",
	},
	{
		Name: "standby-believes-a-snapshot", Breaks: "I1, one holder",
		File: sightingRules, Old: "counters[i], isFromSnapshot = earlier, true", New: "",
		Test: explorer + "standby-after-a-snapshot",
	},
	{
		Name: "renewal-leaves-the-counter-as-it-is", Breaks: "I1, one holder",
		File: "internal/scripts/extend.lua", Old: "math.max(ARGV[2] + 0, 60000)", New: "ARGV[2]",
		Test: explorer + "standby-after-a-snapshot",
	},
	{
		Name: "deletion-looks-like-a-loss", Breaks: "rule 7",
		File: "internal/scripts/outwait.lua", Old: "elseif isSetBack and ", New: "elseif ",
		Test: explorer + "standby-after-a-deletion",
	},
	{
		Name: "standby-outwaits-a-release", Breaks: "rule 7",
		File: "internal/scripts/outwait.lua", Old: "redis.call('EXISTS', KEYS[#KEYS]) == 0", New: "true",
		Test: timeouts + "TestWhenAWaiterTakesOverALockThatIsGone",
	},
	{
		Name: "busy-key-is-sat-out", Breaks: "rule 7",
		File: sightingRules, Old: "now.Sub(s.since) < minStay", New: "false",
		Test: timeouts + "TestTheWaiterOfABusyKeyDoesNotSitOutALease",
	},
	{
		Name: "success-is-forgotten", Breaks: "rule 4",
		File: "once.go", Old: "l.recovers && !l.keysVary()", New: "false",
		Test: explorer + "success-and-a-restart",
	},
	{
		Name: "deleted-success-comes-back", Breaks: "rule 4",
		File: "once.go", Old: "!known.IsLost(l.store.Epochs(h.redisKey), period, clock.Now())", New: "false",
		Test: timeouts + "TestWhenAJobThatIsKnownToBeDoneRunsAgain",
	},
	{
		Name: "old-deleted-success-comes-back", Breaks: "rule 4",
		File: "internal/recovery/successes.go", Old: "!isNew || needsEmpty &&", New: "!isNew || needsEmpty && false &&",
		Test: timeouts + "TestWhenAJobThatIsKnownToBeDoneRunsAgain",
	},
	{
		Name: "server-that-was-running-is-overlooked", Breaks: "I1, one holder",
		File: historyRules, Old: "e.Overlap = overlap", New: "",
		Test: explorer + "server-that-was-running",
	},
	{
		Name: "address-is-never-asked", Breaks: "I1, one holder",
		File: "internal/recovery/monitor/address.go", Old: "successor.Predecessor != id && !hasReturned", New: "successor.Predecessor != id || !hasReturned",
		Test: explorer + "address-that-moves",
	},
}
