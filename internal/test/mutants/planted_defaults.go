package main

const inConformance = "./internal/test/conformance TestConformance/single/"

// inDefaults has bugs in what a program gets without any setting.
var inDefaults = []Mutant{
	{
		Name: "renewed-lease-has-no-grace", Breaks: "I7",
		File: "config.go", Old: "c.Grace == 0 && isRenewed", New: "false",
		Test: locker + "TestWithAnEmptyConfigWorkOutlasts15SecondsAndHasFiveToStop",
	},
	{
		Name: "record-ends-before-the-grace", Breaks: "I14",
		File: "once.go", Old: "isOver := h.mayHaveExpired()", New: "isOver := h.leaseLeft(maxTTL) <= 0",
		Test: locker + "TestASuccessIsRecordedDuringTheGrace",
	},
	{
		Name: "early-call-skips", Breaks: "I14",
		File: "once.go", Old: "e.earliest.Sub(called) <= e.margin", New: "false",
		Test: locker + "TestAJobWhosePeriodEqualsItsScheduleRunsOnceInEachTick",
	},
	{
		Name: "waits-for-periods-add-up", Breaks: "I14",
		File: "once.go", Old: "return min(e.earliest, granted)", New: "return granted",
		Test: timeouts + "TestRoundTripsDoNotDelayAJobWhosePeriodEqualsItsSchedule",
	},
	{
		Name: "late-run-gets-a-short-period", Breaks: "I14",
		File: "once.go", Old: "granted.Sub(e.earliest) > e.margin", New: "false",
		Test: locker + "TestARunThatStartsLongAfterTheEndHasAWholePeriod",
	},
	{
		Name: "plain-uuid-counts-as-own", Breaks: "I14",
		File: "internal/owner/owner.go", Old: "!hasMark || !IsValue(value)", New: "!IsValue(value) || hasMark && false",
		Test: inConformance + "Once_does_not_wait_for_another_library",
	},
	{
		Name: "follower-waits-for-another-library", Breaks: "I14",
		File: "internal/queue/outcome.go", Old: "failure.IsForeign", New: "false",
		Test: inConformance + "Once_does_not_wait_for_another_library_behind_a_call_that_does",
	},
	{
		Name: "data-is-a-skip", Breaks: "rule 5, a true result",
		File: "do.go", Old: "!failed.isData &&", New: "",
		Test: inConformance + "data_without_an_expiry_is_no_skip",
	},
}
