package quorum

import (
	"context"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/node"
)

// Extend implements [backend.Store].
func (s *Store) Extend(ctx context.Context, req backend.Request) backend.Result {
	return s.askHolders(ctx, &req, node.Extend(&req), func(n *node.Node, r node.Reply) {
		if r.Absent {
			n.Repair(ctx, &req)
		}
	}).result()
}

// askHolders makes a call to which only nodes with the token agree. If a majority agrees, it calls
// mend with each reply, however late it comes. No other owner can have a majority then, so mend may
// set the key again on a minority that has lost it.
func (s *Store) askHolders(ctx context.Context, req *backend.Request, call *node.Call,
	mend func(*node.Node, node.Reply),
) *election {
	e := s.newElection(req, onLease)
	e.onLateVerdict = req.OnLate
	e.waitsForSilent = req.Patience > 0 // the lease depends on that node
	e.onLateReply = func(i int, r node.Reply) {
		if e.verdict == backend.Agreed {
			mend(s.nodes[i], r)
		}
	}
	if e.ask(ctx, call) == backend.Agreed {
		for i, r := range e.replies {
			if !isMissing(r) {
				mend(s.nodes[i], r)
			}
		}
	}
	return e
}

// Release implements [backend.Store].
func (s *Store) Release(ctx context.Context, req backend.Request) backend.Result {
	e := s.newRelease(&req)
	e.ask(ctx, node.Release(&req))
	return s.released(e, &req)
}

// Complete implements [backend.Store]. Nodes that lack the key get the success too, so that it
// survives the later loss of a minority. The next caller spreads it to nodes that did not answer: see
// spreadSuccess.
func (s *Store) Complete(ctx context.Context, req backend.Request) backend.Result {
	kept := req // sets the key of the success instead of a lock
	kept.Token, kept.RepairTTL, kept.Held = req.Completed, req.Keep, func() bool { return req.Keep > 0 }
	mend := func(n *node.Node, r node.Reply) {
		if r.Absent {
			n.Repair(ctx, &kept)
		} else if r.Outcome == backend.Unreachable { // its old key would refuse the next run for a TTL
			n.Abandon(ctx, &req)
		}
	}
	e := s.askHolders(ctx, &req, node.Complete(&req), mend)
	res := e.result()
	if res.Verdict == backend.Denied { // the lease was lost: a minority must not keep the key for the period
		success := &backend.Request{Key: req.Key, Token: req.Completed, TTL: req.TTL}
		for i, r := range e.replies {
			if r.Outcome != backend.Refused {
				s.nodes[i].Abandon(ctx, &req) // so that a late request finds no lock to complete
				s.nodes[i].Abandon(ctx, success)
			}
		}
	}
	return res
}

func (s *Store) newRelease(req *backend.Request) *election {
	e := s.newElection(req, onRelease)
	e.allNodes = s.sameServer.Load()
	return e
}

// released returns the result of a release that has a verdict.
func (s *Store) released(e *election, req *backend.Request) backend.Result {
	for i, n := range s.nodes {
		// The release may still be in flight. A failover may also undo it, which blocks the lock if there
		// is no other node.
		if isMissing(e.replies[i]) || len(s.nodes) == 1 {
			n.NoteRelease(req)
		}
	}
	res := e.result()
	if s.sameServer.Load() && res.Verdict == backend.Denied && e.tally.got[yes] > 0 {
		res.Verdict = backend.Agreed // the first request deleted the key for the other clients of its server
	}
	return res
}

// HandOver implements [backend.Store]. Each node's answer counts in two elections: for the release, and for
// the acquisition.
func (s *Store) HandOver(ctx context.Context, req backend.Request, granted func(backend.Result)) backend.Result {
	req.Successor = new(*req.Successor)
	s.dropHintIfAlone(req.Successor)
	release, grant := s.newRelease(&req), s.newElection(req.Successor, onLock)
	call := node.HandOver(&req)
	call.Wanted = grant.isOpen
	for i, n := range s.nodes {
		x := n.Start(ctx, call, func(r node.Reply) {
			grant.add(i, r) // first: the caller that wakes at the release's verdict finds this one known, too
			release.add(i, *r.Released)
		})
		release.exchanges[i], grant.exchanges[i] = x, x
	}
	conclude := func() {
		grant.wait(ctx)
		granted(s.finishAcquire(ctx, req.Successor, grant))
	}
	switch {
	case len(s.nodes) == 1: // one reply decides both, so the successor need not wait for the hooks of the release
		conclude()
		release.wait(ctx)
	case release.wait(ctx) == backend.Agreed && grant.isWon(req.Successor.FencingToken):
		conclude()
	default:
		go conclude() // a release does not wait for the rest of an acquisition
	}
	return s.released(release, &req)
}
