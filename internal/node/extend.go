package node

import (
	"errors"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/scripts"
)

type extend struct {
	base    scripts.Eval
	effect  written
	expires time.Duration // of a renewal: the rest of the lease
	minLeft time.Duration // see ExtendUnlessStale
	held    func() bool
}

// Extend lengthens the lease.
func Extend(req *distlock.Request) *Call { return ExtendUnlessStale(req, 0) }

// ExtendUnlessStale is like Extend, but a node whose key has less than minLeft takes the request for stale.
// Such a node may also have missed an earlier extension, so it is asked again if the lease is still held.
func ExtendUnlessStale(req *distlock.Request, minLeft time.Duration) *Call {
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
	} else {
		e.minLeft, e.held = minLeft, req.Held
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

func (e *extend) eval(*Node) scripts.Eval {
	if e.minLeft > 0 {
		return e.base.With(scripts.None, millis(e.minLeft))
	}
	return e.base
}

var errStale = errors.New("the extension arrived too late")

func (*extend) parse(_ *Node, answer any) Reply {
	if answer == "stale" {
		return Reply{Err: errStale}
	}
	return parseOwnership(answer)
}

func (*extend) split(x *Exchange, e scripts.Eval) (any, error) { return x.run(e.OnFirstKey()) }

func (*extend) needsMore(n *Node, reply Reply) bool {
	return errors.Is(reply.Err, errStale) || n.needsReplicas(reply)
}

func (e *extend) follow(x *Exchange, reply Reply) Reply {
	if errors.Is(reply.Err, errStale) && e.held() {
		reply = e.repeat(x)
	}
	return x.confirm(reply, e.effect)
}

// repeat sends a stale extension again, without its limit. A server that has hung answers several renewals of a
// lease together, and one repeat is enough for them. A repeat that is overdue does not hold up the next one.
func (e *extend) repeat(x *Exchange) Reply {
	if isRenewal := e.expires > 0; isRenewal {
		now := clock.Now()
		if sent, has := x.node.repeats.LoadOrStore(e.effect.value, now); has && now.Sub(sent.(clock.Instant)) < x.call.timeout {
			return Reply{Err: errStale}
		}
		x.node.repeats.Store(e.effect.value, now)
		defer x.node.repeats.CompareAndDelete(e.effect.value, now)
	}
	return x.do(&extend{base: e.base})
}
