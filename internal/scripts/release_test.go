package scripts_test

import "github.com/lilith/distlock/internal/scripts"

// release is a call that leaves out the mode that is the default.
func release(token, bury string) call {
	c := call{scripts.Release, token, []string{lock, scripts.TombstoneKey(lock, token)}, []any{token, short}}
	if bury != scripts.BuryIfMissing {
		c.args = append(c.args, bury)
	}
	return c
}

// onlyTombstone is the outcome of releasing a free lock.
var onlyTombstone = outcome{reply: 0, tombstone: text("", short)}

var releaseScenarios = []scenario{
	{
		name:  "release: the lock is deleted; a second release leaves a tombstone",
		given: []command{set(lock, own, long)},
		call:  release(own, scripts.BuryIfMissing),
		want:  outcome{reply: 1},
		again: &onlyTombstone,
	},
	{
		name:  "release: the flag leaves a tombstone in any case",
		given: []command{set(lock, anyBytes, long)},
		call:  release(anyBytes, scripts.BuryAlways),
		want:  outcome{reply: 1, tombstone: text("", short)},
		again: &onlyTombstone,
	},
	{
		name:  "release: a lock without an expiry is deleted",
		given: []command{{"SET", lock, own}},
		call:  release(own, scripts.BuryIfMissing),
		want:  outcome{reply: 1},
		again: &onlyTombstone,
	},
	{
		name:  "release: the counter stays",
		given: []command{set(lock, own, long), set(fence, 41, long)},
		call:  release(own, scripts.BuryIfMissing),
		want:  outcome{reply: 1, fence: text(41, long)},
		again: &outcome{reply: 0, fence: text(41, long), tombstone: text("", short)},
	},
	{
		name:  "release: another token's lock is refused, and a tombstone is left",
		given: []command{set(lock, "worker-12", long)},
		call:  release("worker-1", scripts.BuryIfMissing),
		want: outcome{
			reply: refused(long, "worker-12"), lock: text("worker-12", long), tombstone: text("", short),
		},
	},
	{
		name:  "release: a lock with an empty value is refused",
		given: []command{set(lock, "", long)},
		call:  release(own, scripts.BuryIfMissing),
		want:  outcome{reply: refused(long, ""), lock: text("", long), tombstone: text("", short)},
	},
	{
		name:  "release: a list that expires is refused",
		given: setList(lock, long),
		call:  release(own, scripts.BuryAlways),
		want:  outcome{reply: refused(long, ""), lock: list(long), tombstone: text("", short)},
	},
	{
		name:  "release: a list without an expiry is refused",
		given: []command{{"RPUSH", lock, "x"}},
		call:  release(own, scripts.BuryIfMissing),
		want:  outcome{reply: []any{"refused", -1, ""}, lock: list(noExpiry), tombstone: text("", short)},
	},
}
