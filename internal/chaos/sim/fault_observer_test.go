package sim_test

import (
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/scripts"
)

// A nodeKind is a set of kinds of node.
type nodeKind uint8

const (
	simulated nodeKind = 1 << iota
	embedded
	processes
	prefixed    // These are existing servers with a Prefix.
	destructive // These are existing servers with AllowDestructive.

	existing          = prefixed | destructive
	none     nodeKind = 0
)

const (
	patience = 20 * time.Second      // This bounds what must happen, even on a busy machine.
	brief    = 60 * time.Millisecond // The test waits this long for what must not happen.

	keyTTL, jump     = time.Hour, 20 * time.Minute
	clientTTL, think = 300 * time.Millisecond, 10 * time.Millisecond
)

// Faults pick keys in the order of their names, so the names that are not of locks sort last.
const (
	lockPrefix = "lock:"
	heldLock   = lockPrefix + "held"
	freeLock   = lockPrefix + "free"
	counter    = "{" + freeLock + "}:fence"
	foreignKey = "~foreign"
	probeKey   = "~probe"

	writeScript = "return redis.call('SET', KEYS[1], ARGV[1])"
)

// initialData is on each node before a fault. Faults on shared servers change only values that look
// like the library's.
var initialData = map[string]string{
	heldLock: "0b0e7c1e-d15c-4b6c-9d8e-1a2b3c4d5e6f", counter: "1700000000000000", foreignKey: "data",
}

// A sender sends a client's command once. It keeps its connection until that fails or times out.
type sender = func(timeout time.Duration, args ...any) (any, error)

// A world is a set of nodes and clients, in real or virtual time.
type world struct {
	chaos.World
	kind     nodeKind
	recorder *chaos.Recorder
	dial     func(node int) sender
	sleep    func(time.Duration)
}

// An observer watches one node as a client does, and the client with the same index.
type observer struct {
	world
	t          *testing.T
	index      int
	open, idle sender // Both have connected before the fault.
	clientName string // This is the name before the fault.
}

type observers []*observer

func (all observers) each(observe func(*observer)) {
	for _, o := range all {
		if observe != nil {
			observe(o)
		}
	}
}

// newObserver connects to a node, and gives it initialData and writeScript.
func newObserver(t *testing.T, w world, index int) *observer {
	o := &observer{world: w, t: t, index: index, open: w.dial(index), idle: w.dial(index)}
	for key, value := range initialData {
		o.do(o.open, "set", key, value, "px", keyTTL.Milliseconds())
	}
	o.do(o.idle, write("before")...)
	if index < len(w.Clients()) {
		o.clientName = w.Clients()[index].Name()
	}
	return o
}

func write(value string) []any { return []any{"eval", writeScript, 1, probeKey, value} }

var writeByHash = []any{"evalsha", scripts.Hash(writeScript), 1, probeKey, "by hash"}

func (o *observer) fresh() sender { return o.dial(o.index) }

// do returns the reply to a command that must succeed, or nil for a missing key.
func (o *observer) do(send sender, args ...any) any {
	reply, err := send(patience, args...)
	if !errors.Is(err, redis.Nil) {
		require.NoError(o.t, err, "%v on node %d", args, o.index)
	}
	return reply
}

// written returns the last value written. It bypasses the network, because a client that gets no
// reply cannot tell whether its request was executed.
func (o *observer) written() any {
	value, err := o.Nodes()[o.index].Do(o.t.Context(), "get", probeKey)
	require.NoError(o.t, err)
	return value
}

// await polls on the test's goroutine, which is the one that runs the events of a simulation.
func (o *observer) await(what string, condition func() bool) {
	for began := time.Now(); !condition(); o.sleep(5 * time.Millisecond) {
		require.Less(o.t, time.Since(began), patience, "timed out waiting until %s", what)
	}
}

func (o *observer) awaitExecution() {
	o.await("the request is executed", func() bool { return o.written() == "during" })
}

func (o *observer) requireSilence() {
	_, err := o.open(brief, write("during")...)
	require.ErrorIs(o.t, err, os.ErrDeadlineExceeded, "the open connection must be silent")
}

// requireReset requires that a write fails without a timeout and without an error reply.
func (o *observer) requireReset(send sender) (received any) {
	received, err := send(patience, write("during")...)
	require.Error(o.t, err, "the connection must be reset")
	require.NotErrorIs(o.t, err, os.ErrDeadlineExceeded)
	require.NotErrorAs(o.t, err, new(redis.Error))
	return received
}

func (o *observer) requireRefusal() {
	o.requireReset(o.open)
	o.requireReset(o.fresh())
}

func (o *observer) requireError(text string, args ...any) {
	_, err := o.fresh()(patience, args...)
	require.ErrorContains(o.t, err, text)
}

// requireServing requires that a new client can write, and finds initialData without the lost keys.
func (o *observer) requireServing(lost ...string) {
	send := o.fresh()
	require.Equal(o.t, "OK", o.do(send, write("after")...))
	for key, value := range initialData {
		if slices.Contains(lost, key) {
			require.Nil(o.t, o.do(send, "get", key), "%s on node %d", key, o.index)
		} else {
			require.Equal(o.t, value, o.do(send, "get", key), "%s on node %d", key, o.index)
		}
	}
}

// requireUnharmed requires that the node still has its connections, scripts, clock and data.
func (o *observer) requireUnharmed() {
	o.do(o.open, writeByHash...)
	o.requireAge(0)
	o.requireServing()
}

func (o *observer) ttl() time.Duration {
	return time.Duration(o.do(o.open, "pttl", heldLock).(int64)) * time.Millisecond
}

func (o *observer) requireAge(age time.Duration) {
	require.InDelta(o.t, age.Minutes(), (keyTTL - o.ttl()).Minutes(), 3, "the age of the lock in minutes")
}

// A pace is how a node's clock runs.
type pace string

const (
	fast, slow, correct pace = "fast", "slow", "correctly"
	unknown             pace = ""
)

// pace compares the ageing of a key with the time that passes. It is unknown if the requests took
// too long to tell.
func (o *observer) pace() pace {
	began := time.Now()
	aged := o.ttl()
	first := time.Now()
	o.sleep(2 * brief)
	least := time.Since(first)
	aged -= o.ttl()
	most := time.Since(began)
	switch {
	case aged > most*5/4:
		return fast
	case aged < least*3/4:
		return slow
	case aged <= least*5/4 && aged >= most*3/4:
		return correct
	}
	return unknown
}

func anyOp(history.Op) bool { return true }

func isGrant(op history.Op) bool { return op.Kind == history.OpAcquire && op.Outcome == history.Done }

func (o *observer) countOps(client string, matches func(history.Op) bool) (n int) {
	for _, op := range o.recorder.History().Ops {
		if op.Client == client && matches(op) {
			n++
		}
	}
	return n
}

func (o *observer) awaitGrant(client string) {
	before := o.countOps(client, isGrant)
	o.await(client+" acquires a lock", func() bool { return o.countOps(client, isGrant) > before })
}

// requireStandstill requires a period in which the client records no operation that counts, while
// client 0 records many. Operations that were in progress may spoil the first few periods.
func (o *observer) requireStandstill(counts func(history.Op) bool) {
	other := o.Clients()[0].Name()
	for range 10 {
		own, others := o.countOps(o.clientName, counts), o.countOps(other, anyOp)
		o.sleep(clientTTL)
		o.await(other+" goes on", func() bool { return o.countOps(other, anyOp) >= others+10 })
		if o.countOps(o.clientName, counts) == own {
			return
		}
	}
	require.FailNow(o.t, o.clientName+" has not stopped")
}
