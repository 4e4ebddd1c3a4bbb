package quorum

import (
	"context"
	"slices"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node"
)

// FreePermits implements [backend.Store].
//
// Each permit is a lock with a majority of its own, so the nodes are counted for each permit. The
// number of free permits on one node says nothing. For example, three permits may be held on the
// nodes {A, B}, {B, C} and {A, C}. Each node then has a free permit, but none can be acquired.
func (s *Store) FreePermits(ctx context.Context, req backend.FreePermitsRequest) backend.FreePermitsResult {
	rd := s.newRound(req.Key, req.OnVote, onLock)
	rd.isCertain = func(replies []node.Reply) bool {
		free, undecided := freePermits(replies, req.Permits)
		hasResult := len(free) > 0 || !undecided
		return countVoted(replies) >= majority.Of(len(replies)) && hasResult
	}
	rd.ask(ctx, node.Survey(&req))
	res := backend.FreePermitsResult{Decision: rd.decision(), Obstacle: backend.Obstacle{HolderWontNotify: anyNonNotifying(rd.replies)}}
	if countVoted(rd.replies) < majority.Of(len(s.nodes)) { // The verdict is Unanswered or Rejected.
		res.Remaining = timeUntilFree(rd.replies) // Nodes that abstain may have told when they vote again.
		return res
	}
	res.Free, _ = freePermits(rd.replies, req.Permits)
	if len(res.Free) > 0 {
		res.Verdict = backend.Agreed
		return res
	}
	if slices.ContainsFunc(rd.replies, func(r node.Reply) bool { return r.Details().Partial }) {
		// A node has only named some free permits, and no majority has found the same ones. Others may be
		// free too, so read them all.
		req.Enough = 0
		return s.FreePermits(ctx, req)
	}

	// No permit is free. Judge each one as if the nodes had answered an attempt to acquire it.
	res.Verdict = backend.Denied
	votes := make([]node.Reply, len(s.nodes))
	for permit := range req.Permits {
		for i, r := range rd.replies {
			if permits := r.Details().Permits; permits != nil {
				votes[i] = permits[permit].Reply()
			}
		}
		_, held := majorityOwner(votes)
		res.Split = res.Split || !held
		if !held {
			res.Suspects = append(res.Suspects, suspects(votes))
		}
		res.Remaining = clock.Shorter(res.Remaining, timeUntilFree(votes))
	}
	return res
}

// freePermits returns those of the n permits that are free on a majority. undecided means that some
// other permit may turn out to be free, depending on the nodes that have not answered.
func freePermits(replies []node.Reply, n int) (free []int, undecided bool) {
	needed, unanswered := majority.Of(len(replies)), len(replies)-countVoted(replies)
	for permit := range n {
		nodes := majority.Count(replies, func(r node.Reply) bool { return r.IsFree(permit) })
		if nodes >= needed {
			free = append(free, permit)
		} else if nodes+unanswered >= needed {
			undecided = true
		}
	}
	return free, undecided
}
