package scripts_test

import (
	"time"

	"github.com/lilith/distlock/internal/scripts"
)

const (
	completed  = own + "/completed"
	successTTL = 105 * time.Minute
)

// complete is a call that keeps the key for keep.
func complete(keep time.Duration, more ...any) call {
	keys := []string{lock, scripts.TombstoneKey(lock, own), success}
	return call{scripts.Complete, own, keys, append([]any{own, short, completed, keep}, more...)}
}

// completeAndNotify is one that also notifies waiting processes, except for the entry.
func completeAndNotify(keep time.Duration, except string) call {
	c := complete(keep, scripts.BuryIfMissing, except)
	c.keys = append(c.keys, queue)
	return c
}

// spreadSuccess is a call that spreads a success to this node.
func spreadSuccess() call {
	c := complete(long, scripts.BuryAlways)
	c.keys = c.keys[:2]
	return c
}

// recordSuccess is a call that writes the record alone, or reads it if the token is scripts.None.
func recordSuccess(token string) call {
	return call{script: scripts.Success, keys: []string{success}, args: []any{token}}
}

var completeScenarios = []scenario{
	{
		name:  "success: an earlier record is replaced",
		given: []command{set(success, other, short)},
		call:  recordSuccess(own),
		want:  outcome{reply: 1, success: text(own, successTTL)},
	},
	{
		name:  "success: a repeated request does not make the record younger",
		given: []command{set(success, own, successTTL-short)},
		call:  recordSuccess(own),
		want:  outcome{reply: 1, success: text(own, successTTL-short)},
	},
	{
		name:  "success: reading returns the age",
		given: []command{set(success, other, successTTL-short)},
		call:  recordSuccess(scripts.None),
		want:  outcome{reply: after(short), success: text(other, successTTL-short)},
	},
	{name: "success: reading creates no record", call: recordSuccess(scripts.None), want: outcome{reply: -1}},
	{
		name:  "complete: the key stays with another value, and the success is recorded",
		given: []command{set(lock, own, short), set(fence, 41, long)},
		call:  complete(long),
		want:  outcome{reply: 1, lock: text(completed, long), fence: text(41, long), success: text(own, successTTL)},
	},
	{
		name:  "complete: after the period the key is deleted",
		given: []command{set(lock, own, short)},
		call:  complete(0),
		want:  outcome{reply: 1, success: text(own, successTTL)},
	},
	{
		name:  "complete: another token's lock is refused, and nothing is recorded",
		given: []command{set(lock, other, long)},
		call:  complete(long),
		want:  outcome{reply: refused(long, other), lock: text(other, long), tombstone: text("", short)},
	},
	{
		name: "complete: a free lock is not set, and nothing is recorded",
		call: complete(long),
		want: outcome{reply: 0, tombstone: text("", short)},
	},
	{
		name:  "complete: another success is replaced",
		given: []command{set(lock, own, short), set(success, other, short)},
		call:  complete(long),
		want:  outcome{reply: 1, lock: text(completed, long), success: text(own, successTTL)},
	},
	{
		name:  "complete: a later owner keeps the lock when it is repeated",
		given: []command{set(lock, other, short), set(success, own, short)},
		call:  complete(long),
		want:  outcome{reply: 1, lock: text(other, short), success: text(own, short)},
	},
	{
		name:       "complete: all waiting processes are notified, except for the caller's",
		given:      append(queued(short, first, caller, second), set(lock, own, long)),
		subscribed: []string{first, second, caller},
		call:       completeAndNotify(long, caller),
		want: outcome{
			reply: 1, lock: text(completed, long), success: text(own, successTTL),
			message: notification(first, own) + separator + notification(second, own),
		},
		again: &outcome{reply: 1, lock: text(completed, long), success: text(own, successTTL)},
	},
	{
		name:       "complete: if the lock is free again, only the next process is notified",
		given:      append(queued(short, first, second), set(lock, own, long)),
		subscribed: []string{first, second},
		call:       completeAndNotify(0, ""),
		want:       outcome{reply: 1, success: text(own, successTTL), message: notification(first, own), queue: queueOf(short, second)},
		again:      &outcome{reply: 1, success: text(own, successTTL), queue: queueOf(short, second)},
	},
	{
		name:  "complete: a spread success replaces the lock of an attempt, and records no success",
		given: []command{set(lock, own, short)},
		call:  spreadSuccess(),
		want:  outcome{reply: 1, lock: text(completed, long), tombstone: text("", short)},
	},
	{
		name:  "release: a key that is kept after a success stays",
		given: []command{set(lock, completed, long)},
		call:  release(own, scripts.BuryIfMissing),
		want:  outcome{reply: refused(long, completed), lock: text(completed, long), tombstone: text("", short)},
	},
	{
		name: "complete: a spread success does not set a free lock",
		call: spreadSuccess(),
		want: outcome{reply: 0, tombstone: text("", short)},
	},
	{
		name:  "one key: complete keeps the key",
		given: []command{set(lock, own, short)},
		call:  alone(complete(long)),
		want:  outcome{reply: 1, lock: text(completed, long)},
	},
}
