package quorum

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/node"
)

// This file chooses the fencing token of a grant. The nodes' counters order the owners. A counter can
// expire or be lost, so a token is also the time of its grant, and no single clock decides that time.

// dropHintIfAlone lets a lone node take the token from its own clock. Of two clocks that differ, nothing
// tells which is right, and only the node's is the same for all owners and is read at the grant.
func (s *Store) dropHintIfAlone(req *distlock.Request) {
	if len(s.nodes) == 1 && req.FencingToken > 0 {
		req.FencingToken = node.NoHint
	}
}

// fencingToken returns the token that the grants of e call for, and whether each of those nodes has
// stored it. hint is that of the request.
func (e *election) fencingToken(hint int64) (token int64, isStored bool) {
	lowest, isDoubted := int64(math.MaxInt64), false
	for _, r := range e.replies {
		if r.Outcome == distlock.Granted {
			lowest, token, isDoubted = min(lowest, r.Counter), max(token, r.Counter), isDoubted || r.Clock != 0
		}
	}
	if hint > node.NoHint {
		// A request that was late can get past a node whose clock is slow by as much, without a doubt.
		if now := e.medianClock(hint); isDoubted || now-token > node.MaxSkew.Microseconds() {
			token = max(token, now)
		}
	}
	return token, token == lowest
}

// medianClock returns the present time in µs by the clocks of the nodes that have granted. The client's
// clock breaks a tie. With one wrong clock, the result lies between two that are right.
func (e *election) medianClock(hint int64) int64 {
	clocks := make([]int64, 0, 8) // on the stack
	for _, r := range e.replies {
		if r.Outcome == distlock.Granted {
			// A node that has taken the hint has a clock near it. Its reading is at least as old as its reply.
			clocks = append(clocks, cmp.Or(r.Clock, hint)-r.Latency.Microseconds())
		}
	}
	if len(clocks)%2 == 0 {
		clocks = append(clocks, hint)
	}
	slices.Sort(clocks)
	return clocks[len(clocks)/2] + time.Since(e.began).Microseconds()
}

// clocksDisagree reports whether the nodes that have granted agree neither with the client nor with each
// other. Several clocks are wrong then, so the election waits for the clocks and counters of all nodes.
func clocksDisagree(replies []node.Reply) bool {
	earliest, latest := int64(math.MaxInt64), int64(0)
	for _, r := range replies {
		if r.Outcome == distlock.Granted {
			earliest, latest = min(earliest, r.Clock), max(latest, r.Clock)
		}
	}
	return earliest != 0 && latest-earliest > node.MaxSkew.Microseconds()
}

// propose runs the second phase: token becomes the fencing token if a quorum of nodes still has the lock
// and no counter above token. DESIGN.md proves that two holders never share a token then.
func (s *Store) propose(ctx context.Context, req *distlock.Request, grant *election, token int64) distlock.Result {
	accept := s.newElection(req, onLock)
	accept.onVote = nil // the hook has had the votes of the first phase
	for i, r := range grant.replies {
		if isMissing(r) {
			r.Err = errors.New("not awaited: a majority had granted the lock")
		}
		if r.Outcome != distlock.Granted {
			accept.add(i, r)
		}
	}
	accept.onVote = req.OnVote
	second := *req
	second.Waited += time.Since(grant.began) // both phases share one patience
	for i, r := range grant.replies {
		if r.Outcome == distlock.Granted {
			accept.start(ctx, i, node.Accept(&second, token, r.Counter))
		}
	}
	accept.wait(ctx)
	return accept.result()
}
