package main

// Beginnings of a Mutant.Test.
const (
	planTable = "./internal/retry TestThePlanOfACall/" // the name of a row follows
	inQueue   = "./internal/queue "
)

// forWaiting has a bug for each state of a wait, and turns off each of its refinements. A refinement that no test
// misses should be deleted.
var forWaiting = []Mutant{
	// The states of a wait.
	{
		Name: "wait-ends-without-a-last-try", Breaks: "rule 6, its own bound",
		File: "internal/retry/plan.go",
		Old:  "case isOutOfTime && (f.hasAskedAtEndOfWait() || f.Queue.SkipsLastTry):",
		New:  "case isOutOfTime:",
		Test: locker + "TestAWaitEndsWithALastTry",
	},
	{
		Name: "split-last-try-is-not-repeated", Breaks: "rule 7, progress",
		File: "internal/retry/plan.go", Old: "case hasHadLastTry && f.IsInTiebreak():", New: "case false:",
		Test: locker + "TestAVoteThatStaysSplitIsHeldAfterANodeTimeout",
	},
	{
		Name: "split-vote-has-the-backoff", Breaks: "rule 7, progress",
		File: "internal/retry/plan.go", Old: "case f.IsInTiebreak():", New: "case false:",
		Test: planTable + "a_split_vote_is_repeated_soon",
	},
	{
		Name: "lost-notification-costs-two-seconds", Breaks: "rule 7, progress",
		File: "internal/retry/plan.go",
		Old:  "case isHead && awaitsRelease && !f.mustFollowBackoff():",
		New:  "case isHead && awaitsRelease && false:",
		Test: locker + "TestEachKindOfLockIsTakenWithinASecondIfAllNotificationsAreLost",
	},
	{
		Name: "waiter-without-notifications-backs-off", Breaks: "rule 7, progress",
		File: "internal/retry/plan.go", Old: "getsNoNotification && !f.MaxRetryDelayIsSet", New: "getsNoNotification && false",
		Test: locker + "TestAWaiterPollsOnlyIfNoNotificationWillCome",
	},
	{
		Name: "end-of-an-outage-is-noticed-late", Breaks: "rule 7, progress",
		File: "internal/retry/plan.go", Old: "if !f.mustFollowBackoff() {", New: "if false {",
		Test: planTable + "a_long_wait_notices_its_end_soon",
	},
	{
		Name: "waiter-polls-during-the-guard", Breaks: "rule 9, no more load",
		File: "internal/retry/plan.go", Old: "case last.InGuard &&", New: "case false &&",
		Test: "./internal/test/explore TestAWaiterSleepsThroughTheGuardAndWakesAtItsEnd",
	},

	// The refinements of a plan.
	{
		Name: "notified-waiter-retries-early", Breaks: "rule 9, no more load",
		File: "internal/retry/plan.go", Old: "if f.CanSkipEarlyRetries() &&", New: "if false &&",
		Test: locker + "TestAWaiterAsksAsOftenAsCanHelp",
	},
	{
		Name: "standby-keeps-its-jitter", Breaks: "rule 9, no more load",
		File: "internal/retry/plan.go", Old: "> reduceJitterAfter", New: "> Forever",
		Test: planTable + "a_standby_has_little",
	},
	{
		Name: "lone-head-makes-further-attempts", Breaks: "I8, bounded calls",
		File: "internal/retry/plan.go", Old: "if f.Queue.IsAlone &&", New: "if false &&",
		Test: locker + "TestAcquireMakesExactlyOneAndMaxRetriesAttempts",
	},
	{
		Name: "head-sleeps-beyond-its-budget", Breaks: "rule 6, its own bound",
		File: "internal/retry/plan.go", Old: "f.Failures > f.Retries && budget > 0", New: "false",
		Test: locker + "TestLostRacesDoNotEndAWaitEarly",
	},
	{
		Name: "newcomer-inherits-a-long-backoff", Breaks: "rule 6, its own bound",
		File: "internal/retry/plan.go", Old: "; n > 0 {", New: "; false {",
		Test: locker + "TestACallWithLittleTimeKeepsItsEarlyAttempts",
	},
	{
		Name: "follower-leaves-during-an-attempt", Breaks: "rule 6, its own bound",
		File: "internal/retry/plan.go", Old: "f.Queue.AskedAt != 0 &&", New: "false &&",
		Test: planTable + "and_for_an_attempt_that_began_in_time",
	},
	{
		Name: "tiebreak-lasts-a-long-node-timeout", Breaks: "rule 6, its own bound",
		File: "internal/retry/history.go", Old: "min(nodeTimeout, max(enoughSplitTime,", New: "min(nodeTimeout, max(Forever,",
		Test: "./internal/retry TestSplitVotesCountOnlyAfterTheTiebreak",
	},

	// The refinements of a call.
	{
		Name: "each-single-try-settles-a-split-vote", Breaks: "rule 10, never worse than a plain lock",
		File: "wait.go", Old: "needsOwnAttempt := ", New: "needsOwnAttempt := true || ",
		Test: inPlay + "TestOneKeyOnAQuorumKeepsServingInARush",
	},
	{
		Name: "single-tries-of-groups-defeat-each-other", Breaks: "rule 10, never worse than a plain lock",
		File: "group.go", Old: "size = 1\n", New: "",
		Test: inPlay + "TestOneKeyOnAQuorumKeepsServingInARush",
	},
	{
		Name: "process-races-the-waiter-that-it-notified", Breaks: "order of waiters",
		File: "wait.go", Old: "if a.turn.PassedOn {", New: "if false {",
		Test: locker + "TestAProcessYieldsAgainOnceAnotherHasHadTheLock",
	},
	{
		Name: "waiter-subscribes-at-failing-nodes", Breaks: "rule 9, no more load",
		File: "wait.go", Old: "&& !last.TimedOut {", New: "&& false {",
		Test: "./internal/test/explore TestAWaiterSleepsThroughTheGuardAndWakesAtItsEnd",
	},
	{
		Name: "hang-behind-the-head-is-not-reported", Breaks: "rule 5, a true result",
		File: "wait.go", Old: "!= nil && isUnanswered:", New: "!= nil && isUnanswered && false:",
		Test: locker + "TestADeadlineDoesNotHideAnOutage",
	},
	{
		Name: "short-last-try-blames-the-node-timeout", Breaks: "rule 5, a true result",
		File: "failure.go", Old: "if !isShortRepeat {", New: "if !isShortRepeat || true {",
		Test: locker + "TestAShortLastTryDoesNotReplaceTheErrorOfALongAttempt",
	},
	{
		Name: "reader-announces-itself-during-the-guard", Breaks: "rule 9, no more load",
		File: "shared.go", Old: " && !last.InGuard", New: "",
		Test: "./internal/test/explore TestAWaiterSleepsThroughTheGuardAndWakesAtItsEnd",
	},
	{
		Name: "long-lease-begins-no-pause", Breaks: "order of waiters",
		File: "release.go", Old: "if kept < maxKept {", New: "if true {",
		Test: locker + "TestALongLeaseIsReleasedAndLeftToTheProcessThatWaits",
	},
	{
		Name: "permit-is-guessed-only-once", Breaks: "rule 9, no more load",
		File: "permits.go", Old: "if round == 1 &&", New: "if false &&",
		Test: locker + "TestFewCallsReadAllPermitsOfAnEmptySemaphore",
	},
	{
		Name: "search-reads-all-permits", Breaks: "rule 9, no more load",
		File: "permits.go", Old: "= enoughPermits, ", New: "= 0, ",
		Test: situations + "TestABurstOnALargeSemaphoreCostsFewCommands",
	},

	// The refinements of a queue.
	{
		Name: "new-caller-waits-for-the-backoff-of-the-head", Breaks: "rule 6, its own bound",
		File: "internal/queue/queue.go", Old: "q.attemptBy(start)", New: "",
		Test: locker + "TestANewCallerEndsALongBackoff",
	},
	{
		Name: "short-ttl-blocks-its-followers", Breaks: "rule 6, its own bound",
		File: "internal/queue/queue.go", Old: "case q.last.Cause == retry.Unanswered:", New: "case false:",
		Test: locker + "TestAShortTTLDoesNotBlockTheWaitersBehind",
	},
	{
		Name: "head-without-time-keeps-its-place", Breaks: "rule 10, never worse than a plain lock",
		File: "internal/queue/queue.go", Old: "q.replaceHead(hasTime)", New: "",
		Test: inPlay + "TestOneKeyOnAQuorumKeepsServingInARush",
	},
	{
		Name: "each-wait-of-a-crowd-has-a-last-try", Breaks: "rule 10, never worse than a plain lock",
		File: "internal/queue/overload.go", Old: "return isOneOfMany &&", New: "return false && isOneOfMany &&",
		Test: inQueue + "TestFromTheThirdWaitThatRunsOutFollowersShareARecentResult",
	},
	{
		Name: "crowd-shares-an-old-result", Breaks: "rule 5, a true result",
		File: "internal/queue/overload.go", Old: " && isFresh", New: " && (isFresh || true)",
		Test: inQueue + "TestFromTheThirdWaitThatRunsOutFollowersShareARecentResult",
	},
	{
		Name: "next-head-outsleeps-a-short-lease", Breaks: "I9",
		File: "internal/queue/outcome.go", Old: "q.head.caller.TTL, 0)", New: "0, 0)",
		Test: locker + "TestAWaiterGetsTheLockWhenALeaseOfItsProcessExpires",
	},
	{
		Name: "spare-permits-are-not-offered", Breaks: "rule 7, progress",
		File: "internal/queue/invite.go", Old: "case len(spare) > 0:", New: "case false:",
		Test: inQueue + "TestEachSparePermitGoesToOneFollower",
	},
	{
		Name: "pause-outlasts-the-context", Breaks: "rule 6, its own bound",
		File: "internal/queue/waiter.go", Old: "w.mustSkipPause(now) ||", New: "",
		Test: locker + "TestACallerWithADeadlineDoesNotPausePastIt",
	},
	{
		Name: "process-pauses-although-the-lock-was-free", Breaks: "rule 10, never worse than a plain lock",
		File: "internal/queue/streak.go", Old: "if s.released != 0 {", New: "if false {",
		Test: locker + "TestAPollingProcessLeavesTheLockFreeForAFifthOfTheTime",
	},
	{
		Name: "streak-outlasts-the-turn-of-another-process", Breaks: "order of waiters",
		File: "internal/queue/wakeup.go", Old: "t.streaks.refuse(key, clock.Now())", New: "",
		Test: locker + "TestAProcessYieldsAgainOnceAnotherHasHadTheLock",
	},
	{
		Name: "release-wakes-each-unpipelined-caller", Breaks: "rule 9, no more load",
		File: "internal/queue/wakeup.go", Old: "< few &&", New: "< few<<20 &&",
		Test: locker + "TestWithoutPipeliningEachWaiterAsksForItself",
	},

	// The refinements of the Store.
	{
		Name: "waiter-relies-on-a-subscription-that-failed", Breaks: "rule 7, progress",
		File: "internal/quorum/wakeup.go", Old: "if req.BackupDelay > 0 {", New: "if false {",
		Test: situations + "TestAWaiterThatMayNotSubscribeKeepsItsEarlyAttempts",
	},
	{
		Name: "rollback-wakes-its-own-reader", Breaks: "rule 9, no more load",
		File: "internal/quorum/rollback.go", Old: "staysQuiet := ", New: "staysQuiet := false && ",
		Test: inPlay + "TestFiguresStayWithinTheirLimits",
	},
	{
		Name: "rollback-goes-to-nodes-that-refuse", Breaks: "rule 9, no more load",
		File: "internal/quorum/rollback.go", Old: "case isMissing(r) &&", New: "case false &&",
		Test: "./internal/quorum TestWhatTheStoreSendsAfterTheReplies",
	},
}
