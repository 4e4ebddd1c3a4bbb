package node

import (
	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/scripts"
)

// A dryRun replaces an acquisition while the node's replicas are known to be missing. An acquisition would
// keep the key until its wait for them has failed, and other callers would take that key for an owner.
type dryRun struct{ acquire *acquire }

// orDryRun returns c, or its dry run if c is an acquisition that needs one.
func (n *Node) orDryRun(c *Call) *Call {
	if a, is := c.op.(*acquire); is && n.sender.LacksReplicas(a.key) {
		c = new(*c)
		c.op = dryRun{a}
	}
	return c
}

func (d dryRun) eval(*Node) scripts.Eval { return d.evalOn(d.acquire.key) }

func (d dryRun) evalOn(key string) scripts.Eval {
	return scripts.Rehearse.EvalOn(key, d.acquire.token, millis(d.acquire.ttl))
}

// parse never returns a vote, because only the acquisition may. Absent means that the lock is free.
func (dryRun) parse(_ *Exchange, answer any) Reply { return Reply{Absent: answer == int64(1)} }

func (dryRun) needsMore(_ *Node, reply Reply) bool { return reply.Err == nil }

// follow acquires once the replicas are back. If the lock is held, it does so at once, to learn by whom.
//
// A reader always waits for the replicas, and writes to a key of its own for that. Otherwise it would join
// readers that are not confirmed either, and together they would keep the lock.
func (d dryRun) follow(x *Exchange, reply Reply) Reply {
	if isReader := owner.IsShared(d.acquire.token); reply.Absent || isReader {
		key := x.keyForReplicas(0)
		if isReader {
			key = scripts.TombstoneKey(key, d.acquire.token)
		}
		if res := x.step(d.evalOn(key), x.replicas(0)); res.Err != nil {
			return x.failed(res.Err)
		}
	}
	return d.acquire.follow(x, x.do(d.acquire))
}
