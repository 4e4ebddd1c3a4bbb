package scripts_test

import (
	"time"

	"github.com/lilith/distlock/internal/scripts"
)

func confirm(key, value string, ttl time.Duration) call {
	return call{scripts.Confirm, value, []string{key}, []any{value, ttl}}
}

var confirmScenarios = []scenario{
	{
		name:  "confirm: the key is not shortened",
		given: []command{set(lock, own, long)},
		call:  confirm(lock, own, 0),
		want:  outcome{reply: 1, lock: text(own, long)},
	},
	{
		name:  "confirm: a master that has missed the extension makes it",
		given: []command{set(lock, own, short)},
		call:  confirm(lock, own, long),
		want:  outcome{reply: 1, lock: text(own, long)},
	},
	{
		name: "confirm: a free lock is not set",
		call: confirm(lock, own, long),
		want: outcome{reply: 0},
	},
	{
		name:  "confirm: another token's lock stays as it is",
		given: []command{set(lock, "worker-12", short)},
		call:  confirm(lock, "worker-1", long),
		want:  outcome{reply: 0, lock: text("worker-12", short)},
	},
}
