package scripts_test

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/lilith/distlock/internal/scripts"
)

// Queue entries of waiting processes.
const (
	caller    = "pdistlock:wake:caller"
	first     = "pdistlock:wake:first"
	second    = "pdistlock:wake:second"
	gone      = "pdistlock:wake:gone"
	onCluster = "cdistlock:wake:cluster"
)

// queued is a queue of these entries, the first one the longest there. Their scores are smaller
// than the server's clock.
func queued(ttl time.Duration, entries ...string) []command {
	all := []command{}
	for i, e := range entries {
		all = append(all, command{"ZADD", queue, strconv.Itoa(i), e})
	}
	return append(all, command{"PEXPIRE", queue, ttl.Milliseconds()})
}

func queueOf(ttl time.Duration, entries ...string) content {
	return content{value: members(entries), ttl: ttl, kind: "zset"}
}

// notification is the message on the channel of an entry.
func notification(entry, token string) string { return entry[1:] + " " + token + " " + lock }

// enqueue is a call of the process that has the entry caller.
func enqueue(waited time.Duration) call {
	return call{script: scripts.Enqueue, keys: []string{lock, queue}, args: []any{caller, waited.Microseconds(), long}}
}

// notifyNext is a call that notifies the next process if the lock is free.
func notifyNext(released ...any) call {
	return call{script: scripts.Enqueue, keys: []string{lock, queue}, args: append([]any{scripts.PassOn}, released...)}
}

var enqueueScenarios = []scenario{
	{
		name:  "enqueue: the process enters the queue of a held lock",
		given: []command{set(lock, other, short)},
		call:  enqueue(0),
		want:  outcome{reply: within(short), lock: text(other, short), queue: queueOf(long, caller)},
	},
	{
		name: "enqueue: the process enters the queue of a free lock",
		call: enqueue(0),
		want: outcome{reply: -2, queue: queueOf(long, caller)},
	},
	{
		name:  "enqueue: a free lock is left to a process that has waited longer",
		given: queued(long, first),
		call:  enqueue(0),
		want:  outcome{reply: -1, queue: queueOf(long, first, caller)},
	},
	{
		name:  "enqueue: a lock without an expiry has the PTTL -1",
		given: []command{{"SET", lock, other}},
		call:  enqueue(0),
		want:  outcome{reply: -1, lock: text(other, noExpiry), queue: queueOf(long, caller)},
	},
	{
		name:       "enqueue: a new process is the last, and no process is notified",
		given:      queued(short, first, second),
		subscribed: []string{first},
		call:       enqueue(0),
		want:       outcome{reply: -1, queue: queueOf(long, first, second, caller)},
	},
	{
		name:  "enqueue: a process that has waited longer comes before one that entered earlier",
		given: append(queued(short, first), command{"ZADD", queue, "9007199254740000", second}),
		call:  enqueue(time.Hour),
		want:  outcome{reply: -1, queue: queueOf(long, first, caller, second)},
	},
	{
		name:  "enqueue: a process that has waited for a century is the first",
		given: queued(short, first, second),
		call:  enqueue(100 * 365 * 24 * time.Hour),
		want:  outcome{reply: -2, queue: queueOf(long, caller, first, second)},
	},
	{
		name:  "enqueue: a process has one entry",
		given: queued(short, caller, first),
		call:  enqueue(0),
		want:  outcome{reply: -1, queue: queueOf(long, first, caller)},
	},
	{
		name:  "enqueue: the TTL of a queue is not shortened",
		given: queued(week, first),
		call:  enqueue(0),
		want:  outcome{reply: -1, queue: queueOf(week, first, caller)},
	},
	{
		name:  "enqueue: a lock of another type is held",
		given: setList(lock, short),
		call:  enqueue(0),
		want:  outcome{reply: within(short), lock: list(short), queue: queueOf(long, caller)},
	},

	// Notifying the next process.
	{
		name:       "enqueue: if the lock is free, the next process is notified",
		given:      queued(short, first, second),
		subscribed: []string{first, second},
		call:       notifyNext(),
		want:       outcome{reply: -2, message: notification(first, ""), queue: queueOf(short, second)},
		again:      &outcome{reply: -2, message: notification(second, "")},
	},
	{
		name:       "enqueue: the message has the token that was released, if known",
		given:      queued(short, first),
		subscribed: []string{first},
		call:       notifyNext(other),
		want:       outcome{reply: -2, message: notification(first, other)},
		again:      &outcome{reply: -2},
	},
	{
		name:       "enqueue: if the lock is held, no process is notified",
		given:      append(queued(short, first), set(lock, other, long)),
		subscribed: []string{first},
		call:       notifyNext(),
		want:       outcome{reply: within(long), lock: text(other, long), queue: queueOf(short, first)},
	},
	{
		name: "enqueue: notifying creates no queue",
		call: notifyNext(),
		want: outcome{reply: -2},
	},
	{
		name:  "enqueue: notifying ignores a queue of another type",
		given: []command{set(queue, "x", long)},
		call:  notifyNext(),
		want:  outcome{reply: -2, queue: text("x", long)},
	},
}

func TestTheScoreIsTheStartOfTheWait(t *testing.T) {
	onEachServer(t, func(t *testing.T, s server) {
		r := &runner{T: t, server: s}
		r.before = r.clock()
		r.expect(-2, enqueue(time.Hour))
		r.after = r.clock()
		score := int64(s.client.ZScore(context.Background(), queue, caller).Val())
		r.match(now{}, score+time.Hour.Microseconds(), "score")
	})
}
