package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/recovery/monitor"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// This file applies to replies what package monitor has found out about their server.

// History returns what is known of the restarts of the server of key.
func (n *Node) History(key string) recovery.History { return n.monitor.History(key) }

// Watch polls each server that has one of the leases of req. It does not wait.
func (n *Node) Watch(req *backend.WatchRequest) { n.monitor.Watch(req) }

// paused returns the reply to an acquisition that e has not granted because of its pause.
func paused(e *recovery.Epoch) Reply {
	if e == nil {
		return Reply{Err: errors.New("the server has paused, but has not told since when it runs")}
	}
	left := max(e.PauseEnd.Sub(clock.Now()), time.Millisecond)
	return Reply{Outcome: backend.Abstained, IsPaused: true, Epoch: e, VotesIn: left, Err: fmt.Errorf(
		"%w, and holders may still be restoring their locks; it grants locks in %v", EventOf(e), left.Round(time.Millisecond))}
}

// EventOf returns the error that says how e has begun.
func EventOf(e *recovery.Epoch) error {
	if e.Promotion != "" {
		return health.ErrJustPromoted
	}
	return health.ErrJustStarted
}

// resolvePromotion follows a reply whose epoch needs a date. If that shows the pause to be over, an acquisition is repeated at once.
func (x *Exchange) resolvePromotion(reply Reply) Reply {
	dated, err := x.node.monitor.ResolvePromotion(x.call.epochCheck, reply.Epoch, x.run)
	a, isAcquire := x.call.op.(*acquire)
	released := reply.Released
	switch {
	case !reply.IsPaused:
		reply.Epoch = cmp.Or(dated, reply.Epoch)
	case err != nil:
		reply = x.failed(err)
	case isAcquire && !clock.Now().Before(dated.PauseEnd):
		again := *a
		again.epochCheck = a.epochCheck.WithReport()
		reply = x.do(&again)
	default:
		reply = paused(dated)
	}
	reply.Released = released
	return reply
}

// isDoubtedGrant reports whether r is a grant that CheckClientList may yet save.
func (r *Reply) isDoubtedGrant() bool {
	return r.trust == recovery.Doubted && r.Outcome == backend.Granted
}

// withhold turns a grant of a master that is not trusted into a short pause, so that the caller asks again. By then the doubt
// may be over, or the client may have moved to the successor.
func withhold(reply Reply) Reply {
	if reply.trust == recovery.Trusted || reply.Outcome != backend.Granted {
		return reply
	}
	reply.Outcome, reply.IsPaused, reply.MaySet, reply.VotesIn = backend.Abstained, true, true, recovery.WatchInterval
	reply.Err = monitor.ErrReplaced
	if reply.trust == recovery.Doubted {
		reply.Err = monitor.ErrDoubted
	}
	return reply
}

// unlessReplaced returns reply, with which the master of key has extended a lease of ttl, or a failure if that does not count.
// Such a reply does not tell which master has sent it, and the client may have moved to the successor. So it looks once more.
func (x *Exchange) unlessReplaced(reply Reply, key string, ttl time.Duration) Reply {
	n := x.node
	if reply.Outcome != backend.Granted || !n.monitor.IsReplaced(key) {
		return reply
	}
	q := monitor.NewEpochCheck(key, recovery.RiskPeriod(ttl)).WithReport()
	if answer, err := x.run(n.monitor.PollScript(q)); err == nil {
		n.monitor.RecordReply(q, answer)
	}
	if n.monitor.IsReplaced(key) {
		return Reply{Err: monitor.ErrReplaced}
	}
	return reply
}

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

// query sends e, or direct unless that is nil. It waits for a pause at most, also if ctx has ended.
func (n *Node) query(ctx context.Context, e scripts.Eval, direct *transport.Direct) (any, error) {
	q, l := &query{script: e}, limits{timeout: recovery.WatchInterval, majorityTimeout: recovery.Pause}
	c := &Call{op: q, limits: l, direct: direct, leaseLeft: recovery.Pause, isAutomatic: true}
	if reply := n.Do(context.WithoutCancel(ctx), c); reply.Outcome != backend.Granted {
		return nil, reply.Err
	}
	return q.answer, nil
}
