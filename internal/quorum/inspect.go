package quorum

import (
	"context"
	"slices"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/owner"
)

// Inspect implements [backend.Store]. While the lock changes hands, the answers come from different
// moments, and may not show which owner has a majority. Then it asks again, until the node timeout is over.
func (s *Store) Inspect(ctx context.Context, req backend.InspectRequest) backend.InspectResult {
	for deadline, delay := time.Now().Add(req.NodeTimeout), time.Millisecond; ; delay *= 2 {
		rd := s.newRound(req.Key, req.OnVote, onLock)
		rd.isCertain = ownerCertain
		rd.waitsForAll = !req.OwnerOnly
		if req.OwnerOnly {
			rd.lingerTime = 4 * delay
		}
		rd.ask(ctx, node.Inspect(&req))
		res := backend.InspectResult{Decision: rd.decision(), Succeeded: lastSuccess(rd.replies)}
		if ownerCertain(rd.replies) {
			with, held := majorityKey(rd.replies)
			res.Verdict = backend.Agreed // the nodes agree, be it held or free
			res.Held, res.Owner, res.FencingToken, res.Remaining = held, with.Owner, with.Counter, with.Remaining
			if with.Owner == owner.Readers {
				res.Readers = countReaders(rd.replies)
			}
			return res
		}
		if res.Verdict != backend.Rejected {
			res.Verdict = backend.Unanswered
		}
		if time.Until(deadline) < delay || ctx.Err() != nil || countVoted(rd.replies) < majority.Of(len(s.nodes)) {
			return res
		}
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return res
		}
	}
}

// countVoted counts the nodes that have told whether they have the key.
func countVoted(replies []node.Reply) int {
	return majority.Count(replies, func(r node.Reply) bool { return ballotOf(r) == yes || ballotOf(r) == no })
}

// ownerCertain reports whether a majority has answered and no other node could change the owner.
func ownerCertain(replies []node.Reply) bool {
	q := majority.Of(len(replies))
	most, known := 0, countVoted(replies)
	held := make(map[string]int)
	for _, r := range replies {
		if r.Outcome == backend.Refused {
			held[r.Owner]++
			most = max(most, held[r.Owner])
		}
	}
	isHeld := most >= q
	isFree := known >= q && most+len(replies)-known < q // even if all other nodes have the leading owner
	return isHeld || isFree
}

// lastSuccess returns the time since the last success that a node has recorded, or 0.
func lastSuccess(replies []node.Reply) (last time.Duration) {
	for _, r := range replies {
		last = clock.Shorter(last, r.Details().Succeeded)
	}
	return last
}

// majorityKey returns the owner that has the key on a majority of all nodes, with the counter that a
// majority shares, if one does, and the time for which it will go on having one.
func majorityKey(replies []node.Reply) (with node.Reply, held bool) {
	q := majority.Of(len(replies))
	for _, candidate := range replies {
		if candidate.Outcome != backend.Refused {
			continue
		}
		var left []time.Duration
		counters := make(map[int64]int)
		for _, r := range replies {
			if r.Outcome == backend.Refused && r.Owner == candidate.Owner {
				left = append(left, r.Remaining)
				counters[r.Counter]++
			}
		}
		if len(left) < q {
			continue
		}
		for counter, n := range counters {
			if n >= q {
				with.Counter = counter
			}
		}
		slices.Sort(left)
		with.Owner, with.Remaining = candidate.Owner, left[len(left)-q] // until the q-th longest ends
		return with, true
	}
	return node.Reply{}, false
}
