package main

const (
	dateScript     = "internal/scripts/date.lua"
	decidersScript = "internal/scripts/lib/deciders.lua"
	markerRules    = "internal/recovery/marker.go"
	staleRules     = "internal/recovery/stale_detector.go"
	sentinelRules  = "internal/recovery/sentinels.go"

	recoveryTable = "./internal/recovery "
	markerTable   = "./internal/scripts TestTheMarkerDatesAPromotion/redis"
	decidersTable = "./internal/scripts TestAReportTellsOfThoseWhoCouldReplaceTheMaster/redis"
)

// inPromotion has a bug for each safeguard of the recovery on a promoted master.
var inPromotion = []Mutant{
	// The pause.
	{
		Name: "promotion-goes-unnoticed", Breaks: "rule 1",
		File: "internal/scripts/lib/promotion.lua", Old: "return isPromoted and", New: "return false and",
		Test: explorer + "promotion",
	},
	{
		Name: "first-replica-counts-as-promotion", Breaks: "rule 7",
		File: "internal/scripts/lib/promotion.lua", Old: "'^0*[1-9a-f]'", New: "'^%w'",
		Test: explorer + "promotion-of-a-first-replica",
	},
	{
		Name: "replica-counts-as-promoted", Breaks: "rule 7",
		File: "internal/scripts/lib/promotion.lua", Old: "'^master'", New: "'^%a'",
		Test: markerTable,
	},
	{
		Name: "promoted-master-is-old-enough", Breaks: "rule 2",
		File: "internal/scripts/lib/epoch.lua", Old: "if isServed or promotion then", New: "if isServed then",
		Test: explorer + "promotion-of-readers",
	},
	{
		Name: "failback-does-not-pause", Breaks: "rule 2",
		File: "internal/scripts/lib/epoch.lua", Old: "(promotion or run)", New: "run",
		Test: explorer + "promotion-and-hand-over",
	},
	{
		Name: "replica-has-the-stamp-of-its-master", Breaks: "rule 2",
		File: historyRules, Old: "h.lacksLastSave || h.isReplicated", New: "h.lacksLastSave",
		Test: explorer + "promotion-and-hand-over",
	},
	{
		Name: "first-replica-goes-unnoticed", Breaks: "rule 2",
		File: "internal/recovery/monitor/epoch.go", Old: "s.history.NeedsRefresh(c.Made)", New: "false",
		Test: explorer + "promotion-of-a-first-replica",
	},
	{
		Name: "promotion-pauses-as-briefly-as-a-restart", Breaks: "rule 2",
		File: markerRules, Old: ".Add(e.pause())", New: ".Add(Pause)",
		Test: explorer + "promotion",
	},
	{
		Name: "promotion-without-a-date-serves", Breaks: "rule 2",
		File: "internal/recovery/epoch.go", Old: "e.NeedsMarker() || ", New: "",
		Test: recoveryTable + "TestWithoutAMarkerARestartHasAPauseAndAPromotionHasNone",
	},
	{
		Name: "time-without-the-master-counts-as-pause", Breaks: "rule 1",
		File: markerRules, Old: "max(written, e.missedAt)", New: "written",
		Test: recoveryTable + "TestWhenAMarkerEndsThePause",
	},
	{
		Name: "promoted-node-completes-a-majority", Breaks: "rule 1",
		File: quorumRules, Old: "return e != nil &&", New: `return e != nil && e.Promotion == "" &&`,
		Test: explorer + "promotion-in-a-quorum",
	},

	// The marker.
	{
		Name: "each-new-process-pauses", Breaks: "rule 7",
		File: dateScript, Old: "if id == ARGV[1] and", New: "if false and",
		Test: explorer + "promotion-long-ago",
	},
	{
		Name: "marker-of-an-earlier-promotion-counts", Breaks: "rule 2",
		File: dateScript, Old: "if id == ARGV[1] and", New: "if id and",
		Test: explorer + "promotion-long-ago",
	},
	{
		Name: "failed-request-counts-as-refused-marker", Breaks: "rule 2",
		File: "internal/recovery/monitor/marker.go", Old: `return marker, "", err` + "\n", New: `return recovery.Marker{IsRejected: true}, "", nil` + "\n",
		Test: explorer + "promotion-and-deletion",
	},
	{
		Name: "marker-goes-to-any-server", Breaks: "rule 1",
		File: dateScript, Old: ")) ~= ARGV[1]", New: ")) == nil",
		Test: markerTable,
	},
	{
		Name: "marker-replaces-other-data", Breaks: "rule 2",
		File: dateScript, Old: "return 'foreign'", New: "",
		Test: markerTable,
	},
	{
		Name: "date-from-the-future-counts", Breaks: "rule 7",
		File: dateScript, Old: " and since + 0 <= now", New: "",
		Test: markerTable,
	},
	{
		Name: "marker-never-expires", Breaks: "rule 8",
		File: dateScript, Old: ", 'PX', LIFE_MS)", New: ")",
		Test: markerTable,
	},
	{
		Name: "refused-marker-pauses-each-process", Breaks: "rule 7",
		File: markerRules, Old: "case m.Since == 0:", New: "",
		Test: recoveryTable + "TestWithoutAMarkerARestartHasAPauseAndAPromotionHasNone",
	},
	{
		Name: "marker-has-only-one-name", Breaks: "rule 7",
		File: "internal/recovery/monitor/marker.go", Old: "const maxPrefixes = 4", New: "const maxPrefixes = 1",
		Test: situations + "TestOnlyTheFirstProcessPausesAfterAPromotion", Needs: "an ACL",
	},

	// The restoration.
	{
		Name: "old-master-confirms-for-its-successor", Breaks: "rule 1",
		File: "internal/recovery/epoch.go", Old: "return e.Seen.Add(oldMasterLinger)", New: "return e.Started",
		Test: explorer + "promotion-before-an-extension",
	},
	{
		Name: "old-master-answers-the-restoration", Breaks: "rule 1",
		File: "internal/node/restore.go", Old: "r.lostIn.HasReplaced(info.ReplicationID)", New: "false",
		Test: pairs + "promotion-without-renewal",
	},
	{
		Name: "watch-stays-with-the-old-master", Breaks: "rule 1",
		File: "internal/recovery/monitor/watch.go", Old: "info.Epoch != nil && mayDiffer", New: "false && mayDiffer",
		Test: explorer + "promotion-without-renewal",
	},
	{
		Name: "promotion-is-as-old-as-its-process", Breaks: "rule 7",
		File: restoreScript, Old: "micros() / 1000 - ARGV[10]", New: "3600000",
		Test: explorer + "promotion-of-permits",
	},
	{
		Name: "restoration-ignores-the-date", Breaks: "rule 5",
		File: "internal/node/recovery.go", Old: "cmp.Or(resolved, reply.Epoch)", New: "cmp.Or(reply.Epoch, resolved)",
		Test: explorer + "promotion-and-once",
	},
	{
		Name: "promoted-master-restores-its-own-grant", Breaks: "rule 8",
		File: leaseRules, Old: " && !slices.Contains(l.grantors, e.Promotion)", New: "",
		Test: explorer + "promotion-and-deletion",
	},
	{
		Name: "promoted-master-restores-late-without-fencing", Breaks: "rule 8",
		File: leaseRules, Old: "return e.pause()", New: "return counterRetention",
		Test: explorer + "promotion-without-the-holder",
	},
}

// onOldMaster has a bug for each safeguard against a master that keeps its clients, and for each one against a wrong verdict.
var onOldMaster = []Mutant{
	// What follows from the verdict.
	{
		Name: "replaced-master-grants", Breaks: "rule 1",
		File: "internal/node/recovery.go", Old: "r.trust != recovery.Trusted &&", New: "false &&",
		Test: explorer + "sentinels-and-callers",
	},
	{
		Name: "replaced-master-extends", Breaks: "rule 1",
		File: "internal/node/recovery.go", Old: "return Reply{Err: monitor.ErrReplaced}", New: "",
		Test: explorer + "sentinels-and-a-long-lease",
	},
	{
		Name: "lease-does-not-fall-back", Breaks: "rule 1",
		File: "restore.go", Old: "replaced == nil ||", New: "true ||",
		Test: explorer + "sentinels",
	},
	{
		Name: "lease-falls-back-to-a-term-that-is-not-copied", Breaks: "rule 1",
		File: "restore.go", Old: "r.terms.advance(term, replicatedBefore)", New: "r.terms.advance(term, replicatedBefore+clock.Now())",
		Test: explorer + "sentinels",
	},
	{
		Name: "replica-need-not-acknowledge", Breaks: "rule 1",
		File: staleRules, Old: "replica.Offset >= p.checkpointOffset", New: "true",
		Test: explorer + "sentinels",
	},
	{
		Name: "replica-that-has-left-need-not-acknowledge", Breaks: "rule 1",
		File: staleRules, Old: "slices.Min(times)", New: "slices.Max(times)",
		Test: recoveryTable + "TestWritesCountAsReplicatedOnceEachReplicaHasThem",
	},
	{
		Name: "copy-of-the-earlier-master-counts", Breaks: "rule 1",
		File: "restore.go", Old: "r.terms = nil", New: "for i := range r.terms { r.terms[i].seenAt = -1 }",
		Test: explorer + "sentinels-after-a-promotion",
	},
	{
		Name: "old-master-is-not-shunned", Breaks: "rule 1",
		File: staleRules, Old: ", formerID: d.id}", New: "}",
		Test: explorer + "promotion-and-a-stale-connection",
	},
	{
		Name: "old-master-is-shunned-for-ever", Breaks: "rule 7",
		File: staleRules, Old: " && now.Sub(d.latest) < failoverTime", New: "",
		Test: recoveryTable + "TestAMasterWhoseReplicaHasTakenOverDoesNotCountWhileItsSuccessorAnswers",
	},
	{
		Name: "master-grants-while-its-holders-move", Breaks: "rule 1",
		File: staleRules, Old: "case isNamed, ", New: "case ",
		Test: recoveryTable + "TestHoldersGetTimeToReachASuccessorThatIsNamed",
	},

	// The evidence.
	{
		Name: "promoted-replica-has-merely-left", Breaks: "rule 1",
		File: staleRules, Old: " && d.sentinels.arePunctual(r.Sentinels)", New: "",
		Test: recoveryTable + "TestWhenAMasterIsPresumedReplaced",
	},
	{
		Name: "silent-sentinels-are-no-evidence", Breaks: "rule 1",
		File: staleRules, Old: "d.sentinels.areSilent() || ", New: "",
		Test: explorer + "sentinels",
	},
	{
		Name: "named-successor-is-no-evidence", Breaks: "rule 1",
		File: staleRules, Old: "isNamed := slices.Contains(d.missing, named)", New: "isNamed := false",
		Test: explorer + "sentinels",
	},
	{
		Name: "silent-cluster-is-no-evidence", Breaks: "rule 1",
		File: staleRules, Old: " || d.partition.hasLasted", New: "",
		Test: recoveryTable + "TestWhenAMasterIsPresumedReplaced",
	},
	{
		Name: "late-replica-is-not-missed", Breaks: "rule 1",
		File: "internal/recovery/monitor/report.go", Old: "wholeNumber(m[4]) >= lateAfter", New: "false",
		Test: explorer + "sentinels",
	},
	{
		Name: "partition-looks-like-fewer-sentinels", Breaks: "rule 1",
		File: sentinelRules, Old: "!d.MissesReplica() && now", New: "now",
		Test: recoveryTable + "TestWhenAMasterIsPresumedReplaced",
	},
	{
		Name: "idle-process-forgets-its-sentinels", Breaks: "rule 1",
		File: sentinelRules, Old: " && now.Sub(d.latest) < refreshInterval", New: "",
		Test: pairs + "sentinels-and-a-rare-caller",
	},
	{
		Name: "new-process-has-no-doubt", Breaks: "rule 1",
		File: staleRules, Old: "d.needsClientList || followsGap", New: "d.needsClientList && followsGap",
		Test: explorer + "sentinels-and-a-rare-caller",
	},
	{
		Name: "close-ends-the-verdicts", Breaks: "rule 1",
		File: "internal/recovery/monitor/sentinels.go", Old: "maxIdle = 2 * recovery.WatchInterval", New: "maxIdle = 0",
		Test: explorer + "sentinels-after-close",
	},
	{
		Name: "crash-delays-the-hellos-of-the-successor", Breaks: "rule 1",
		File: "internal/recovery/monitor/sentinels.go", Old: "ctx.Err() == nil && stale.detector.ID() == id", New: "ctx.Err() == nil",
		Test: pairs + "sentinels-after-close",
	},

	// A wrong verdict.
	{
		Name: "replica-that-has-left-counts-as-cut-off", Breaks: "rule 7",
		File: staleRules, Old: "d.mayBeCutOff || !p.hasLeft", New: "true",
		Test: recoveryTable + "TestWhenAMasterIsPresumedReplaced",
	},
	{
		Name: "each-retry-waits-for-the-verdict", Breaks: "rule 7",
		File: "recovery.go", Old: "a.distrusted += res.Pause", New: "",
		Test: "./internal/test/explore TestACallWaitsOnlyOnceForAMasterThatIsReplaced",
	},
	{
		Name: "pause-of-writes-counts-as-silence", Breaks: "rule 7",
		File: "internal/recovery/monitor/sentinels.go", Old: "!s.polls.IsOverdue(now)", New: "true",
		Test: explorer + "sentinels-and-outages",
	},
	{
		Name: "missing-replica-is-enough", Breaks: "rule 7",
		File: staleRules, Old: "d.sentinels.areSilent() ||", New: "d.sentinels.expected > 0 ||",
		Test: explorer + "sentinels-and-outages",
	},
	{
		Name: "silent-sentinels-are-enough", Breaks: "rule 7",
		File: staleRules, Old: "if len(d.missing) == 0 {", New: "if d.sentinels.areSilent() {\nreturn Replaced\n} else if len(d.missing) == 0 {",
		Test: recoveryTable + "TestWhenAMasterIsPresumedReplaced",
	},
	{
		Name: "new-subscription-counts-as-silence", Breaks: "rule 7",
		File: sentinelRules, Old: "return s.pongs >= silentPings && ", New: "return ",
		Test: explorer + "sentinels",
	},
	{
		Name: "stall-is-evidence", Breaks: "rule 7",
		File: staleRules, Old: "asked.Sub(s.since) >= symptomTime", New: "true",
		Test: recoveryTable + "TestWhatAMasterShowsRightAfterAStallIsNoEvidence",
	},
	{
		Name: "holder-has-no-time-to-move", Breaks: "rule 7",
		File: staleRules, Old: ">= moveTime", New: ">= 0",
		Test: explorer + "sentinels-and-a-rare-caller",
	},
	{
		Name: "idle-holder-has-no-time-to-move", Breaks: "rule 7",
		File: staleRules, Old: "max(d.replicas[named].healthyAt, d.replicaLoss.since.Add(-WatchInterval))", New: "d.replicas[named].healthyAt",
		Test: explorer + "sentinels-and-a-rare-caller",
	},
	{
		Name: "evidence-outlasts-its-master", Breaks: "rule 7",
		File: staleRules, Old: "case d.id != r.ID,", New: `case d.id == "",`,
		Test: recoveryTable + "TestAVerdictEndsWithTheReplicaTheSentinelsOrAnotherMaster",
	},
	{
		Name: "hung-replica-delays-new-processes", Breaks: "rule 7",
		File: "internal/recovery/monitor/stale.go", Old: "WithClientList(active, listed)", New: "WithClientList(0, listed)",
		Test: explorer + "sentinels-and-callers",
	},
	{
		Name: "slow-masters-count-as-silent", Breaks: "rule 7",
		File: decidersScript, Old: " and now - ping > SILENCE_MS", New: "",
		Test: decidersTable,
	},
	{
		Name: "half-of-a-cluster-outvotes", Breaks: "rule 7",
		File: decidersScript, Old: "2 * silent > masters", New: "2 * silent >= masters",
		Test: decidersTable,
	},
	{
		Name: "master-without-slots-votes", Breaks: "rule 7",
		File: decidersScript, Old: " %a+ %d')", New: "')",
		Test: decidersTable,
	},
}
