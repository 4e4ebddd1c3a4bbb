package node

import (
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
)

type release struct {
	base       eval // without the arguments that depend on the node
	key, token string
	ttl        time.Duration
	abandons   bool // it leaves a tombstone in any case
	notifies   bool // the process that has waited longest
	isCleanup  bool // it notifies this process, too, and the clean-up repeats it
}

// Release deletes the lock. With req.Abandon it leaves a tombstone in any case; with req.Wake it
// notifies the process that has waited longest. If it fails, the clean-up repeats it.
func Release(req *distlock.Request) *Call {
	return &Call{op: newRelease(req), timeout: req.NodeTimeout}
}

func newRelease(req *distlock.Request) *release {
	keys := append(make([]string, 0, 3), req.Key, scripts.TombstoneKey(req.Key, req.Token))
	if req.Wake {
		keys = append(keys, scripts.QueueKey(req.Key))
	}
	return &release{
		base: eval{scripts.Release, keys, []string{req.Token, millis(req.TTL)}},
		key:  req.Key, token: req.Token, ttl: req.TTL, abandons: req.Abandon, notifies: req.Wake,
	}
}

func (l *release) eval(n *Node) eval {
	return n.withReleaseArgs(l.base, l.abandons || n.resent.has(l.token), l.notifies && !l.isCleanup)
}

// withReleaseArgs adds the optional arguments of release.lua and complete.lua: whether to leave a
// tombstone, and this process's entry in the queue if it is to be skipped. Nearly always there is
// neither.
func (n *Node) withReleaseArgs(e eval, tombstone, skipOwnEntry bool) eval {
	if own := n.subs.ownEntry(); own != "" && skipOwnEntry {
		return e.with(flag(tombstone), own)
	}
	if tombstone {
		return e.with(flag(true))
	}
	return e
}

func (*release) parse(_ *Node, answer any) Reply {
	if answer == int64(2) {
		return Reply{Outcome: distlock.Granted, Notified: true}
	}
	return parseOwnership(answer)
}

func (*release) split(r *Request, e eval) (any, error) { return r.run(e.onLockAlone()) }

func (l *release) finish(r *Request, reply Reply) Reply {
	if reply.Outcome == distlock.Unreachable && !l.isCleanup {
		r.node.Abandon(r.ctx, l.key, l.token, l.ttl)
	}
	return reply
}
