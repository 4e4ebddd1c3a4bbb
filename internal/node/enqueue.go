package node

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/node/wake"
	"github.com/lilith/distlock/internal/scripts"
)

type enqueue struct {
	key  string
	args []string
}

// Enqueue enters a process into the queue of those that wait for the lock. The reply is Granted if
// the process should try to get the lock: see enqueue.lua.
func Enqueue(req *backend.AwaitRequest, entry string, waited time.Duration) *Call {
	mode := scripts.TryIfFreeOrDone
	if req.Recheck {
		mode = scripts.TryIfNew
	} else if req.Record != "" {
		mode = scripts.TryIfFree
	}
	args := slices.Insert(placeInQueue(req, entry, waited), 3, mode)
	if req.Permits > 1 {
		args = append(args, strconv.Itoa(req.Permits))
	}
	return &Call{op: &enqueue{req.Key, args}, limits: limits{timeout: req.NodeTimeout, waited: req.CallerWaited}}
}

// placeInQueue returns the arguments of lib/enter.lua.
func placeInQueue(req *backend.AwaitRequest, entry string, waited time.Duration) []string {
	since := time.Now().Add(-waited).UnixMicro() // rounding changes only the order of waiters
	return []string{entry, strconv.FormatInt(waited.Microseconds(), 10), millis(req.TTL), strconv.FormatInt(since, 10)}
}

func (e *enqueue) eval(*Node) scripts.Eval {
	return scripts.Enqueue.Eval([]string{e.key, scripts.QueueKey(e.key)}, e.args...)
}

func (*enqueue) parse(_ *Exchange, answer any) Reply {
	switch left, is := answer.(int64); {
	case !is:
		return unexpected(answer)
	case left == noKey:
		return Reply{Outcome: backend.Granted}
	default:
		return Reply{Outcome: backend.Refused, Remaining: remaining(left)}
	}
}

func (*enqueue) finish(x *Exchange, reply Reply) Reply {
	if reply.Outcome == backend.Refused {
		reply.details = &Details{storedKey: x.storedKey(0)}
	}
	return reply
}

// CanNotify reports whether the node can notify waiting processes of releases.
func (n *Node) CanNotify() bool { return n.subs.CanNotify() }

// Subscribe calls notify when req.Key is released on this node: see [wake.Subscriber.Subscribe].
func (n *Node) Subscribe(req *backend.AwaitRequest, notify func(token string)) *wake.Subscription {
	return n.subs.Subscribe(req, notify)
}

// queues runs enqueue.lua for package wake.
type queues struct{ n *Node }

// Enqueue implements [wake.Queues].
func (q queues) Enqueue(
	ctx context.Context, req *backend.AwaitRequest, entry string, waited time.Duration, answer func(backend.Outcome, string),
) {
	q.n.Start(ctx, Enqueue(req, entry, waited), func(r Reply) { answer(r.Outcome, r.Details().storedKey) })
}

// PassOn implements [wake.Queues].
func (q queues) PassOn(ctx context.Context, key, token string) {
	c := &Call{op: &enqueue{key, []string{scripts.PassOn, token}}, limits: limits{timeout: cleanupTimeout}}
	q.n.Start(ctx, c, func(Reply) {})
}
