package scripts_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/scripts"
)

// alone returns the call with the lock's key alone, as it is made while a Cluster moves the slot.
func alone(c call) call {
	c.keys = c.keys[:1]
	return c
}

var oneKeyScenarios = []scenario{
	{
		name:  "one key: acquire sets the lock without the tombstone and the counter",
		given: []command{set(scripts.TombstoneKey(lock, own), "", long), set(fence, 41, long)},
		call:  alone(acquire(own, short, 1000)),
		want:  outcome{reply: 0, lock: text(own, short), fence: text(41, long), tombstone: text("", long)},
	},
	{
		name:  "one key: acquire is refused by another token's lock",
		given: []command{set(lock, other, long)},
		call:  alone(acquire(own, short, 1000)),
		want:  outcome{reply: refused(long, other), lock: text(other, long)},
	},
	{
		name:      "one key: acquire with a restart guard",
		call:      alone(guarded(runID{}, scripts.Never)),
		want:      outcome{reply: []any{"granted", 0, runID{}, uptime{}}, lock: text(own, short)},
		redisOnly: true,
	},
	{
		name:  "one key: extend leaves the counter alone",
		given: []command{set(lock, own, short), set(fence, 41, short)},
		call:  alone(extend(own, long)),
		want:  outcome{reply: 1, lock: text(own, long), fence: text(41, short)},
	},
	{
		name:  "one key: release deletes the lock and leaves no tombstone",
		given: []command{set(lock, own, short)},
		call:  alone(release(own, scripts.BuryAlways)),
		want:  outcome{reply: 1},
		again: &outcome{reply: 0},
	},
	{
		name:  "one key: release leaves another token's lock alone",
		given: []command{set(lock, other, short)},
		call:  alone(release(own, scripts.BuryAlways)),
		want:  outcome{reply: refused(short, other), lock: text(other, short)},
	},
	{
		name:  "one key: complete shortens a key that is marked already",
		given: []command{set(lock, completed, long)},
		call:  call{scripts.Complete, own, []string{lock}, []any{completed, long, completed, short}},
		want:  outcome{reply: 1, lock: text(completed, short)},
	},
	{
		name:  "one key: inspect returns no counter",
		given: []command{set(lock, other, short), set(fence, 41, short)},
		call:  alone(inspect),
		want:  outcome{reply: []any{other, within(short), 0, -1}, lock: text(other, short), fence: text(41, short)},
	},
}

func TestScriptsOfOneKeyMakeALeaseWithAFencingToken(t *testing.T) {
	onEachServer(t, func(t *testing.T, s server) {
		r := &runner{T: t, server: s}
		r.do(set(fence, 41, short)...)
		r.expect(0, alone(acquire(own, short, 0)))
		r.expect(42, raise(0, short))
		r.expect([]any{"again", 0}, alone(acquire(own, short, 0)))
		r.expect(1, alone(extend(own, long)))
		r.expect([]any{own, within(long), 42, -1}, inspect)
		r.expect(1, alone(release(own, scripts.BuryIfMissing)))
		r.expect(43, acquire(other, short, 0))
		require.Empty(t, r.keysWithoutExpiry())
	})
}
