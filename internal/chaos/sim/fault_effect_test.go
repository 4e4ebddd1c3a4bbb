package sim_test

import (
	"os"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
)

// An effect is what clients see of a fault. Whatever the effect, a healed node must serve new
// clients, and have all keys but the lost ones.
type effect struct {
	scope scope

	// These run for each target: before the injection, after it, and after the healing.
	before, during, after func(*observer)

	lost   []string
	key    string             // The history must name this key.
	breaks history.Assumption // The history must name this assumption.
}

// A scope is what a fault acts on.
type scope uint8

const (
	onNodes scope = iota
	onClient
	onMachine
)

var refusesConnections = effect{during: (*observer).requireRefusal}

var restartsEmpty = effect{
	during: (*observer).requireRefusal,
	lost:   []string{heldLock, counter, foreignKey},
	breaks: history.KeptMemory,
}

var restartsFromSnapshot = effect{
	before: func(o *observer) {
		_, err := chaos.Inject(o.t.Context(), chaos.Remember{Node: o.index}, o.World, o.recorder)
		require.NoError(o.t, err)
		o.do(o.open, write("newer")...)
	},
	during: (*observer).requireRefusal,
	after:  func(o *observer) { require.Equal(o.t, "before", o.do(o.fresh(), "get", probeKey)) },
	breaks: history.KeptMemory,
}

var postponesRequests = effect{during: (*observer).requireSilence, after: (*observer).awaitExecution}

func delaysReplies(by time.Duration) effect {
	roundTrip := func(o *observer) time.Duration {
		began := time.Now()
		o.do(o.open, "get", probeKey)
		return time.Since(began)
	}
	return effect{
		during: func(o *observer) { require.GreaterOrEqual(o.t, roundTrip(o), by) },
		after:  func(o *observer) { o.await("a reply is prompt", func() bool { return roundTrip(o) < by }) },
	}
}

var dropsRequests = effect{during: func(o *observer) {
	o.requireSilence()
	o.requireSilence() // The client has reconnected, which must not help.
	require.Equal(o.t, "before", o.written())
}}

var dropsReplies = effect{during: func(o *observer) {
	o.requireSilence()
	o.awaitExecution()
}}

// resetsAfter is a reset after the given start of the reply. The fault needs a Count above 1, so
// that it lasts until the healing.
func resetsAfter(start string) effect {
	return effect{during: func(o *observer) {
		received := o.requireReset(o.open)
		if o.kind != simulated { // The simulated network carries whole replies, not bytes.
			require.Equal(o.t, start, received)
		}
		o.awaitExecution()
	}}
}

var silencesOpenConnections = effect{
	during: func(o *observer) {
		o.requireSilence()
		require.Equal(o.t, "before", o.do(o.open, "get", probeKey), "on the client's next connection")
	},
	after: func(o *observer) {
		_, err := o.idle(patience, "get", probeKey) // A proxy resets it, and the simulation revives it.
		require.NotErrorIs(o.t, err, os.ErrDeadlineExceeded)
	},
}

func agesKeys(by time.Duration) effect {
	aged := func(o *observer) { o.requireAge(by) }
	e := effect{during: aged, after: aged}
	if by > 0 {
		e.breaks = history.SoundClocks
	}
	return e
}

// agesKeysEverywhere breaks no assumption, because the time has really passed.
func agesKeysEverywhere(by time.Duration) effect {
	e := agesKeys(by)
	e.scope, e.breaks = onMachine, ""
	return e
}

func runsClock(wrong pace) effect {
	runs := func(want pace) func(*observer) {
		return func(o *observer) {
			o.await("the clock runs "+string(want), func() bool { return o.pace() == want })
		}
	}
	e := effect{during: runs(wrong), after: runs(correct)}
	if wrong == fast {
		e.breaks = history.SoundClocks
	}
	return e
}

func deletes(keys ...string) effect {
	e := effect{during: func(o *observer) { o.requireServing(keys...) }, lost: keys, breaks: history.KeptMemory}
	if len(keys) == 1 {
		e.key = keys[0]
	}
	return e
}

func changesTypeOf(key string) effect {
	e := effect{
		during: func(o *observer) { o.requireError("WRONGTYPE", "get", key) },
		after:  func(o *observer) { require.Nil(o.t, o.do(o.open, "get", key)) },
		key:    key,
	}
	if key == heldLock {
		e.lost, e.breaks = []string{key}, history.KeptMemory
	}
	return e
}

var forgetsScripts = effect{
	before: func(o *observer) { o.do(o.open, writeByHash...) },
	during: func(o *observer) { o.requireError("NOSCRIPT", writeByHash...) },
	after: func(o *observer) {
		o.requireError("NOSCRIPT", writeByHash...)
		o.do(o.open, write("in full")...)
		o.do(o.open, writeByHash...)
	},
}

func failsWith(text string) effect {
	return effect{
		during: func(o *observer) {
			_, err := o.open(patience, write("during")...)
			require.Error(o.t, err, "an open connection must get the error, or be reset")
			o.requireError(text, write("during")...)
		},
		after: func(o *observer) { require.Equal(o.t, "before", o.do(o.fresh(), "get", probeKey)) },
	}
}

func clientWorks(o *observer) { o.awaitGrant(o.clientName) }

var pausesClient = effect{
	scope: onClient, before: clientWorks, after: clientWorks,
	during: func(o *observer) {
		// A pause of goroutines is an imitation, in which the library's timers go on.
		inGoroutines := o.kind&(embedded|existing) != 0
		o.requireStandstill(func(op history.Op) bool { return !inGoroutines || op.Kind != history.OpRenew })
	},
}

var replacesClient = effect{
	scope: onClient, before: clientWorks,
	during: func(o *observer) { o.requireStandstill(anyOp) },
	after: func(o *observer) {
		last, successor := o.countOps(o.clientName, anyOp), o.Clients()[o.index].Name()
		require.NotEqual(o.t, o.clientName, successor)
		o.awaitGrant(successor)
		require.Equal(o.t, last, o.countOps(o.clientName, anyOp), "the killed client must stay dead")
	},
}

var isolatesClient = effect{
	scope: onClient, before: clientWorks, after: clientWorks,
	during: func(o *observer) {
		o.sleep(clientTTL)
		grants := o.countOps(o.clientName, isGrant)
		o.sleep(10 * clientTTL) // Only the simulation has this fault, so the time is virtual.
		require.Equal(o.t, grants, o.countOps(o.clientName, isGrant))
	},
}
