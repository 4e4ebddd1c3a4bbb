package scripts_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/tier"
)

// everyCall has each script, with each choice of arguments that makes it write in another way.
var everyCall = map[string]call{
	"acquire":                    acquire(own, short, -50),
	"accept":                     accept(own, 5000),
	"extend":                     extend(own, week),
	"release":                    releaseAndNotify(own, ""),
	"release by a waiter":        releaseAndNotify(own, first),
	"release with a tombstone":   release(own, scripts.BuryAlways),
	"hand over":                  handOver(own, successor, scripts.BuryIfMissing, -50),
	"hand over with a tombstone": handOver(own, successor, scripts.BuryAlways, -50),
	"complete":                   completeAndNotify(long, first),
	"complete after the period":  completeAndNotify(0, caller),
	"spread a success":           spreadSuccess(),
	"enqueue":                    enqueue(0),
	"contend":                    contend(scripts.None),
	"contend and yield":          contend(scripts.Yield),
	"notify the next":            notifyNext(),
	"confirm":                    confirm(lock, own, week),
	"confirm a success":          confirm(success, own, 0),
	"rehearse":                   {scripts.Rehearse, own, []string{lock}, []any{own, short}},
	"inspect":                    inspect,
	"recognize":                  recognize,
	"recognize with the state":   recognizeWithState,
	"raise":                      raise(-50, short),
	"claim":                      claim(5000),
	"record a success":           recordSuccess(own),
	"share":                      share(reader, short, scripts.None),
	"unshare":                    unshare(reader),
	"announce":                   announce(waitingWriters, waitingWriter),
	"withdraw":                   withdraw(waitingReaders, waitingReader),
	"read a success":             recordSuccess(scripts.None),
}

// ownData returns the command with which the library would create a companion key, less the expiry.
func ownData(key string) command {
	switch key {
	case fence:
		return command{"SET", key, 41}
	case success:
		return command{"SET", key, other}
	case queue:
		return command{"ZADD", key, 1, first}
	case waitingReaders:
		return command{"ZADD", key, long.Milliseconds(), waitingReader}
	case waitingWriters:
		return command{"ZADD", key, long.Milliseconds(), waitingWriter}
	}
	return command{"SET", key, ""}
}

// foreignData returns ways in which a program may use a companion's name.
func foreignData(key string) map[string][]command {
	crowded := command{"ZADD", key, 100, "job"}
	for i := range 20 {
		crowded = append(crowded, i, first+strconv.Itoa(i))
	}
	all := map[string][]command{"the library's form, no expiry": {ownData(key)}}
	for name, c := range map[string]command{
		"text":              {"SET", key, "order-" + other},
		"zero":              {"SET", key, 0},
		"a price":           {"SET", key, "12.50"},
		"a list":            {"RPUSH", key, "job"},
		"a hash":            {"HSET", key, "job", 1},
		"jobs":              {"ZADD", key, 1, "print", 2, "copy", 3, "send"},
		"a job and entries": {"ZADD", key, 1, first, 2, "job", 3, second},
		"a job far behind":  crowded,
	} {
		all[name+", no expiry"] = []command{c}
		all[name] = []command{c, {"PEXPIRE", key, 3 * short.Milliseconds()}}
	}
	return all
}

// describe returns the type and content of a key, and its TTL to the nearest five minutes.
func (r *runner) describe(key string) string {
	var value any
	kind := r.do("TYPE", key)
	switch kind {
	case "none":
		return ""
	case "string":
		value = r.do("GET", key)
	case "zset":
		value = r.do("ZRANGE", key, 0, -1)
	}
	return fmt.Sprintf("%s %q %s", kind, value, summarize(r.do("PTTL", key)))
}

func TestNoScriptChangesForeignData(t *testing.T) {
	tier.Slow(t)
	onEachServer(t, func(t *testing.T, s server) {
		for _, name := range slices.Sorted(maps.Keys(everyCall)) {
			t.Run(name, func(t *testing.T) {
				for _, key := range everyCall[name].keys {
					if key != lock {
						(&runner{T: t, server: s}).tryForeignData(everyCall[name], key)
					}
				}
			})
		}
	})
}

func (r *runner) tryForeignData(c call, key string) {
	for what, commands := range foreignData(key) {
		for _, state := range []command{{"DEL", lock}, set(lock, own, long)} {
			r.do("FLUSHALL")
			r.do(state...)
			for _, command := range commands {
				r.do(command...)
			}
			data, held := r.describe(key), r.describe(lock)
			err, failed := r.eval(c).(error)
			require.Equal(r, data, r.describe(key), "%s in %s after %v", what, key, state)
			if failed {
				require.ErrorContains(r, err, key, what)
				require.Equal(r, held, r.describe(lock), "%s in %s: the script failed halfway", what, key)
				mayFail := []*scripts.Script{scripts.Acquire, scripts.Contend, scripts.Accept, scripts.Raise, scripts.Claim, scripts.Success}
				require.Contains(r, mayFail, c.script, "the script can do without %s", key)
			}
		}
	}
}

var longNumber = regexp.MustCompile(`\b\d{6,9}\b`)

// summarize prints a reply, with times in ms rounded to five minutes.
func summarize(reply any) string {
	return longNumber.ReplaceAllStringFunc(fmt.Sprint(reply), func(ms string) string {
		d, _ := time.ParseDuration(ms + "ms")
		return d.Round(5 * time.Minute).String()
	})
}
