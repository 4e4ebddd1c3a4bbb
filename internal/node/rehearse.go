package node

import (
	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/scripts"
)

// A rehearsal replaces an acquisition while the node's replicas are known to be missing. An acquisition would
// keep the key until its wait for them has failed, and other callers would take that key for an owner.
type rehearsal struct{ acquire *acquire }

// rehearsed returns c, or its rehearsal if c is an acquisition that needs one.
func (n *Node) rehearsed(c *Call) *Call {
	if a, is := c.op.(*acquire); is && n.sender.LacksReplicas(a.key) {
		c = new(*c)
		c.op = rehearsal{a}
	}
	return c
}

func (r rehearsal) eval(*Node) scripts.Eval { return r.evalOn(r.acquire.key) }

func (r rehearsal) evalOn(key string) scripts.Eval {
	return scripts.Rehearse.EvalOn(key, r.acquire.token, millis(r.acquire.ttl))
}

// parse never returns a vote, because only the acquisition may. Absent means that the lock is free.
func (rehearsal) parse(_ *Node, answer any) Reply { return Reply{Absent: answer == int64(1)} }

func (rehearsal) needsMore(_ *Node, reply Reply) bool { return reply.Err == nil }

// follow acquires once the replicas are back. If the lock is held, it does so at once, to learn by whom.
//
// A reader always waits for the replicas, and writes to a key of its own for that. Otherwise it would join
// readers that are not confirmed either, and together they would keep the lock.
func (r rehearsal) follow(x *Exchange, reply Reply) Reply {
	if isReader := owner.IsShared(r.acquire.token); reply.Absent || isReader {
		key := x.keyForReplicas(0)
		if isReader {
			key = scripts.TombstoneKey(key, r.acquire.token)
		}
		if res := x.step(r.evalOn(key), x.replicas(0)); res.Err != nil {
			return x.failed(res.Err)
		}
	}
	return r.acquire.follow(x, x.do(r.acquire))
}
