package scripts_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/scripts"
)

// handOver is a call with fencing. The holder's TTL is long and the successor's is short.
func handOver(from, to, bury string, hint any) call {
	return call{
		script: scripts.HandOver, token: from,
		keys: []string{lock, scripts.TombstoneKey(lock, from), scripts.TombstoneKey(lock, to), waitingReaders, queue, fence},
		args: []any{from, long, bury, to, short, hint},
	}
}

func handOverUnfenced(from, to string) call {
	c := handOver(from, to, scripts.BuryIfMissing, 0)
	c.keys = c.keys[:5]
	return c
}

// handOverScenario is a hand-over that succeeds and is then repeated: the successor keeps the lock.
func handOverScenario(name string, c call, counter int, given ...command) scenario {
	first := outcome{
		reply: []any{1, counter},
		lock:  text(successor, short), fence: text(counter, counterTTL(short)),
	}
	again := first
	again.reply = []any{refused(short, successor), []any{"again", counter}}
	again.tombstone = text("", long)
	return scenario{name: "handover: " + name, given: given, call: c, want: first, again: &again}
}

var handOverScenarios = append([]scenario{
	handOverScenario("the successor gets the lock with a larger counter and its own TTL",
		handOver(own, successor, scripts.BuryIfMissing, 0), 42, set(lock, own, long), set(fence, 41, short)),
	handOverScenario("the hint applies to the successor's counter",
		handOver(own, successor, scripts.BuryIfMissing, -1000), 1000, set(lock, own, long), set(fence, 41, short)),
	handOverScenario("a lock without an expiry gets one",
		handOver(own, successor, scripts.BuryIfMissing, 0), 42, command{"SET", lock, own}, set(fence, 41, short)),
	handOverScenario("a token may have any bytes",
		handOver(anyBytes, successor, scripts.BuryIfMissing, 0), 42, set(lock, anyBytes, long), set(fence, 41, short)),
	{
		name:  "handover: the flag leaves a tombstone in any case",
		given: []command{set(lock, own, long), set(fence, 41, short)},
		call:  handOver(own, successor, scripts.BuryAlways, 0),
		want: outcome{
			reply: []any{1, 42},
			lock:  text(successor, short), fence: text(42, counterTTL(short)), tombstone: text("", long),
		},
		again: &outcome{
			reply: []any{refused(short, successor), []any{"again", 42}},
			lock:  text(successor, short), fence: text(42, counterTTL(short)), tombstone: text("", long),
		},
	},
	{
		name:  "handover: the successor gets a free lock",
		given: []command{set(fence, 41, short)},
		call:  handOver(own, successor, scripts.BuryIfMissing, 0),
		want: outcome{
			reply: []any{0, 42},
			lock:  text(successor, short), fence: text(42, counterTTL(short)), tombstone: text("", long),
		},
		again: &outcome{
			reply: []any{refused(short, successor), []any{"again", 42}},
			lock:  text(successor, short), fence: text(42, counterTTL(short)), tombstone: text("", long),
		},
	},
	{
		name:  "handover: another token's lock is refused to both",
		given: []command{set(lock, "worker-12", long), set(fence, 41, long)},
		call:  handOver("worker-1", successor, scripts.BuryIfMissing, 1000),
		want: outcome{
			reply: []any{refused(long, "worker-12"), refused(long, "worker-12")},
			lock:  text("worker-12", long), fence: text(41, long), tombstone: text("", long),
		},
	},
	{
		name:  "handover: a released successor is not granted, and the lock is free",
		given: []command{set(lock, own, long), set(scripts.TombstoneKey(lock, successor), "", short)},
		call:  handOver(own, successor, scripts.BuryIfMissing, 1000),
		want:  outcome{reply: []any{1, []any{"released"}}, successorTombstone: text("", short)},
		again: &outcome{
			reply:     []any{0, []any{"released"}},
			tombstone: text("", long), successorTombstone: text("", short),
		},
	},
	{
		name:  "handover: a late copy does not shorten the successor's extended lease",
		given: []command{set(lock, successor, week), set(fence, 42, week)},
		call:  handOver(own, successor, scripts.BuryIfMissing, 0),
		want: outcome{
			reply: []any{refused(week, successor), []any{"again", 42}},
			lock:  text(successor, week), fence: text(42, week), tombstone: text("", long),
		},
	},
	{
		name:  "handover: a token may succeed itself",
		given: []command{set(lock, own, long), set(fence, 41, short)},
		call:  handOver(own, own, scripts.BuryIfMissing, 0),
		want:  outcome{reply: []any{1, 42}, lock: text(own, short), fence: text(42, counterTTL(short))},
		again: &outcome{reply: []any{1, 43}, lock: text(own, short), fence: text(43, counterTTL(short))},
	},
	{
		name:       "handover: no process is notified, and without fencing the counter is ignored",
		given:      append(queued(short, first), set(lock, own, long), set(fence, "malformed", long)),
		subscribed: []string{first},
		call:       handOverUnfenced(own, successor),
		want: outcome{
			reply: []any{1, 0},
			lock:  text(successor, short), fence: text("malformed", long), queue: queueOf(short, first),
		},
		again: &outcome{
			reply: []any{refused(short, successor), []any{"again", 0}},
			lock:  text(successor, short), fence: text("malformed", long), queue: queueOf(short, first), tombstone: text("", long),
		},
	},
	{
		name:  "handover: a list that expires is refused to both",
		given: setList(lock, long),
		call:  handOver(own, successor, scripts.BuryIfMissing, 0),
		want:  outcome{reply: []any{refused(long, ""), refused(long, "")}, lock: list(long), tombstone: text("", long)},
	},
	{
		name:  "handover: a list without an expiry is refused, and an error of the acquisition",
		given: []command{{"RPUSH", lock, "x"}},
		call:  handOver(own, successor, scripts.BuryIfMissing, 0),
		want: outcome{
			reply: []any{[]any{"refused", -1, ""}, typeError},
			lock:  list(noExpiry), tombstone: text("", long),
		},
	},
	{
		name:  "handover: a counter of another type is an error of the acquisition alone",
		given: append(setList(fence, long), set(lock, own, long)),
		call:  handOver(own, successor, scripts.BuryIfMissing, 0),
		want:  outcome{reply: []any{1, failed("WRONGTYPE")}, fence: list(long)},
		again: &outcome{reply: []any{0, failed("WRONGTYPE")}, fence: list(long), tombstone: text("", long)},
	},
	{
		name:  "handover: a malformed counter is an error of the acquisition alone",
		given: []command{set(lock, own, long), set(fence, "malformed", long)},
		call:  handOver(own, successor, scripts.BuryIfMissing, 0),
		want:  outcome{reply: []any{1, failed("WRONGTYPE " + fence)}, fence: text("malformed", long)},
		again: &outcome{
			reply: []any{0, failed("WRONGTYPE " + fence)},
			fence: text("malformed", long), tombstone: text("", long),
		},
	},
	{
		name:  "handover: an error of redis.call in the acquisition does not undo the release",
		given: []command{set(lock, own, long)},
		call: call{
			script: scripts.HandOver, token: own,
			keys: []string{lock, scripts.TombstoneKey(lock, own), scripts.TombstoneKey(lock, successor), waitingReaders, queue},
			args: []any{own, long, scripts.BuryIfMissing, successor, 0},
		},
		want:      outcome{reply: []any{1, failed("ERR invalid expire time")}},
		again:     &outcome{reply: []any{0, failed("ERR invalid expire time")}, tombstone: text("", long)},
		redisOnly: true, // miniredis puts a prefix before an error of redis.call
	},
}, guardedHandOvers...)

// TestLateCopiesOfHandOversChangeNothing repeats hand-overs whose successors have since handed
// the lock over or released it.
func TestLateCopiesOfHandOversChangeNothing(t *testing.T) {
	onEachServer(t, func(t *testing.T, s server) {
		r := &runner{T: t, server: s}
		r.do(set(fence, 1, short)...)
		r.expect(2, acquire("a", long, 0))
		r.expect([]any{1, 3}, handOver("a", "b", scripts.BuryIfMissing, 0))
		r.expect([]any{1, 4}, handOver("b", "c", scripts.BuryAlways, 0))
		r.expect([]any{refused(short, "c"), refused(short, "c")}, handOver("a", "b", scripts.BuryIfMissing, 0))
		r.expect(refused(short, "c"), acquire("b", short, 0))
		r.expect(1, release("c", scripts.BuryAlways))
		r.expect([]any{0, []any{"released"}}, handOver("b", "c", scripts.BuryAlways, 0))
		r.expect([]any{0, []any{"released"}}, handOver("a", "b", scripts.BuryIfMissing, 0))
		r.expect([]any{"", -2, 4, -1}, inspect)
		r.expect(5, acquire("d", long, 0))
		require.Empty(t, r.keysWithoutExpiry())
	})
}
