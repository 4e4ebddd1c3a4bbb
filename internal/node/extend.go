package node

import (
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
)

type extend struct {
	base    scripts.Eval
	effect  written
	expires time.Duration // of a renewal: the rest of the lease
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
	e := &extend{base: script.Eval(keys, req.Token, millis(req.TTL)), effect: written{value: req.Token, ttl: req.TTL}}
	if req.Resume {
		e.base = e.base.With(scripts.OnlyExpiring)
	}
	if req.OnLate != nil {
		// Replicas may lag, and a late answer to a renewal still counts.
		e.expires, e.effect.minWait = 2*req.Patience, min(max(req.TTL/3, time.Second), 3*time.Second)
	}
	return &Call{op: e, limits: limitsOf(req)}
}

// rank lets the renewal x go before less urgent requests, unless the node has yet to answer an earlier one
// of the lease. x then helps only if the master has changed, and must not delay the renewals of others.
func (e *extend) rank(x *Exchange) {
	if earlier, is := x.node.renewals.Load(e.effect.value); !is || !earlier.(*Exchange).first.IsUnderWay() {
		x.first.Expires = e.expires
		x.node.renewals.Store(e.effect.value, x)
	}
}

func (e *extend) finish(x *Exchange, reply Reply) Reply {
	if !x.first.IsUnderWay() {
		x.node.renewals.CompareAndDelete(e.effect.value, x)
	}
	return reply
}

func (e *extend) eval(*Node) scripts.Eval { return e.base }

func (*extend) parse(_ *Node, answer any) Reply { return parseOwnership(answer) }

func (*extend) split(x *Exchange, e scripts.Eval) (any, error) { return x.run(e.OnFirstKey()) }

func (*extend) needsMore(n *Node, reply Reply) bool { return n.needsReplicas(reply) }

func (e *extend) follow(x *Exchange, reply Reply) Reply { return x.confirm(reply, e.effect) }
