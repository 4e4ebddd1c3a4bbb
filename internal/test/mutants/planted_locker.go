package main

// inLocker are bugs in the life of a lock: the root package, its lease, queue, retries and clock.
var inLocker = []Mutant{
	{
		Name: "grant-for-a-waiter-that-left-stays", Breaks: "I4",
		File: "handover.go", Old: "if res.Verdict == backend.Agreed {", New: "if false {",
		Test: locker + "TestAWaiterLeavesAHandOverThatHangs",
	},
	{
		Name: "grant-after-the-lease-is-accepted", Breaks: "I1, one holder",
		File: "attempt.go", Old: "case a.current.term.IsOver(now):", New: "case false:",
		Test: explorer + "renewal",
	},
	{
		Name: "permit-beyond-the-last", Breaks: "I15",
		File: "permits.go", Old: "Permits: a.mode.Permits,", New: "Permits: a.mode.Permits + 1,",
		Test: sharing,
	},
	{
		Name: "validity-without-drift", Breaks: "I7",
		File: "internal/lease/term.go", Old: "float64(ttl)*m.Drift", New: "0",
		Test: explorer + "renewal",
	},
	{
		Name: "validity-without-grace", Breaks: "I7, timely loss",
		File: "internal/lease/term.go", Old: " - m.Grace", New: "",
		Test: explorer + "renewal",
	},
	{
		Name: "renewal-ignores-a-refusal", Breaks: "I6, timely loss",
		File: "handle.go",
		Old:  "\tvar answer lease.Answer\n",
		New:  "\tvar answer lease.Answer\n\tif automatic && res.Verdict == backend.Denied {\n\t\tres.Verdict = backend.Agreed\n\t}\n",
		Test: "./internal/chaos/scenario TestLongLeasesAndALongGuardChangeNoOutcome",
	},
	{
		Name: "extension-uses-up-the-grace", Breaks: "I7, timely loss",
		File: "internal/lease/extension.go", Old: "NewTerm(ttl, l.margin)", New: "NewTerm(ttl, Margin{Drift: l.margin.Drift})",
		Test: explorer + "renewal",
	},
	{
		Name: "repair-without-grace", Breaks: "I7, timely loss",
		File: "internal/lease/term.go", Old: "+m.Grace", New: "",
		Test: locker + "TestEverySignOfALeaseEndsWithItsGrace",
	},
	{
		Name: "nested-call-outlives-the-lock", Breaks: "I10, timely loss",
		File: "nested.go", Old: "&& h.wasEndedByCaller(held)", New: "",
		Test: locker + "TestANestedDoFailsIfTheOuterCallReturnsFirst",
	},
	{
		Name: "moved-lock-without-a-tombstone", Breaks: "I4",
		File: "release.go", Old: "req.Resume, req.TTL = true,", New: "req.Resume, req.TTL = false,",
		Test: explorer + "resume-quorum",
	},
	{
		Name: "validity-from-the-answer", Breaks: "I7",
		File: "attempt.go",
		Old:  "\tnow := clock.Now()\n",
		New:  "\tnow := clock.Now()\n\ta.current.term.End = now.Add(a.l.cfg.margin(a.grace).Validity(a.ttl))\n",
		Test: explorer + "renewal",
	},
	{
		Name: "one-retry-too-many", Breaks: "I8, bounded calls",
		File: "internal/retry/plan.go", Old: "f.Failures > f.Retries && f.has", New: "f.Failures-1 > f.Retries && f.has",
		Test: locker + "TestAcquireMakesExactlyOneAndMaxRetriesAttempts",
	},
	{
		Name: "backoff-outlives-the-context", Breaks: "I8, bounded calls",
		File: "internal/queue/waiter.go", Old: "\tcase <-w.caller.Context.Done():\n", New: "",
		Test: locker + "TestTheContextEndsTheWaitWithItsErrorAndCause",
	},
	{
		Name: "backoff-beyond-the-owners-lease", Breaks: "I9",
		File: "internal/retry/backoff.go", Old: "if remaining > 0 {", New: "if false {",
		Test: locker + "TestBackoffEndsWithTheOwnersLease",
	},
	{
		Name: "split-vote-counts-as-a-failure", Breaks: "I9",
		File: "internal/retry/history.go", Old: "h.Last.Cause == Split &&", New: "false &&",
		Test: locker + "TestOneOfSeveralCallersThatStartTogetherGetsTheLock",
	},
	{
		Name: "do-ignores-the-loss", Breaks: "I10, timely loss",
		File: "do.go", Old: "err = fn(held)", New: "err = fn(context.WithoutCancel(held))",
		Test: explorer + "lead",
	},
	{
		Name: "loss-reported-late", Breaks: "I10, timely loss",
		File: "internal/lease/timer.go", Old: "-min(signalLead", New: "min(signalLead",
		Test: explorer + "extend",
	},
	{
		Name: "suspend-not-counted", Breaks: "I10, timely loss", Needs: "a suspend of the machine",
		File: "internal/clock/suspend.go",
		Old:  "return elapsed + time.Duration(t.suspended.Load()), wall",
		New:  "return elapsed, wall",
		Test: "./internal/clock TestTheKernelIsAskedIfTheClocksMoveApart",
	},
	{
		Name: "extension-from-the-answer", Breaks: "I7",
		File: "internal/lease/extension.go", Old: "\t\t\tl.term = t\n", New: "l.term = NewTerm(t.TTL, l.margin)\n",
		Test: explorer + "extend",
	},
	{
		Name: "extension-unanswered-is-a-success", Breaks: "I12",
		File: "internal/lease/extension.go", Old: "case a == Confirmed:", New: "case a == Confirmed, a == Unknown:",
		Test: locker + "TestAnUnansweredExtensionKeepsTheOldEnd",
	},
	{
		Name: "extension-revives-the-lease", Breaks: "I6",
		File: "internal/lease/extension.go", Old: "justLost = l.expireLocked()", New: "",
		Test: locker + "TestAnExtensionAnsweredAfterTheOldEndIsLost",
	},
	{
		Name: "renewal-gives-up", Breaks: "renewal",
		File: "internal/lease/timer.go", Old: "r.failures++", New: "r.next = never; return",
		Test: locker + "TestARetriedRenewalKeepsTheLease",
	},
	{
		Name: "release-overtakes-an-extension", Breaks: "I4",
		File: "internal/lease/release.go", Old: "for l.extensions.inFlight > 0 {", New: "for false {",
		Test: locker + "TestReleaseWaitsForAnExtensionInFlight",
	},
	{
		Name: "success-during-the-wait-ignored", Breaks: "I14, one success",
		File: "once.go", Old: "if err == nil && !succeeded {", New: "if err == nil {",
		Test: explorer + "once-beyond-its-period",
	},
	{
		Name: "success-confirmed-after-the-lease", Breaks: "I14, one success",
		File: "once.go", Old: "case isOver && err == nil,", New: "case false,",
		Test: locker + "TestASuccessCountsOnlyIfTheNodesConfirmItDuringTheLease",
	},
	{
		Name: "failed-run-records-a-success", Breaks: "I14, one success",
		File: "do.go", Old: "succeeded = err == nil", New: "succeeded = held.Err() == nil",
		Test: explorer + "once-after-a-failure",
	},
	{
		Name: "lead-returns-after-a-loss", Breaks: "leaders",
		File: "do.go", Old: "!errors.Is(h.Err(), ErrLost):", New: "!errors.Is(h.Err(), ErrLost) || err == nil:",
		Test: locker + "TestLeadWaitsForTheLockAgainAfterALoss",
	},
	{
		Name: "last-waiter-served-first", Breaks: "order of waiters",
		File: "internal/queue/queue.go",
		Old:  "q.head = q.followers[next]\n",
		New:  "next = len(q.followers) - 1\n\tq.head = q.followers[next]\n",
		Test: locker + "TestWaitersOfAProcessAreServedInFIFOOrder",
	},
	{
		Name: "subscription-outlives-the-queue", Breaks: "I11",
		File: "internal/queue/queue.go", Old: "\t\treturn q.unsubscribe\n", New: "",
		Test: locker + "TestTheNextHeadTakesOverTheSubscription",
	},
	{
		Name: "release-wakes-no-caller", Breaks: "I9",
		File: "internal/queue/wakeup.go",
		Old:  "(q.head, now)\n\t\tq.head.wake()",
		New:  "(q.head, now)",
		Test: locker + "TestAWaiterThatJoinsDuringAReleaseGetsTheLock",
	},
	{
		Name: "handovers-without-end", Breaks: "order of waiters",
		File: "handover.go", Old: " || h.handOvers >= maxHandOvers {", New: " {",
		Test: locker + "TestALockIsHandedOverAtMostEightTimesInARow",
	},
}
