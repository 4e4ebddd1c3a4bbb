package main

const (
	failoverScript = "internal/scripts/lib/failover.lua"
	markerScript   = "internal/scripts/lib/marker.lua"
	situations     = "./internal/test/situations "
)

// inFailoverGuard has a bug for each step of the rule in design/guards.md.
var inFailoverGuard = []Mutant{
	{
		Name: "failover-guard-ignored", Breaks: "I1, one holder",
		File: "internal/scripts/lib/guard.lua", Old: "ARGV[8] ~= 'none' then", New: "ARGV[8] ~= 'none' and not table.remove(KEYS) then",
		Test: explorer + "failover-quorum",
	},
	{
		Name: "failover-guard-not-for-readers", Breaks: "I15",
		File: "internal/node/acquire.go", Old: "&& !a.unguarded }", New: "&& !a.unguarded && !owner.IsShared(a.token) }",
		Test: explorer + "failover-kinds",
	},
	{
		Name: "missing-marker-starts-no-guard", Breaks: "I1, one holder",
		File: failoverScript, Old: "marker.since = now", New: "marker.since = marker.guard > 0 and now or 0",
		Test: explorer + "failover",
	},
	{
		Name: "marker-of-another-master-counts", Breaks: "I1, one holder",
		File: markerScript, Old: "string.find(info, 'master_replid:' .. id, 1, true)", New: "id ~= 'none'",
		Test: explorer + "failover",
	},
	{
		Name: "marker-has-the-run-id", Breaks: "I1, one holder",
		File: markerScript, Old: "redis.call('INFO', 'replication')",
		New:  "string.gsub(redis.call('INFO', 'server'), 'run_id', 'master_replid') .. redis.call('INFO', 'replication')",
		Test: explorer + "failover",
	},
	{
		Name: "marker-from-the-future-counts", Breaks: "rule 7",
		File: markerScript, Old: "since <= now and ", New: "",
		Test: situations + "TestAMarkerFromTheFutureStartsTheGuardAgain",
	},
	{
		Name: "guard-counts-without-replicas", Breaks: "I1, one holder",
		File: failoverScript, Old: "isUnlisted or replicas < needed", New: "false",
		Test: explorer + "failover",
	},
	{
		Name: "unlisted-replicas-need-not-confirm", Breaks: "I1, one holder",
		File: "internal/node/failover.go", Old: "id, _ := res.Value.(string); res.Err == nil", New: "id, _ := res.Value.(string); true",
		Test: explorer + "failover-unlisted",
	},
	{
		Name: "replicas-of-another-master-start-the-guard", Breaks: "I1, one holder",
		File: "internal/scripts/start_guard.lua", Old: " and marker.nextID == ARGV[1]", New: "",
		Test: situations + "TestTheReplicasOfAnotherMasterDoNotStartTheFailoverGuard",
	},
	{
		Name: "lone-master-writes-no-marker", Breaks: "rule 7",
		File: failoverScript, Old: "replicas < needed", New: "replicas < needed if isAlone then return {'alone', replicas} end",
		Test: situations + "TestADemotedMasterAnswersReadOnlyInsteadOfAbstaining",
	},
	{
		Name: "failover-guard-too-short", Breaks: "I1, one holder",
		File: failoverScript, Old: "now <= marker.since + guard", New: "now <= marker.since + guard * 0.8",
		Test: explorer + "failover",
	},
	{
		Name: "longer-guard-of-the-marker-ignored", Breaks: "I1, one holder",
		File: failoverScript, Old: "math.max(guard, marker.guard)", New: "guard",
		Test: explorer + "failover-two-guards",
	},
	{
		Name: "longer-guard-not-written-to-the-marker", Breaks: "I1, one holder",
		File: failoverScript, Old: "marker.isRunning and guard > marker.guard", New: "false",
		Test: explorer + "failover-two-guards",
	},
	{
		Name: "longer-guard-stops-the-others-again", Breaks: "rule 7",
		File: failoverScript, Old: "marker.isRunning and guard > marker.guard", New: "guard > marker.guard",
		Test: situations + "TestALongerGuardDoesNotStartAFinishedOneAgain",
	},
	{
		Name: "renewal-overlooks-a-third-replica", Breaks: "rule 5",
		File: "internal/scripts/lib/extended.lua", Old: "if ARGV[7] then", New: "if false then",
		Test: situations + "TestEachGrantAndExtensionWarnsOfTooManyReplicas/plain",
	},
	{
		Name: "lease-outlasts-the-failover-guard", Breaks: "I1, one holder",
		File: "config.go", Old: "ttl > c.FailoverGuard", New: "false",
		Test: explorer + "failover",
	},
	{
		Name: "no-failover-guard-while-the-slot-moves", Breaks: "I1, one holder", Needs: "a Cluster",
		File: "internal/node/acquire.go", Old: "return slotIsMoving, nil", New: "e = a.base",
		Test: situations + "TestTheFailoverGuardCoversAMovingSlot",
	},
}
