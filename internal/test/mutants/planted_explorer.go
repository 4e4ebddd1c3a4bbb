package main

// forExplorer are bugs that show that the explorer needs each of its programs, and the protocol each safeguard.
var forExplorer = []Mutant{
	{
		Name: "vote-counts-twice", Breaks: "I1, one holder",
		File: "internal/quorum/tally.go", Old: "t.got[b]++", New: "t.got[b] += 2",
		Test: explorer + "two-nodes",
	},
	{
		Name: "repair-after-the-release", Breaks: "I4",
		File: "internal/node/repair.go", Old: "if n.maySetAgain(r.Value, r.IsWanted) {", New: "if true {",
		Test: explorer + "extend-quorum",
	},
	{
		Name: "repair-without-the-guard", Breaks: "I1, one holder",
		File: "handle.go", Old: "RestartGuard: h.l.cfg.RestartGuard,", New: "",
		Test: explorer + "guard-repair",
	},
	{
		Name: "extend-for-another-owner", Breaks: "I5, I6",
		File: "internal/scripts/extend.lua", Old: "if owner ~= ARGV[1] then", New: "if not owner then",
		Test: explorer + "extend",
	},
	{
		Name: "hand-over-takes-any-lock", Breaks: "I1, I5",
		File: "internal/scripts/handover.lua",
		Old:  "release(keys, {ARGV[1],",
		New:  "release(keys, {redis.call('GET', KEYS[1]) or '',",
		Test: explorer + "hand-over",
	},
	{
		Name: "hand-over-keeps-the-counter", Breaks: "I2, rising tokens",
		File: "internal/scripts/handover.lua", Old: "local readersWait =", New: "ARGV[6] = '-1'\nlocal readersWait =",
		Test: explorer + "hand-over",
	},
	{
		Name: "hand-over-without-a-tombstone", Breaks: "I4",
		File: "internal/node/handover.go", Old: "h.release.bury(n)", New: "scripts.BuryIfMissing",
		Test: explorer + "hand-over",
	},
	{
		Name: "hand-over-ignores-the-tombstone", Breaks: "I4",
		File: "internal/node/handover.go", Old: "old[1], next[1],", New: "old[1], next[1] + \"x\",",
		Test: explorer + "hand-over",
	},
	{
		Name: "hand-over-without-the-guard", Breaks: "I1, one holder",
		File: "internal/node/handover.go",
		Old:  "a := newAcquire(next)",
		New:  "a := newAcquire(next)\n\ta.guard = 0",
		Test: explorer + "hand-over-quorum",
	},
	{
		Name: "hand-over-of-any-permit", Breaks: "I15",
		File: "handover.go", Old: " || h.permit >= next.mode.Permits", New: "",
		Test: explorer + "permits",
	},
	{
		Name: "handle-forgets-its-permit", Breaks: "I15",
		File: "attempt.go", Old: "permit:      a.current.permit,", New: "",
		Test: explorer + "permits-quorum",
	},
	{
		Name: "lost-reader-is-extended", Breaks: "I15",
		File: "internal/scripts/extend_share.lua", Old: "return 0", New: "return 1",
		Test: explorer + "readers-quorum",
	},
	{
		Name: "group-watches-one-lease", Breaks: "I10, timely loss",
		File: "group.go", Old: "contextOf(parent, g.handles...)", New: "contextOf(parent, g.handles[0])",
		Test: explorer + "group",
	},
	{
		Name: "reader-admits-a-nested-writer", Breaks: "I15",
		File: "nested.go", Old: " || h.mode.Shared && !o.mode.Shared", New: "",
		Test: explorer + "re-entry",
	},
	{
		Name: "waiter-takes-an-outdated-success", Breaks: "I14",
		File: "internal/queue/outcome.go", Old: " && !f.isLastOutdated()", New: "",
		Test: "./internal/queue TestASuccessStopsOnlyTheFollowersThatJoinedBeforeItWasAskedFor",
	},
	{
		Name: "record-ends-within-its-period", Breaks: "I14, one success",
		File: "once.go", Old: "period-clock.Since(h.periodStart)", New: "period/2-clock.Since(h.periodStart)",
		Test: explorer + "once",
	},
	{
		Name: "period-counts-from-the-success", Breaks: "I14",
		File: "once.go", Old: "period-clock.Since(h.periodStart)", New: "period",
		Test: explorer + "complete",
	},
	{
		Name: "short-success-stays-while-the-slot-moves", Breaks: "I14",
		File: "internal/node/complete.go",
		Old:  "scripts.Extend.EvalOn(c.key, c.token, millis(c.ttl))",
		New:  "scripts.Complete.EvalOn(c.key, c.token, millis(c.ttl), c.completed, millis(c.ttl))",
		Test: explorer + "moving-slot-once",
	},
	{
		Name: "one-node-proves-a-success", Breaks: "I14",
		File: "internal/quorum/acquire.go", Old: " && 2*n >= len(replies)", New: "",
		Test: explorer + "once-four-nodes",
	},
	{
		Name: "one-node-tells-of-all-successes", Breaks: "I14, one success",
		File: "internal/quorum/inspect.go", Old: "lastSuccess(rd.replies)", New: "lastSuccess(rd.replies[len(rd.replies)-1:])",
		Test: explorer + "once-beyond-its-period-quorum",
	},
	{
		Name: "token-not-confirmed-by-replicas", Breaks: "I2, rising tokens",
		File: "internal/node/accept.go", Old: "return n.needsReplicas(reply)", New: "return false",
		Test: explorer + "replicas-quorum",
	},
	{
		Name: "lone-node-takes-the-hint", Breaks: "I2, rising tokens",
		File: "internal/quorum/acquire.go", Old: "s.dropHintIfAlone(&req)", New: "",
		Test: explorer + "turns",
	},
	{
		Name: "lone-node-takes-the-successors-hint", Breaks: "I2, rising tokens",
		File: "internal/quorum/lease.go", Old: "s.dropHintIfAlone(next)", New: "",
		Test: explorer + "turns-hand-over",
	},
	{
		Name: "doubt-is-ignored", Breaks: "I2, rising tokens",
		File: "internal/node/acquire.go", Old: "= x.notes.Clock,", New: "= 0,",
		Test: explorer + "turns-two-nodes",
	},
	{
		Name: "latest-clock-decides", Breaks: "I2, rising tokens",
		File: "internal/quorum/fencing.go", Old: "return candidate.earliest\n", New: "return readings[len(readings)-1].earliest",
		Test: explorer + "turns-three-nodes",
	},
	{
		Name: "no-clock-decides", Breaks: "I2, rising tokens",
		File: "internal/quorum/fencing.go", Old: "token = max(token, now)", New: "token = max(token, 1)",
		Test: explorer + "turns-five-nodes",
	},
	{
		Name: "late-hint-passes-a-slow-clock", Breaks: "I2, rising tokens",
		File: "internal/quorum/fencing.go", Old: " || now-token > node.MaxSkew.Microseconds()", New: "",
		Test: explorer + "overtaken-quorum",
	},
	{
		Name: "late-reply-sets-the-time-back", Breaks: "I2, rising tokens",
		File: "internal/quorum/fencing.go", Old: "misfits <= 1", New: "misfits <= 2",
		Test: explorer + "overtaken-five-nodes",
	},
	{
		Name: "moving-slot-accepts-any-token", Breaks: "I2, rising tokens",
		File: "internal/node/accept.go", Old: "if a.isGranted {", New: "if true {",
		Test: explorer + "moving-slot-quorum",
	},
}
