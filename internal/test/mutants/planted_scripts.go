package main

// inScripts are bugs in the Lua scripts.
var inScripts = []Mutant{
	{
		Name: "acquire-takes-a-held-lock", Breaks: "I1, one holder",
		File: "internal/scripts/acquire.lua", Old: "owner ~= ARGV[1]", New: "owner == ARGV[1]",
		Test: explorer + "race",
	},
	{
		Name: "yield-is-a-grant", Breaks: "I1, one holder",
		File: "internal/scripts/contend.lua", Old: "{'yielded', #waiting}", New: "tonumber(ARGV[3])",
		Test: explorer + "passed-on",
	},
	{
		Name: "acquire-without-expiry", Breaks: "I13",
		File: "internal/scripts/acquire.lua", Old: ", 'PX', ARGV[2])", New: ")",
		Test: scriptTable,
	},
	{
		Name: "acquire-ignores-the-tombstone", Breaks: "I4",
		File: "internal/scripts/acquire.lua", Old: "return {'released'}", New: "",
		Test: explorer + "race",
	},
	{
		Name: "restart-guard-ignored", Breaks: "I1, one holder",
		File: "internal/scripts/lib/guard.lua", Old: "and not old", New: "and false",
		Test: explorer + "guard",
	},
	{
		Name: "counter-not-raised", Breaks: "I2, rising tokens",
		File: "internal/scripts/lib/raise.lua", Old: "raised = counter + 1", New: "raised = counter",
		Test: explorer + "counters-just-ahead",
	},
	{
		Name: "counter-stands-still", Breaks: "I2, I3",
		File: "internal/scripts/lib/raise.lua", Old: "return raised\n", New: "return 1\n",
		Test: explorer + "overtaken",
	},
	{
		Name: "counter-expires-too-soon", Breaks: "I2, rising tokens",
		File: "internal/scripts/lib/raise.lua", Old: "value > now and", New: "false and",
		Test: explorer + "counters-ahead",
	},
	{
		Name: "counter-forgets-slow-clocks", Breaks: "I2, rising tokens", Needs: "a clock that is set back by a minute",
		File: "internal/scripts/lib/retention.lua",
		Old:  "FENCE_RETENTION_MS = 240000",
		New:  "FENCE_RETENTION_MS = 30000",
		Test: scriptTable,
	},
	{
		Name: "counter-beyond-exact-numbers", Breaks: "I13",
		File: "internal/scripts/lib/counter.lua", Old: "counter < MAX_COUNTER", New: "true",
		Test: scriptTable,
	},
	{
		Name: "later-owner-on-a-replica-is-ignored", Breaks: "rule 5", Needs: "a replica",
		File: "internal/scripts/lib/later.lua", Old: "counter > number + 0 and", New: "false and",
		Test: situations + "TestAReplicaEndsALeaseOnlyIfItShowsALaterGrant/a_writer/later",
	},
	{
		Name: "accept-for-another-owner", Breaks: "I2, rising tokens",
		File: "internal/scripts/accept.lua", Old: "owner ~= ARGV[1]", New: "false",
		Test: explorer + "counters-ahead",
	},
	{
		Name: "accept-below-the-counter", Breaks: "I2, rising tokens",
		File: "internal/scripts/accept.lua", Old: "counter > tonumber(ARGV[2])", New: "false",
		Test: pairs + "counters-just-ahead",
	},
	{
		Name: "extend-confirms-a-lost-lock", Breaks: "I6",
		File: "internal/scripts/extend.lua", Old: "owner} or 0", New: "owner} or 1",
		Test: explorer + "resume",
	},
	{
		Name: "extend-shortens", Breaks: "I6",
		File: "internal/scripts/extend.lua", Old: "< tonumber(ARGV[2])", New: "> 0",
		Test: explorer + "re-entry-plain",
	},
	{
		Name: "release-deletes-another-owners-lock", Breaks: "I5",
		File: "internal/scripts/release.lua", Old: "== ARGV[1]", New: "~= false",
		Test: explorer + "race",
	},
	{
		Name: "last-reader-releases-the-others", Breaks: "I15",
		File: "internal/scripts/lib/leases.lua", Old: "if rest <= 0 then", New: "if true then",
		Test: explorer + "readers",
	},
	{
		Name: "release-without-tombstone", Breaks: "I4",
		File: "internal/scripts/release.lua", Old: "bury(KEYS[2], ARGV[2])", New: "",
		Test: explorer + "race",
	},
	{
		Name: "ended-process-counts-as-notified", Breaks: "notifications",
		File: "internal/scripts/lib/queue.lua", Old: "receivers > 0", New: "true",
		Test: scriptTable,
	},
	{
		Name: "complete-sets-a-free-lock", Breaks: "I14, one success",
		File: "internal/scripts/complete.lua", Old: "if owner ~= token then", New: "if owner and owner ~= token then",
		Test: scriptTable,
	},
	{
		Name: "complete-fails-while-the-slot-moves", Breaks: "I14, one success", Needs: "a Cluster",
		File: "internal/scripts/complete.lua", Old: "'PEXPIRE', KEYS[1], ttl", New: "'DEL', KEYS[1]",
		Test: "./internal/scripts TestNoScriptFailsHalfwayWhileItsSlotMoves",
	},
	{
		Name: "foreign-set-taken-for-the-queue", Breaks: "I16, your data stays",
		File: "internal/scripts/lib/queue.lua", Old: "not isEntry(member)", New: "false",
		Test: "./internal/scripts TestNoScriptChangesForeignData/redis",
	},
	{
		Name: "foreign-number-taken-for-the-counter", Breaks: "I16, your data stays",
		File: "internal/scripts/lib/counter.lua", Old: "~= -1", New: "~= -2",
		Test: "./internal/scripts TestNoScriptChangesForeignData/redis",
	},
	{
		Name: "foreign-data-taken-for-a-success", Breaks: "I16, your data stays",
		File: "internal/scripts/lib/success.lua", Old: " and not foreign", New: "",
		Test: "./internal/scripts TestNoScriptChangesForeignData/redis",
	},
}
