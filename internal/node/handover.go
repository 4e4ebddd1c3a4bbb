package node

import (
	"errors"
	"slices"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/scripts"
)

type handOver struct {
	release *release
	acquire *acquire
}

// HandOver releases the lock of req and acquires it for next, in one step. It does not wait
// for replicas, so a Locker with MinReplicas releases and acquires separately.
func HandOver(req *backend.ReleaseRequest, next *backend.AcquireRequest) *Call {
	a := newAcquire(next)
	return &Call{
		op: &handOver{newRelease(req), a},
		// The release keeps its own timeout, however short the successor's is.
		limits:  limits{timeout: max(req.NodeTimeout, next.NodeTimeout)},
		sets:    a,
		heldFor: heldFor(req.HeldSince),
	}
}

func (h *handOver) eval(n *Node) scripts.Eval {
	release, acquire := h.release.base, h.acquire.eval(n)
	old, next := release.Keys(), acquire.Keys()
	keys := append([]string{old[0], old[1], next[1], old[2], scripts.QueueKey(old[0])}, next[2:]...)
	return scripts.HandOver.Eval(keys, slices.Concat(release.Args(), []string{h.release.bury(n)}, acquire.Args())...)
}

func (h *handOver) parse(x *Exchange, answer any) Reply {
	halves, _ := answer.([]any)
	if len(halves) != 2 {
		return unexpected(answer)
	}
	var reply Reply
	if err, failed := halves[1].(error); failed {
		reply = x.node.failed(err, h.acquire.key)
	} else {
		reply = h.acquire.parse(x, halves[1])
	}
	reply.Released = new(h.release.parse(x, halves[0]))
	return reply
}

// split only releases. The successor has to ask by itself.
func (h *handOver) split(x *Exchange, _ scripts.Eval) (any, error) {
	released, err := x.run(h.release.base.OnFirstKey())
	return []any{released, errors.New("not acquired: the Cluster moves the slot")}, err
}

func (*handOver) needsMore(_ *Node, reply Reply) bool {
	return reply.dependsOnMarker() || reply.isDistrustedGrant()
}

func (h *handOver) follow(x *Exchange, first Reply) Reply {
	reply := x.withhold(h.acquire.key, x.resolveMarker(h.acquire.epochCheck, first, nil))
	reply.Released = first.Released // The release has been done, whatever has followed it.
	return reply
}

func (h *handOver) finish(x *Exchange, reply Reply) Reply {
	released := Reply{Err: reply.Err, Rejected: reply.Rejected} // if there is one error for both
	if reply.Released != nil {
		released = *reply.Released
	}
	released.Resent, released.Latency, released.server = reply.Resent, reply.Latency, reply.server
	if released.Outcome == backend.Refused && errors.Is(reply.warning, health.ErrEvicts) { // The release has found that out.
		released.warning, reply.warning = reply.warning, nil
	}
	reply.Released = new(h.release.finish(x, released))
	return reply
}
