package node

import (
	"strconv"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
)

// A Call is one script with its arguments. It may be asked of several nodes.
type Call struct {
	script  *scripts.Script
	args    []any // the number of keys, the keys and the script's arguments; read-only
	key     string
	token   string
	ttl     time.Duration
	keep    time.Duration // of Complete: how long the key stays
	timeout time.Duration
	guard   time.Duration // restart guard, 0 for none

	sets       string // the token that it may set the key for, or ""
	abandons   bool   // a release that leaves a tombstone in any case
	notifies   bool   // a release that notifies a waiting process
	background bool   // a release in the background: it notifies this process, too

	// Wanted, if not nil, reports whether to send a second copy of a request whose connection broke. It
	// must return false once the lock may have been released.
	Wanted func() bool
}

// releases reports whether the call gives a lease up.
func (c *Call) releases() bool { return c.script == scripts.Release || c.script == scripts.HandOver }

// newCall makes a call of args: the number of keys, the keys, and the script's arguments.
func newCall(s *scripts.Script, req *distlock.Request, args ...any) *Call {
	return &Call{
		script: s, args: args,
		key: req.Key, token: req.Token, ttl: req.TTL, timeout: req.NodeTimeout,
	}
}

// Acquire asks for the lock. A FencingToken of 0 is no fencing.
func Acquire(req *distlock.Request) *Call { return acquire(req, req.FencingToken) }

// repair sets the lock again where it is free. The restart guard counts as for any acquisition: a node
// that restarted may have forgotten a later holder.
func repair(req *distlock.Request) *Call {
	again := *req
	again.TTL = req.RepairTTL
	return acquire(&again, -req.FencingToken)
}

func acquire(req *distlock.Request, hint int64) *Call {
	var c *Call
	tombstone := scripts.TombstoneKey(req.Key, req.Token)
	switch {
	case req.FencingToken > 0:
		c = newCall(scripts.Acquire, req, 3, req.Key, tombstone, scripts.FenceKey(req.Key),
			req.Token, millis(req.TTL), strconv.FormatInt(hint, 10))
	case req.RestartGuard > 0:
		c = newCall(scripts.Acquire, req, 2, req.Key, tombstone, req.Token, millis(req.TTL), "0")
	default:
		c = newCall(scripts.Acquire, req, 2, req.Key, tombstone, req.Token, millis(req.TTL))
	}
	c.guard, c.sets = req.RestartGuard, req.Token
	return c
}

// Accept proposes token as the fencing token of a lock that was just granted.
func Accept(req *distlock.Request, token int64) *Call {
	return newCall(scripts.Accept, req, 2, req.Key, scripts.FenceKey(req.Key),
		req.Token, strconv.FormatInt(token, 10), millis(req.TTL))
}

// Extend lengthens the lease.
func Extend(req *distlock.Request) *Call {
	if req.FencingToken > 0 {
		return newCall(scripts.Extend, req, 2, req.Key, scripts.FenceKey(req.Key), req.Token, millis(req.TTL))
	}
	return newCall(scripts.Extend, req, 1, req.Key, req.Token, millis(req.TTL))
}

// Release deletes the lock. With req.Abandon it leaves a tombstone in any case; with req.Wake it
// notifies the process that has waited longest.
func Release(req *distlock.Request) *Call {
	var c *Call
	tombstone := scripts.TombstoneKey(req.Key, req.Token)
	if req.Wake {
		c = newCall(scripts.Release, req, 3, req.Key, tombstone, scripts.QueueKey(req.Key), req.Token, millis(req.TTL))
	} else {
		c = newCall(scripts.Release, req, 2, req.Key, tombstone, req.Token, millis(req.TTL))
	}
	c.abandons, c.notifies = req.Abandon, req.Wake
	return c
}

// HandOver releases the lock of req and acquires it for req.Successor, in one step.
func HandOver(req *distlock.Request) *Call {
	next := Acquire(req.Successor)
	keys, argv := next.keys(), next.argv()
	args := append([]any{len(keys) + 1, req.Key, scripts.TombstoneKey(req.Key, req.Token)}, keys[1:]...)
	args = append(args, req.Token, millis(req.TTL), "0")
	c := newCall(scripts.HandOver, req, append(args, argv...)...)
	c.guard, c.sets = next.guard, next.sets
	c.timeout = max(req.NodeTimeout, next.timeout) // the release needs its own timeout, however short the successor's is
	return c
}

// Complete releases the lock after a run that succeeded. The key stays, with another value.
func Complete(req *distlock.Request) *Call {
	keys := []any{req.Key, scripts.TombstoneKey(req.Key, req.Token), scripts.SuccessKey(req.Key)}
	if req.Wake {
		keys = append(keys, scripts.QueueKey(req.Key))
	}
	c := complete(req, keys...)
	c.keep, c.notifies = req.Keep, req.Wake
	return c
}

// CopySuccess replaces the lock of req's token with value, which at least half of the nodes have because of a run
// that succeeded. It expires after left.
func CopySuccess(req *distlock.Request, value string, left time.Duration) *Call {
	again := *req
	again.Completed, again.Keep = value, left
	c := complete(&again, req.Key, scripts.TombstoneKey(req.Key, req.Token))
	c.abandons = true
	return c
}

func complete(req *distlock.Request, keys ...any) *Call {
	args := append([]any{len(keys)}, keys...)
	return newCall(scripts.Complete, req, append(args, req.Token, millis(req.TTL), req.Completed, millis(req.Keep))...)
}

// Inspect looks at the lock.
func Inspect(req *distlock.Request) *Call {
	needsSuccess := "0"
	if req.NeedsSuccess {
		needsSuccess = "1"
	}
	return newCall(scripts.Inspect, req, 3, req.Key, scripts.FenceKey(req.Key), scripts.SuccessKey(req.Key), needsSuccess)
}

// enqueue enters this process into the queue of those that wait for the lock.
func enqueue(key, entry string, waited, kept, timeout time.Duration) *Call {
	req := &distlock.Request{Key: key, NodeTimeout: timeout}
	return newCall(scripts.Enqueue, req, 2, key, scripts.QueueKey(key),
		entry, strconv.FormatInt(waited.Microseconds(), 10), millis(kept))
}

// passOn notifies the next process that waits for the lock, if it is free. token released it.
func passOn(key, token string, timeout time.Duration) *Call {
	req := &distlock.Request{Key: key, NodeTimeout: timeout}
	return newCall(scripts.Enqueue, req, 2, key, scripts.QueueKey(key), "", "0", "0", token)
}

func millis(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

// keys and argv are the two parts of a call's arguments.
func (c *Call) keys() []any { return c.args[1 : 1+c.args[0].(int)] }
func (c *Call) argv() []any { return c.args[1+c.args[0].(int):] }
