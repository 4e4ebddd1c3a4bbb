package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/recovery/monitor"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// This file applies to the replies of a node what package monitor has found out about its server. A
// grant becomes an abstention if the master may have been replaced, and a server's pause becomes a
// reply that says when to ask again. The file also sends the Monitor's own requests.

// History returns what is known of the restarts and promotions of the server of key.
func (n *Node) History(key string) recovery.History { return n.monitor.History(key) }

// PollServers polls each server that has one of the leases of req. It does not wait.
func (n *Node) PollServers(req *backend.WatchRequest) { n.monitor.PollServers(req) }

// paused returns the reply to an acquisition that the epoch e has not granted because of its pause.
func paused(e *recovery.Epoch) Reply {
	if e == nil {
		return Reply{Err: errors.New("the server delays new locks, but has not said when it started")}
	}
	left := max(e.PauseEnd.Sub(clock.Now()), time.Millisecond)
	return Reply{Outcome: backend.Abstained, IsPaused: true, Epoch: e, VotesIn: left, Err: fmt.Errorf(
		"%w, and holders may still be re-creating their keys; it grants locks in %v", EventOf(e), left.Round(time.Millisecond))}
}

// EventOf returns the error that says how e has begun: with a promotion, or with a start of the server.
func EventOf(e *recovery.Epoch) error {
	if e.Promotion != "" {
		return health.ErrJustPromoted
	}
	return health.ErrJustStarted
}

// dependsOnMarker reports whether r is from an epoch whose marker must be read before r is delivered.
func (r *Reply) dependsOnMarker() bool {
	return r.Epoch.NeedsMarker() || r.IsPaused && r.Epoch.MayShortenPause()
}

// leaveMarker writes the marker of e in the background, if other processes may need it and this one has
// not. It is for the answer to an acquisition, because the watch does the same for leases.
func (x *Exchange) leaveMarker(c monitor.EpochCheck, e *recovery.Epoch) {
	if m := x.node.monitor; m.ClaimMarker(c.Key, e) {
		run := m.PoolRunner(x.node.sender.ValuesOf(x.ctx)) // The caller may reuse its context once the call has returned.
		x.node.sender.Go(func() { _, _ = m.ResolveMarker(c, e, run) })
	}
}

// resolveMarker is the further step after a reply from an epoch whose marker has not been read. Until then
// it is not known whether another process has begun the pause long ago. If the marker shows that the pause
// is over, resolveMarker repeats the acquisition a at once, unless a is nil. That is the usual case for a new process.
func (x *Exchange) resolveMarker(c monitor.EpochCheck, reply Reply, a *acquire) Reply {
	if !reply.dependsOnMarker() {
		return reply
	}
	resolved, err := x.node.monitor.ResolveMarker(c, reply.Epoch, x.run)
	switch {
	case !reply.IsPaused: // The reply stands, even if the marker could not be read.
		reply.Epoch = cmp.Or(resolved, reply.Epoch)
		return reply
	case err != nil && reply.Epoch.NeedsMarker():
		return x.failed(err)
	case err != nil: // The pause after a restart also ends without its marker.
		return paused(reply.Epoch)
	case a != nil && !clock.Now().Before(resolved.PauseEnd):
		again := *a
		again.epochCheck = c.WithReport()
		return x.do(&again)
	}
	return paused(resolved)
}

// outwait makes the first step of x refuse the lock if the server has lost the key of the holder that the caller
// has seen: see [recovery.Sighting]. miniredis is left out, because a test moves its expiries without its clock.
func (a *acquire) outwait(x *Exchange) {
	if a.seen == nil || x.node.monitor.IsMiniredis(a.key) {
		return
	}
	e, counter := x.first.As(scripts.Outwait), a.seen.CounterOf(x.node.index)
	if !x.contends {
		e = e.WithKey(scripts.QueueKey(a.key))
	}
	x.first.Eval = e.WithKey(scripts.TombstoneKey(a.key, a.seen.Token)).
		From(scripts.OutwaitArgs, a.seen.Token, strconv.FormatInt(counter.Value, 10), strconv.FormatInt(counter.Expiry, 10))
}

// vanished returns the reply of a node that has lost the key of a.seen. The caller must poll, because the
// release of a key that is gone notifies nobody.
func (a *acquire) vanished() Reply {
	reply := refusal(a.seen.Token, a.seenLeft.Milliseconds())
	reply.Err, reply.WontNotify = health.ErrKeyLost, true
	return reply
}

// noWriteAfterRead is the error of Redis 6 with lua-replicate-commands no, for a script that writes after it has called
// LASTSAVE or INFO (scripting.c).
const noWriteAfterRead = "Write commands not allowed after non deterministic commands"

// isRejectedForCheck reports whether the epoch check of a may have made the server reject it.
func (a *acquire) isRejectedForCheck(reply Reply) bool {
	return reply.Rejected && a.epochCheck.IsOn() && strings.Contains(reply.Err.Error(), noWriteAfterRead)
}

// isDistrustedGrant reports whether r is a grant of a master that has been replaced, or shows signs of that.
func (r *Reply) isDistrustedGrant() bool {
	return r.trust != recovery.Trusted && r.Outcome == backend.Granted
}

// withhold turns a grant of key into an abstention if its master is doubted or replaced, because a successor may
// grant the same lock. It returns any other reply as it is. The client list of a doubted master gets a chance to clear it.
//
// The abstention looks like a short pause, so the caller asks again after half a second. By then the
// master may be trusted again, or the client may have moved to the successor. The key has been set, so
// the reply has MaySet, which makes the Store undo the grant.
func (x *Exchange) withhold(key string, reply Reply) Reply {
	if reply.trust == recovery.Doubted && reply.Outcome == backend.Granted {
		reply.trust = x.node.monitor.CheckClientList(x.ctx, key)
	}
	if !reply.isDistrustedGrant() {
		return reply
	}
	reply.Outcome, reply.IsPaused, reply.MaySet, reply.VotesIn = backend.Abstained, true, true, recovery.WatchInterval
	reply.Err = monitor.ErrReplaced
	if reply.trust == recovery.Doubted {
		reply.Err = monitor.ErrDoubted
	}
	return reply
}

// unlessReplaced takes the reply to an extension of key by ttl. It returns a failure instead of a grant if
// the master is presumed replaced, because the successor will never learn of that extension.
//
// The reply to an extension has no report, so it does not tell which master has sent it, and the client
// may have moved to the successor already. So unlessReplaced polls the server once more, and keeps the
// grant if that poll finds a master that is not replaced.
func (x *Exchange) unlessReplaced(reply Reply, key string, ttl time.Duration) Reply {
	n := x.node
	if reply.Outcome != backend.Granted || !n.monitor.IsReplaced(key) {
		return reply
	}
	check := monitor.NewEpochCheck(key, recovery.RiskPeriod(ttl)).WithReport()
	if _, err := x.run(n.monitor.PollScript(check)); err == nil {
		n.monitor.RecordReply(check, x.notes)
	}
	if n.monitor.IsReplaced(key) {
		return Reply{Err: monitor.ErrReplaced}
	}
	return reply
}

// A query is a request of the Monitor, whose answer is no vote. It takes the same way through the
// transport as the locks, so it reaches the master that they reach. An ordinary command could also have
// to wait for a connection that the program's own commands occupy. Read answer and notes only after a reply that
// is Granted.
type query struct {
	script scripts.Eval
	answer any
	notes  scripts.Notes
}

func (q *query) eval(*Node) scripts.Eval { return q.script }

func (q *query) parse(x *Exchange, answer any) Reply {
	q.answer, q.notes = answer, x.notes
	return Reply{Outcome: backend.Granted}
}

// query implements Query of [monitor.Config]. It gives up after the length of a pause. The end of ctx
// does not stop it, because ctx is often that of a call which has long returned.
func (n *Node) query(ctx context.Context, e scripts.Eval, direct *transport.Direct) (any, scripts.Notes, error) {
	q, l := &query{script: e}, limits{timeout: recovery.WatchInterval, majorityTimeout: recovery.Pause}
	c := &Call{op: q, limits: l, direct: direct, leaseLeft: recovery.Pause, isAutomatic: true}
	if reply := n.Do(context.WithoutCancel(ctx), c); reply.Outcome != backend.Granted {
		return nil, scripts.Notes{}, reply.Err
	}
	return q.answer, q.notes, nil
}
