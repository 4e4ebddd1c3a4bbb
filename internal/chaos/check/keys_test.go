package check_test

import (
	"testing"
	"time"

	"github.com/lilith/distlock/chaos/history"
)

func TestKeysDoNotOutliveTheirLeases(t *testing.T) {
	seen := func(value string, at time.Duration) history.Sighting {
		return history.Sighting{Node: "node-1", Key: "app:k", Value: value, TTL: 50 * ms, At: at}
	}
	a := acquired("c1", "a", 10*ms, 1)
	failed := history.Op{
		Client: "c1", Kind: history.OpAcquire, Key: "k", Start: 10 * ms, End: 20 * ms,
		Outcome: history.Unavailable, TTL: 100 * ms,
	}
	crash := history.Injection{Row: history.HolderCrash, Fault: "crash", Client: "c1", Start: 70 * ms, End: 80 * ms}
	run(t, limits, []testCase{
		{"of a holder", "", historyOf(a, seen("a", 90*ms))},
		{"of a holder that has renewed it", "", historyOf(a, extended("c1", 90*ms), seen("a", 190*ms))},
		{"of an expired lease", "I4", historyOf(a, seen("a", 112*ms))},
		{"of an expired lease, after the clock was set back", "", historyOf(
			a, seen("a", 500*ms), faultOf(history.ClockBackward, "", 50*ms, 50*ms),
		)},
		{"of an expired lease, after another node's clock was set back", "I4", historyOf(
			a, seen("a", 500*ms), withNode("node-2", faultOf(history.ClockBackward, "", 50*ms, 50*ms)),
		)},
		{"of a request that a frozen node executed late", "", historyOf(
			a, seen("a", 250*ms), faultOf(history.NodeFrozen, "", 5*ms, 200*ms),
		)},
		{"released", "I4", historyOf(a, released(50*ms), seen("a", 90*ms))},
		{"after a failed release", "", historyOf(a, op(history.OpRelease, "c1", "a", 50*ms, history.Unavailable),
			seen("a", 90*ms))},
		{"released by a client that was then killed", "", historyOf(a, released(50*ms), seen("a", 90*ms), crash)},
		{"released on a node that then restored older data", "", historyOf(
			a, released(50*ms), seen("a", 90*ms), faultOf(history.OlderData, history.KeptMemory, 60*ms, 70*ms),
		)},
		{"of a failed acquisition", "I4", historyOf(failed, seen("x", 90*ms))},
		{"of a failed acquisition of a killed client", "", historyOf(failed, seen("x", 90*ms), crash)},
		{"of a failed acquisition, after its TTL", "I4", historyOf(failed, seen("x", 130*ms), crash)},
		{"of an unknown owner", "I4", historyOf(seen("x", 130*ms))},
		{"with a longer TTL than any lease", "I4", historyOf(a,
			history.Sighting{Node: "n", Key: "k", Value: "a", TTL: time.Second, At: 90 * ms})},
	})
	l := limits
	l.Late = 200 * ms
	run(t, l, []testCase{{"of a request that the network delayed", "", historyOf(a, released(50*ms), seen("a", 250*ms))}})
}

func withNode(node string, in history.Injection) history.Injection {
	in.Node = node
	return in
}

func TestKeysExpire(t *testing.T) {
	seen := func(key, value string, ttl time.Duration) *history.History {
		return historyOf(history.Sighting{Node: "node-1", Key: key, Value: value, TTL: ttl, At: time.Second})
	}
	run(t, limits, []testCase{
		{"a counter", "", seen("{k}:fence", "17", time.Hour)},
		{"a counter without expiry", "I13", seen("{k}:fence", "17", -1)},
		{"a counter beyond 2^53", "I13", seen("{k}:fence", "9007199254740992", time.Hour)},
		{"a tombstone", "", seen("{k}:dead:a", "", time.Second)},
		{"a queue", "", seen("{k}:queue", "pchannel", time.Minute)},
		{"a queue without expiry", "I13", seen("{k}:queue", "pchannel", -1)},
		{"a tombstone without expiry", "I13", seen("{k}:dead:a", "", -1)},
	})
}
