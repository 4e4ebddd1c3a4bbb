package scripts_test

import (
	"time"

	"github.com/lilith/distlock/internal/scripts"
)

var inspect = call{script: scripts.Inspect, keys: []string{lock, fence, success}}

var inspectScenarios = []scenario{
	{
		name: "inspect: a lock that was never used",
		call: inspect,
		want: outcome{reply: []any{"", -2, 0, -1}},
	},
	{
		name:  "inspect: a free lock and its counter",
		given: []command{set(fence, 41, long)},
		call:  inspect,
		want:  outcome{reply: []any{"", -2, 41, -1}, fence: text(41, long)},
	},
	{
		name:  "inspect: the holder's token, the PTTL and the counter",
		given: []command{set(lock, anyBytes, short), set(fence, 1767225600123457, long)},
		call:  inspect,
		want: outcome{
			reply: []any{anyBytes, within(short), 1767225600123457, -1},
			lock:  text(anyBytes, short), fence: text(1767225600123457, long),
		},
	},
	{
		name:  "inspect: a lock without an expiry",
		given: []command{{"SET", lock, other}},
		call:  inspect,
		want:  outcome{reply: []any{other, -1, 0, -1}, lock: text(other, noExpiry)},
	},
	{
		name:  "inspect: a lock with an empty value has a PTTL",
		given: []command{set(lock, "", short)},
		call:  inspect,
		want:  outcome{reply: []any{"", within(short), 0, -1}, lock: text("", short)},
	},
	{
		name:  "inspect: the time since the last success",
		given: []command{set(success, own, successTTL-short)},
		call:  inspect,
		want:  outcome{reply: []any{"", -2, 0, after(short)}, success: text(own, successTTL-short)},
	},
	{
		name:  "inspect: a success counts as new if the node's clock was set back by less than a second since",
		given: []command{set(success, own, successTTL+900*time.Millisecond)},
		call:  inspect,
		want:  outcome{reply: []any{"", -2, 0, 0}, success: text(own, successTTL+900*time.Millisecond)},
	},
	{
		name:  "inspect: the time since a success is unknown if the node's clock was set back further",
		given: []command{set(success, own, successTTL+short)},
		call:  inspect,
		want:  outcome{reply: []any{"", -2, 0, -1}, success: text(own, successTTL+short)},
	},
	{
		name:  "inspect: a malformed counter is 0",
		given: []command{set(fence, "malformed", long)},
		call:  inspect,
		want:  outcome{reply: []any{"", -2, 0, -1}, fence: text("malformed", long)},
	},
	{
		name:  "inspect: a list that expires is another library's lock",
		given: setList(lock, long),
		call:  inspect,
		want:  outcome{reply: []any{"", within(long), 0, -1}, lock: list(long)},
	},
	{
		name:  "inspect: a list without an expiry is an error that names the key",
		given: []command{{"RPUSH", lock, "x"}},
		call:  inspect,
		want:  outcome{reply: typeError, lock: list(noExpiry)},
	},
	{
		name:  "inspect: a counter of another type is 0",
		given: setList(fence, long),
		call:  inspect,
		want:  outcome{reply: []any{"", -2, 0, -1}, fence: list(long)},
	},
	{
		name:  "inspect: foreign data is no success",
		given: []command{set(success, 4711, successTTL)},
		call:  inspect,
		want:  outcome{reply: []any{"", -2, 0, -1}, success: text(4711, successTTL)},
	},
	{
		name:  "inspect: foreign data is an error for a caller that needs the record",
		given: []command{set(success, 4711, successTTL)},
		call:  call{script: scripts.Inspect, keys: inspect.keys, args: []any{scripts.NeedSuccess}},
		want:  outcome{reply: failed("WRONGTYPE " + success), success: text(4711, successTTL)},
	},
}
