package redlock

import (
	"context"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/node"
)

// Extend implements [distlock.Store].
func (s *store) Extend(ctx context.Context, req distlock.Request) distlock.Result {
	return s.confirm(ctx, &req, node.Extend(&req), func(n *node.Node, r node.Reply) {
		if r.Absent {
			n.Repair(ctx, &req)
		}
	}).result()
}

// confirm makes a call to which only nodes with the token agree. If a quorum agrees, confirm calls mend
// with each reply, however late it comes. No other owner can have a majority then, so mend may set
// the key again on a minority that has lost it.
func (s *store) confirm(ctx context.Context, req *distlock.Request, call *node.Call,
	mend func(*node.Node, node.Reply),
) *quorumCall {
	q := s.newCall(req)
	q.tally.lease, q.onLateVerdict = true, req.OnLate
	q.waitsForSilent = req.Patience > 0 // the lease depends on that node
	q.onLateReply = func(i int, r node.Reply) {
		if q.verdict == distlock.Agreed {
			mend(s.nodes[i], r)
		}
	}
	if q.ask(ctx, call) == distlock.Agreed {
		for i, r := range q.replies {
			if q.known[i] {
				mend(s.nodes[i], r)
			}
		}
	}
	return q
}

// Release implements [distlock.Store].
func (s *store) Release(ctx context.Context, req distlock.Request) distlock.Result {
	q := s.newRelease(&req)
	q.ask(ctx, node.Release(&req))
	return s.released(q, &req)
}

// Complete implements [distlock.Completer]. Nodes that lack the key get the success too, so that it
// survives the later loss of a minority. The next caller copies it to nodes that did not answer: see
// rollback.
func (s *store) Complete(ctx context.Context, req distlock.Request) distlock.Result {
	kept := req // sets the key of the success instead of a lock
	kept.Token, kept.RepairTTL, kept.Held = req.Completed, req.Keep, func() bool { return req.Keep > 0 }
	abandon := func(n *node.Node) {
		if !req.Resume {
			n.Abandon(ctx, req.Key, req.Token, req.TTL)
			return
		}
		once := req // no leftover of this process, so the clean-up must not repeat the release
		once.Abandon, once.Patience = true, 0
		n.Start(ctx, node.Release(&once), func(node.Reply) {})
	}
	mend := func(n *node.Node, r node.Reply) {
		if r.Absent {
			n.Repair(ctx, &kept)
		} else if r.Outcome == distlock.Unreachable { // its old key would refuse the next run for a TTL
			abandon(n)
		}
	}
	q := s.confirm(ctx, &req, node.Complete(&req), mend)
	res := q.result()
	if res.Verdict == distlock.Denied { // the lease was lost: a minority must not keep the key for the period
		for i, r := range q.replies {
			if r.Outcome != distlock.Refused {
				abandon(s.nodes[i]) // first, so that a late request finds no lock to complete
				s.nodes[i].Abandon(ctx, req.Key, req.Completed, req.TTL)
			}
		}
	}
	return res
}

func (s *store) newRelease(req *distlock.Request) *quorumCall {
	q := s.newCall(req)
	q.tally.lease, q.tally.release = true, true
	q.allNodes = s.shared.Load()
	q.count = func(r node.Reply) ballot {
		if r.Outcome == distlock.Refused && (req.Repeated || r.Resent) {
			return yes // an earlier request, which got no answer, has deleted the key
		}
		return countReply(r)
	}
	return q
}

// released is the result of a release that has a verdict.
func (s *store) released(q *quorumCall, req *distlock.Request) distlock.Result {
	for i, n := range s.nodes {
		if !q.known[i] {
			n.NoteRelease(req)
		}
	}
	res := q.result()
	if s.shared.Load() && res.Verdict == distlock.Denied && q.tally.got[yes] > 0 {
		res.Verdict = distlock.Agreed // the first request deleted the key for the other clients of its server
	}
	return res
}

// HandOver implements [distlock.Store]. Each node's answer counts in two calls: for the release, and for
// the acquisition.
func (s *store) HandOver(ctx context.Context, req distlock.Request, granted func(distlock.Result)) distlock.Result {
	release, grant := s.newRelease(&req), s.newCall(req.Successor)
	call := node.HandOver(&req)
	call.Wanted = grant.isOpen
	for i, n := range s.nodes {
		r := n.Start(ctx, call, func(r node.Reply) {
			grant.add(i, r) // first: the caller that wakes at the release's verdict finds this one known, too
			release.add(i, *r.Released)
		})
		release.requests[i], grant.requests[i] = r, r
	}
	verdict := release.wait(ctx)
	conclude := func() {
		grant.wait(ctx)
		granted(s.finishAcquire(ctx, req.Successor, grant))
	}
	if verdict == distlock.Agreed && grant.isWon() {
		conclude()
	} else {
		go conclude() // a release does not wait for the rest of an acquisition
	}
	return s.released(release, &req)
}
