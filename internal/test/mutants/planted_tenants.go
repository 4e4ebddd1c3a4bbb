package main

const inTimeouts = "./internal/test/timeouts "

// forTenants are bugs behind a hook that names keys by the caller's context.
var forTenants = []Mutant{
	{
		Name: "first-pipeline-has-one-tenant", Breaks: "rule 1, one holder",
		File: "internal/transport/command.go", Old: "c.isWithheld || ", New: "",
		Test: inTimeouts + "TestEachRequestOfABurstReachesItsOwnTenant",
	},
	{
		Name: "unseen-tenant-counts-as-harmless", Breaks: "rule 1, one holder",
		File: "internal/transport/hooks.go", Old: "!n.renames && in.has(x) && in.has(y)", New: "!n.renames",
		Test: inTimeouts + "TestATenantThatArrivesAfterManyOtherCallsGetsItsOwnLocks",
	},
	{
		Name: "hand-over-to-another-tenant", Breaks: "rule 1, one holder",
		File: "handover.go", Old: "!h.l.sameKeys(ctx, next.ctx)", New: "false",
		Test: inTimeouts + "TestALockIsNotHandedOverToAnotherTenant",
	},
	{
		Name: "failure-counts-for-another-tenant", Breaks: "rule 5, a true result",
		File: "internal/queue/outcome.go", Old: "\tw.table.moveStrangers(q)\n", New: "",
		Test: inTimeouts + "TestOnceDoesNotSkipAJobThatAnotherTenantHasDone",
	},
	{
		Name: "grant-holds-up-another-tenant", Breaks: "rule 6, its own bound",
		File: "internal/queue/outcome.go", Old: "if w.state == Attempt {", New: "if false {",
		Test: inTimeouts + "TestTenantsWithOneKeyDoNotWaitForEachOther",
	},
	{
		Name: "tenants-take-the-whole-pool", Breaks: "rule 9, no more load",
		File: "internal/transport/pool.go", Old: "if l.sender.client.KeysVary() {", New: "if false {",
		Test: inTimeouts + "TestTenantsLeaveTheProgramAThirdOfThePoolInAStall",
	},
	{
		Name: "request-ids-end-all-pipelines", Breaks: "rule 10, never worse than a plain lock",
		File: "internal/transport/hooks.go", Old: "n.hasRenamed() && ", New: "n != nil && ",
		Test: inTimeouts + "TestCallsShareTheirPipelinesAndQueuesUnlessTheContextNamesTheKeys",
	},
}
