package node

import (
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
)

type extend struct {
	base   scripts.Eval
	effect written
}

// Extend lengthens the lease.
func Extend(req *distlock.Request) *Call {
	keys := append(make([]string, 0, 2), req.Key)
	if req.FencingToken > 0 {
		keys = append(keys, scripts.FenceKey(req.Key))
	}
	script := scripts.Extend
	if req.Shared {
		script = scripts.ExtendShare
	}
	e := &extend{script.Eval(keys, req.Token, millis(req.TTL)), written{value: req.Token, ttl: req.TTL}}
	if req.Resume {
		e.base = e.base.With(scripts.OnlyExpiring)
	}
	if req.OnLate != nil {
		// Replicas may lag. Whole seconds let the renewals of different leases share a pipeline.
		e.effect.minWait = min(max(req.TTL/3, time.Second), 3*time.Second).Truncate(time.Second)
	}
	return &Call{op: e, limits: limitsOf(req)}
}

func (e *extend) eval(*Node) scripts.Eval { return e.base }

func (*extend) parse(_ *Node, answer any) Reply { return parseOwnership(answer) }

func (*extend) split(x *Exchange, e scripts.Eval) (any, error) { return x.run(e.OnFirstKey()) }

func (*extend) needsMore(n *Node, reply Reply) bool { return n.needsReplicas(reply) }

func (e *extend) follow(x *Exchange, reply Reply) Reply { return x.confirm(reply, e.effect) }
