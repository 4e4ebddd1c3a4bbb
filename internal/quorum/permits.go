package quorum

import (
	"context"
	"slices"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node"
)

// FreePermits implements [backend.Store]. It counts the nodes for each permit, because a node's
// own number of free permits says nothing: different majorities hold different ones.
func (s *Store) FreePermits(ctx context.Context, req backend.FreePermitsRequest) backend.FreePermitsResult {
	e := s.newElection(req.Key, req.OnVote, onLock)
	e.certain = func(replies []node.Reply) bool {
		free, undecided := freePermits(replies, req.Permits)
		return answered(replies) >= majority.Of(len(replies)) && (len(free) > 0 || !undecided)
	}
	e.ask(ctx, node.Survey(&req))
	res := backend.FreePermitsResult{Decision: e.decision(), Obstacle: backend.Obstacle{SilentHolder: anySilentHolder(e.replies)}}
	if answered(e.replies) < majority.Of(len(s.nodes)) {
		res.Remaining = freeIn(e.replies) // It is known if guards are in the way.
		return res                        // Unanswered or Rejected
	}
	if res.Free, _ = freePermits(e.replies, req.Permits); len(res.Free) > 0 {
		res.Verdict = backend.Agreed
		return res
	}
	if slices.ContainsFunc(e.replies, func(r node.Reply) bool { return r.Partial }) {
		req.Enough = 0 // the nodes have found different permits
		return s.FreePermits(ctx, req)
	}
	res.Verdict = backend.Denied
	votes := make([]node.Reply, len(s.nodes))
	for permit := range req.Permits {
		for i, r := range e.replies {
			if r.Permits != nil {
				votes[i] = r.Permits[permit].Reply()
			}
		}
		_, held := majorityOwner(votes)
		res.Split = res.Split || !held
		if !held {
			res.Suspects = append(res.Suspects, suspects(votes))
		}
		if left := freeIn(votes); left > 0 && (res.Remaining == 0 || left < res.Remaining) {
			res.Remaining = left
		}
	}
	return res
}

// freePermits returns those of n permits that are free on a majority, and whether the nodes that have
// not answered could add one.
func freePermits(replies []node.Reply, n int) (free []int, undecided bool) {
	q, unanswered := majority.Of(len(replies)), len(replies)-answered(replies)
	for permit := range n {
		nodes := 0
		for _, r := range replies {
			if r.Permits != nil && r.Permits[permit].Free {
				nodes++
			}
		}
		if nodes >= q {
			free = append(free, permit)
		} else if nodes+unanswered >= q {
			undecided = true
		}
	}
	return free, undecided
}
