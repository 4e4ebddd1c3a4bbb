package node

import (
	"context"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/recovery"
)

// maxCounter is MAX_COUNTER of lib/counter.lua.
const maxCounter = 1<<53 - 1

// A Repair sets a key on a node that lacks it, after a majority of the quorum has confirmed that key. The
// key is a lease, or the record of a success. Unlike a restoration, a repair needs no restart as its
// reason, because the majority proves that the key should exist.
type Repair struct {
	backend.Limits // of the request that has found the key missing

	Key, Value   string
	TTL          time.Duration
	FencingToken int64         // of the lease; 0 leaves the counter alone
	RestartGuard time.Duration // 0 for none
	Shared       bool          // the lease is a reader's
	IsAutomatic  bool          // see backend.ExtendRequest

	// IsWanted reports whether the key should still exist. It must begin to return false before a
	// release is sent: see maySetAgain.
	IsWanted func() bool
}

// Repair sets the key of r if it is free on this node. It does not wait for the answer.
//
// RestartGuard and FailoverGuard apply as to any acquisition, because a node that has lost data may have
// forgotten a later holder. The pause of a new epoch does not apply, because its purpose is to let keys
// come back.
func (n *Node) Repair(ctx context.Context, r *Repair) {
	if n.maySetAgain(r.Value, r.IsWanted) {
		n.Start(ctx, r.call(), func(Reply) {}) // if it fails, the next extension repeats it
	}
}

// AwaitRepair is like Repair, but waits for the reply, as Do does.
func (n *Node) AwaitRepair(ctx context.Context, r *Repair) Reply {
	if !n.maySetAgain(r.Value, r.IsWanted) {
		return Reply{Outcome: backend.Refused, Absent: true} // as the tombstone of its release would
	}
	return n.Do(ctx, r.call())
}

func (r *Repair) call() *Call {
	hint := -r.FencingToken // A negative hint restores the lease's own fencing token, instead of raising the counter.
	if r.FencingToken >= maxCounter {
		hint = 0 // Resume was given a wrong token. As a counter, it would make the node reject all later owners.
	}
	a := newAcquire(&backend.AcquireRequest{
		Limits: r.Limits, Key: r.Key, Token: r.Value, TTL: r.TTL, RestartGuard: r.RestartGuard, FencingHint: hint,
		Shared: r.Shared, Overtake: true,
	})
	a.call.isAutomatic = r.IsAutomatic
	a.call.majorityTimeout = 0 // no caller waits for it
	return &a.call
}

// RepairIfPaused is called once a majority has granted the acquisition req, whose exchange with one node
// is x. If that node replies that it pauses, RepairIfPaused sets the key there with a repair. Otherwise
// a lease that is not renewed would never reach the node. hasPaused means that x has that reply
// already. RepairIfPaused does not wait.
func (x *Exchange) RepairIfPaused(req *backend.AcquireRequest, fencingToken int64, hasPaused bool) {
	n, now := x.node, clock.Now()
	if state := n.History(req.Key).State(now); !hasPaused && (state == recovery.Serving || state == recovery.Unsupported) {
		return // This is the usual case. If the server has restarted after all, the watch finds that out.
	}
	r := &Repair{
		Limits: backend.Limits{NodeTimeout: req.NodeTimeout}, Key: req.Key, Value: req.Token, TTL: req.TTL,
		FencingToken: fencingToken, Shared: req.Shared,
	}
	// hasGivenUp is false until the release has returned. That is early enough: a release that overtakes
	// the repair finds no key, and so leaves a tombstone that refuses the repair.
	r.IsWanted = func() bool { return !n.hasGivenUp(r.Value) && clock.Since(now) < recovery.Pause }
	x.afterReply(func() {
		if x.isPaused {
			n.Repair(x.ctx, r)
		}
	})
}

// maySetAgain reports whether a repair or a restoration of value may be sent. Such a request must not set
// the key after its release, and the order of the two steps here ensures that. A release that begins
// before the value is recorded has made isWanted false. A release that begins afterwards finds the
// record, and leaves a tombstone that refuses the request.
func (n *Node) maySetAgain(value string, isWanted func() bool) bool {
	n.records.note(value, record{requests: copied})
	return isWanted()
}
