package scripts_test

import (
	"strings"
	"time"

	"github.com/lilith/distlock/internal/scripts"
)

// acquire is a call with fencing.
func acquire(token string, ttl time.Duration, hint any) call {
	keys := []string{lock, scripts.TombstoneKey(lock, token), fence}
	return call{scripts.Acquire, token, keys, []any{token, ttl, hint}}
}

func acquireUnfenced(ttl time.Duration) call {
	keys := []string{lock, scripts.TombstoneKey(lock, own)}
	return call{scripts.Acquire, own, keys, []any{own, ttl}}
}

// granted is the outcome of acquire(own, short, ...) with this counter.
func granted(counter any) outcome {
	return outcome{reply: counter, lock: text(own, short), fence: text(counter, counterTTL(short))}
}

// anyBytes is a token with bytes that are special to a protocol, a pattern or a key.
const anyBytes = "\x00\r\n$5 {tag} %s \"'\\ \xff\xfe ü"

const typeError = failed("WRONGTYPE " + lock + " is no lock")

var acquireScenarios = []scenario{
	{
		name:  "acquire: a free lock is set and the counter is raised",
		given: []command{set(fence, 41, short)},
		call:  acquire(own, short, 0),
		want:  granted(42),
	},
	{
		name:  "acquire: another token's lock is refused with its PTTL and token",
		given: []command{set(lock, other, long), set(fence, 41, long)},
		call:  acquire(own, short, 1000),
		want:  outcome{reply: refused(long, other), lock: text(other, long), fence: text(41, long)},
	},
	{
		name:  "acquire: a lock without an expiry is refused and keeps none",
		given: []command{{"SET", lock, other}},
		call:  acquire(own, short, 0),
		want:  outcome{reply: []any{"refused", -1, other}, lock: text(other, noExpiry)},
	},
	{
		name:  "acquire: a repeated token gets the same counter",
		given: []command{set(lock, own, short), set(fence, 41, long)},
		call:  acquire(own, short, scripts.None),
		want:  outcome{reply: []any{"again", 41}, lock: text(own, short), fence: text(41, long)},
	},
	{
		name:  "acquire: a repeated token does not shorten an extended lease",
		given: []command{set(lock, own, long), set(fence, 41, long)},
		call:  acquire(own, short, 0),
		want:  outcome{reply: []any{"again", 41}, lock: text(own, long), fence: text(41, long)},
	},
	{
		name:  "acquire: a repeated token lengthens a shorter lease",
		given: []command{set(lock, own, short), set(fence, 41, long)},
		call:  acquire(own, long, 0),
		want:  outcome{reply: []any{"again", 41}, lock: text(own, long), fence: text(41, long)},
	},
	{
		name:  "acquire: a repeated token gives an expiry to a lock without one",
		given: []command{{"SET", lock, own}, set(fence, 41, long)},
		call:  acquire(own, short, 0),
		want:  outcome{reply: []any{"again", 41}, lock: text(own, short), fence: text(41, long)},
	},
	{
		name:  "acquire: a repeated token restores a missing counter",
		given: []command{set(lock, own, short)},
		call:  acquire(own, short, scripts.None),
		want: outcome{
			reply: []any{"again", now{}},
			lock:  text(own, short), fence: text(now{}, counterTTL(short)),
		},
	},
	{
		name:  "acquire: a repeated token with a malformed counter is an error",
		given: []command{set(lock, own, short), set(fence, "malformed", long)},
		call:  acquire(own, short, 0),
		want:  outcome{reply: failed("WRONGTYPE " + fence), lock: text(own, short), fence: text("malformed", long)},
	},
	{
		name:  "acquire: a released token is not granted",
		given: []command{set(scripts.TombstoneKey(lock, own), "", long)},
		call:  acquire(own, short, 1000),
		want:  outcome{reply: []any{"released"}, tombstone: text("", long)},
	},
	{
		name:  "acquire: a released token is refused while another token holds the lock",
		given: []command{set(lock, other, long), set(scripts.TombstoneKey(lock, own), "", long)},
		call:  acquire(own, short, 0),
		want:  outcome{reply: refused(long, other), lock: text(other, long), tombstone: text("", long)},
	},
	{
		name:  "acquire: another token's tombstone is ignored",
		given: []command{set(scripts.TombstoneKey(lock, other), "", long), set(fence, 41, short)},
		call:  acquire(own, short, 0),
		want:  granted(42),
	},

	// Keys of other types.
	{
		name:  "acquire: a list that expires is another library's lock",
		given: setList(lock, long),
		call:  acquire(own, short, 0),
		want:  outcome{reply: refused(long, ""), lock: list(long)},
	},
	{
		name:  "acquire: a list without an expiry is an error that names the key",
		given: []command{{"RPUSH", lock, "x"}},
		call:  acquire(own, short, 0),
		want:  outcome{reply: typeError, lock: list(noExpiry)},
	},

	// Tokens are compared in full.
	{
		name:  "acquire: the holder's token may be a prefix of the caller's",
		given: []command{set(lock, "worker-1", long)},
		call:  acquire("worker-12", short, 0),
		want:  outcome{reply: refused(long, "worker-1"), lock: text("worker-1", long)},
	},
	{
		name:  "acquire: the caller's token may be a prefix of the holder's",
		given: []command{set(lock, "worker-12", long)},
		call:  acquire("worker-1", short, 0),
		want:  outcome{reply: refused(long, "worker-12"), lock: text("worker-12", long)},
	},
	{
		name:  "acquire: an empty value is a lock",
		given: []command{set(lock, "", long)},
		call:  acquire(own, short, 0),
		want:  outcome{reply: refused(long, ""), lock: text("", long)},
	},
	{
		name:  "acquire: a token may have any bytes",
		given: []command{set(fence, 41, short)},
		call:  acquire(anyBytes, short, 0),
		want:  outcome{reply: 42, lock: text(anyBytes, short), fence: text(42, counterTTL(short))},
	},
	{
		name:  "acquire: tokens may differ in one byte that is not UTF-8",
		given: []command{set(lock, strings.ReplaceAll(anyBytes, "\xff", "\xfd"), long)},
		call:  acquire(anyBytes, short, 0),
		want: outcome{
			reply: refused(long, strings.ReplaceAll(anyBytes, "\xff", "\xfd")),
			lock:  text(strings.ReplaceAll(anyBytes, "\xff", "\xfd"), long),
		},
	},

	// Without fencing.
	{
		name:  "acquire: without fencing a malformed counter is ignored",
		given: []command{set(fence, "malformed", long)},
		call:  acquireUnfenced(short),
		want:  outcome{reply: 0, lock: text(own, short), fence: text("malformed", long)},
	},
	{
		name:  "acquire: without fencing another token's lock is refused",
		given: []command{set(lock, other, long)},
		call:  acquireUnfenced(short),
		want:  outcome{reply: refused(long, other), lock: text(other, long)},
	},
	{
		name:  "acquire: without fencing a repeated token lengthens the lease",
		given: []command{set(lock, own, short)},
		call:  acquireUnfenced(long),
		want:  outcome{reply: []any{"again", 0}, lock: text(own, long)},
	},
	{
		name:  "acquire: without fencing a released token is not granted",
		given: []command{set(scripts.TombstoneKey(lock, own), "", long)},
		call:  acquireUnfenced(short),
		want:  outcome{reply: []any{"released"}, tombstone: text("", long)},
	},
}
