package node

import (
	"context"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// A query is a request of the recovery whose answer is no vote. It goes through the lanes, so it meets the master that the locks
// meet, and needs no connection of a pool that the program has filled. answer may be read after a reply that is Granted.
type query struct {
	script scripts.Eval
	answer any
}

func (q *query) eval(*Node) scripts.Eval { return q.script }

func (q *query) parse(_ *Node, answer any) Reply {
	q.answer = answer
	return Reply{Outcome: backend.Granted}
}

// A runner runs a script, and returns its answer.
type runner = func(scripts.Eval) (any, error)

// runner returns one for queries with the values of ctx.
func (n *Node) runner(ctx context.Context) runner {
	return func(e scripts.Eval) (any, error) { return n.query(ctx, e, nil) }
}

// query sends e, or direct unless that is nil. It waits for a pause at most, also if ctx has ended.
func (n *Node) query(ctx context.Context, e scripts.Eval, direct *transport.Direct) (any, error) {
	q, l := &query{script: e}, limits{timeout: recovery.WatchInterval, patience: recovery.Pause}
	c := &Call{op: q, limits: l, direct: direct, leaseLeft: recovery.Pause, isAutomatic: true}
	if reply := n.Do(context.WithoutCancel(ctx), c); reply.Outcome != backend.Granted {
		return nil, reply.Err
	}
	return q.answer, nil
}
