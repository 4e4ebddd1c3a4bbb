package scripts_test

import (
	"time"

	"github.com/lilith/distlock/internal/scripts"
)

// guarded is an acquisition with a restart guard: the run_id that may vote, and the uptime from
// which an unknown one may.
func guarded(known, enough any) call {
	return acquire(own, short, 0).from(scripts.RestartGuardArgs, known, enough)
}

func guardedHandOver(known, enough any) call {
	const ofRelease = 3
	return handOver(own, successor, scripts.BuryIfMissing, 0).from(ofRelease+scripts.RestartGuardArgs, known, enough)
}

const century = int64(100 * 365 * 24 * time.Hour / time.Second)

var abstained = []any{"abstained", 0, runID{}, uptime{}}

// guardScenarios need INFO server in scripts, which miniredis does not support.
var guardScenarios = []scenario{
	{
		name:      "guard: an unknown node abstains if its uptime is too small",
		given:     []command{set(lock, other, long)},
		call:      guarded(scripts.None, century),
		want:      outcome{reply: abstained, lock: text(other, long)},
		redisOnly: true,
	},
	{
		name:      "guard: a restarted node abstains if its uptime is too small",
		call:      guarded("c0ffee", century),
		want:      outcome{reply: abstained},
		redisOnly: true,
	},
	{
		name:      "guard: a restarted node abstains if no uptime is enough",
		call:      guarded("c0ffee", scripts.Never),
		want:      outcome{reply: abstained},
		redisOnly: true,
	},
	{
		name:      "guard: a known node votes",
		given:     []command{set(fence, 41, short)},
		call:      guarded(runID{}, scripts.Never),
		want:      guardedGrant,
		redisOnly: true,
	},
	{
		name:      "guard: a known node votes whatever its uptime",
		given:     []command{set(fence, 41, short)},
		call:      guarded(runID{}, century),
		want:      guardedGrant,
		redisOnly: true,
	},
	{
		name:      "guard: an unknown node votes if its uptime is enough",
		given:     []command{set(fence, 41, short)},
		call:      guarded(scripts.None, 0),
		want:      guardedGrant,
		redisOnly: true,
	},
	{
		name:      "guard: a node that votes refuses another token's lock",
		given:     []command{set(lock, other, long), set(fence, 41, long)},
		call:      guarded(runID{}, scripts.Never),
		want:      outcome{reply: refused(long, other), lock: text(other, long), fence: text(41, long)},
		redisOnly: true,
	},
	{
		name:      "guard: a released token is not granted",
		given:     []command{set(scripts.TombstoneKey(lock, own), "", long)},
		call:      guarded(runID{}, scripts.Never),
		want:      outcome{reply: []any{"released"}, tombstone: text("", long)},
		redisOnly: true,
	},
	{
		name: "guard: without fencing the counter is 0",
		call: call{
			scripts.Acquire, own,
			[]string{lock, scripts.TombstoneKey(lock, own)},
			[]any{own, short, 0, scripts.None, runID{}, scripts.Never},
		},
		want:      outcome{reply: []any{"granted", 0, runID{}, uptime{}}, lock: text(own, short)},
		redisOnly: true,
	},
}

var guardedGrant = outcome{
	reply: []any{"granted", 42, runID{}, uptime{}},
	lock:  text(own, short), fence: text(42, counterTTL(short)),
}

var guardedHandOvers = []scenario{
	{
		name:      "handover: a node that abstains releases the lock",
		given:     []command{set(lock, own, long), set(fence, 41, long)},
		call:      guardedHandOver(scripts.None, century),
		want:      outcome{reply: []any{1, abstained}, fence: text(41, long)},
		again:     &outcome{reply: []any{0, abstained}, fence: text(41, long), tombstone: text("", long)},
		redisOnly: true,
	},
	{
		name:  "handover: a known node votes for the successor",
		given: []command{set(lock, own, long), set(fence, 41, long)},
		call:  guardedHandOver(runID{}, scripts.Never),
		want: outcome{
			reply: []any{1, []any{"granted", 42, runID{}, uptime{}}},
			lock:  text(successor, short), fence: text(42, counterTTL(short)),
		},
		again: &outcome{
			reply: []any{refused(short, successor), []any{"again", 42, runID{}, uptime{}}},
			lock:  text(successor, short), fence: text(42, counterTTL(short)), tombstone: text("", long),
		},
		redisOnly: true,
	},
}
