package scripts_test

import (
	"strings"

	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/scripts"
)

var (
	recognize          = call{script: scripts.Recognize, keys: []string{lock}}
	recognizeWithState = call{script: scripts.Recognize, keys: []string{lock, fence, success}}
)

func recognizeScenarios() (all []scenario) {
	add := func(name string, isLock int, stays content, given ...command) {
		all = append(all, scenario{
			name: "recognize: " + name, given: given, call: recognize,
			want: outcome{reply: []any{isLock, lock}, lock: stays},
		})
		reply := []any{isLock, lock}
		if isLock == 1 && stays.kind == "" {
			reply = []any{stays.value, within(short), 0, -1}
		}
		all = append(all, scenario{
			name: "recognize with the state: " + name, given: given, call: recognizeWithState,
			want: outcome{reply: reply, lock: stays},
		})
	}
	addText := func(name string, isLock int, value string) {
		add(name, isLock, text(value, short), set(lock, value, short))
	}
	addSet := func(name string, isLock int, member string) {
		add(name, isLock, content{value: members{member}, ttl: short, kind: "zset"},
			command{"ZADD", lock, 1, member}, command{"PEXPIRE", lock, short.Milliseconds()})
	}
	addText("a UUID is a lock", 1, other)
	addText("an owner and a UUID are a lock", 1, own)
	addText("the longest value is a lock", 1, owner.Completed(strings.Repeat("n", owner.MaxLength)+"/"+other))
	addText("a longer value is no lock", 0, strings.Repeat("n", 1000)+"/"+other)
	addText("text is no lock", 0, "order-"+other)
	addSet("readers are a lock", 1, otherReader)
	addSet("a queue is no lock", 0, first)
	add("a missing key is no lock", 0, content{})
	add("a token without an expiry is no lock", 0, text(other, noExpiry), command{"SET", lock, other})
	add("a list is no lock", 0, list(long), setList(lock, long)...)
	return append(all, scenario{
		name:  "recognize with the state: the counter and the time since the last success",
		given: []command{set(lock, own, short), set(fence, 1767225600123457, long), set(success, other, successTTL-short)},
		call:  recognizeWithState,
		want: outcome{
			reply: []any{own, within(short), 1767225600123457, after(short)},
			lock:  text(own, short), fence: text(1767225600123457, long), success: text(other, successTTL-short),
		},
	})
}
