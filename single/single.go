// Package single locks on one Redis. An owner has a lock while this Redis stores its token. It costs one
// round trip. Use it where an outage of that Redis may stop the work.
//
// Use package redlock if the lock has to survive the loss of a node. Both return the same Locker, so
// a program moves from one to the other by changing one line.
//
// Limits: a lock that the Redis forgets is lost. A restart without persistence, and a failover to a
// replica that has not received the lock, can make two owners. Config.RestartGuard covers restarts,
// and Config.MinReplicas failovers. A resource that checks fencing tokens is safe from both, as long
// as clocks are right.
package single

import (
	"context"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/diagnose"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/scripts"
)

// New returns a Locker over client: a plain client, a Sentinel failover client, a Cluster or a Ring,
// also inside a struct that embeds it or an AutoPipeliner. It sends nothing and never blocks. All of
// go-redis's settings are supported. The caller closes the client, after the Locker.
//
// A key of a Ring belongs to the shard chosen from all configured ones. While that shard is down, its
// locks are [distlock.ErrUnavailable], also if the Ring would use another shard. After Ring.SetAddrs,
// make a new Ring and a new Locker.
//
// New returns [distlock.ErrInvalidArgument] for a nil client, a multi-database client, and a bad field
// of cfg.
func New(client redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error) {
	if err := node.Validate(client, "client", cfg); err != nil {
		return nil, err
	}
	return distlock.New(&store{node.NewSingle(client, cfg)}, cfg)
}

// A store is what package distlock asks of one node.
type store struct{ node *node.Node }

// Acquire implements [distlock.Store].
func (s *store) Acquire(ctx context.Context, req distlock.Request) distlock.Result {
	return s.finishAcquire(ctx, &req, s.node.Do(ctx, node.Acquire(&req)))
}

// finishAcquire is the result of an acquisition that the node answered with r.
func (s *store) finishAcquire(ctx context.Context, req *distlock.Request, r node.Reply) distlock.Result {
	res := s.result(req, r)
	if res.Verdict == distlock.Agreed {
		res.FencingToken = r.Counter
		return res
	}
	res.Remaining, res.Owner = max(r.Remaining, r.VotesIn), r.Owner
	res.Shared = r.Owner == owner.Readers
	if r.MaySet {
		s.node.Abandon(ctx, req.Key, req.Token, req.TTL)
	}
	return res
}

// Extend implements [distlock.Store].
func (s *store) Extend(ctx context.Context, req distlock.Request) distlock.Result {
	return s.result(&req, s.node.DoOrLater(ctx, node.Extend(&req), func(r node.Reply) {
		if req.OnLate != nil && r.Outcome != distlock.Unreachable {
			req.OnLate(s.result(&distlock.Request{}, r)) // OnVote has had this node's vote
		}
	}))
}

// Release implements [distlock.Store].
func (s *store) Release(ctx context.Context, req distlock.Request) distlock.Result {
	return s.released(&req, s.node.Do(ctx, node.Release(&req)))
}

// released is the result of a release that the node answered with r.
func (s *store) released(req *distlock.Request, r node.Reply) distlock.Result {
	s.node.NoteRelease(req)
	res := s.result(req, r)
	if r.Outcome == distlock.Refused && (req.Repeated || r.Resent) {
		res.Verdict = distlock.Agreed // an earlier request, which got no answer, has deleted the key
	}
	return res
}

// Complete implements [distlock.Completer]. The node remembers a success, so the answer to a repeated request
// needs no interpretation.
func (s *store) Complete(ctx context.Context, req distlock.Request) distlock.Result {
	return s.result(&req, s.node.Do(ctx, node.Complete(&req)))
}

// HandOver implements [distlock.Store].
func (s *store) HandOver(ctx context.Context, req distlock.Request, granted func(distlock.Result)) distlock.Result {
	r := s.node.Do(ctx, node.HandOver(&req))
	granted(s.finishAcquire(ctx, req.Successor, r))
	return s.released(&req, *r.Released)
}

// Await implements [distlock.Store].
func (s *store) Await(req distlock.Request, wake func(released bool)) (stop func()) {
	sub := s.node.Subscribe(&req, func(token string) { wake(token != "") })
	if !sub.IsQueued() {
		sub.Enqueue()
	}
	return sub.Stop
}

// Inspect implements [distlock.Store].
func (s *store) Inspect(ctx context.Context, req distlock.Request) distlock.Result {
	r := s.node.Do(ctx, node.Inspect(&req))
	res := s.result(&req, r)
	res.Succeeded = r.Succeeded
	if res.Verdict == distlock.Denied {
		res.Verdict = distlock.Agreed // it answered: the lock is held
		res.Held, res.Owner, res.FencingToken, res.Remaining = true, r.Owner, r.Counter, r.Remaining
		res.Readers = len(r.Readers)
	}
	return res
}

// List implements [distlock.Lister].
func (s *store) List(ctx context.Context, req distlock.Request) ([]string, distlock.Result) {
	keys, r := s.node.Scan(ctx, &req)
	return keys, s.result(&req, r)
}

// PermitKey implements [distlock.Semaphore].
func (s *store) PermitKey(key string, permit int) string { return scripts.PermitKey(key, permit) }

// FreePermits implements [distlock.Semaphore].
func (s *store) FreePermits(ctx context.Context, req distlock.Request) distlock.Result {
	r := s.node.Do(ctx, node.Survey(&req))
	res := s.result(&req, r)
	res.Remaining = r.Remaining
	for permit, p := range r.Permits {
		if p.Free {
			res.Free = append(res.Free, permit)
		}
	}
	return res
}

// Announce implements [distlock.Sharer].
func (s *store) Announce(ctx context.Context, req distlock.Request) {
	s.node.Do(ctx, node.Announce(&req))
}

// result is the whole election of one node.
func (s *store) result(req *distlock.Request, r node.Reply) distlock.Result {
	vote := s.node.Vote(r)
	if req.OnVote != nil {
		req.OnVote(vote)
	}
	verdict := distlock.Unanswered
	switch {
	case r.Outcome == distlock.Granted:
		verdict = distlock.Agreed
	case r.Outcome == distlock.Refused:
		verdict = distlock.Denied
	case r.Rejected:
		verdict = distlock.Rejected
	}
	return distlock.Result{Verdict: verdict, Votes: []distlock.Vote{vote}, Woken: r.Notified, Poll: r.Poll}
}

// MinReplicas implements [distlock.Replicator].
func (s *store) MinReplicas() int { return s.node.MinReplicas() }

// Polls implements [distlock.Poller].
func (s *store) Polls() bool { return !s.node.CanNotify() }

// Check implements [distlock.Checker].
func (s *store) Check(ctx context.Context, cfg distlock.Config) ([]distlock.Finding, error) {
	report, err := diagnose.Examine(ctx, []*node.Node{s.node}, cfg)
	return report.Findings, err
}

// Close implements [distlock.Store].
func (s *store) Close() error { return s.node.Close() }
