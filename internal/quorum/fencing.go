package quorum

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/node"
)

// This file chooses the fencing token of a grant. The nodes' counters order the owners. A counter can
// expire or be lost, so a token is also the time of its grant, and no single clock decides that time.

// dropHintIfAlone lets a lone node take the token from its own clock. Of two clocks that differ, nothing
// tells which is right, and only the node's is the same for all owners and is read at the grant.
func (s *Store) dropHintIfAlone(req *backend.AcquireRequest) {
	if len(s.nodes) == 1 && req.FencingHint > 0 {
		req.FencingHint = node.NoHint
	}
}

// fencingToken returns the token that the grants of e call for, and whether each of those nodes has
// stored it. hint is that of the request.
func (e *election) fencingToken(hint int64) (token int64, isStored bool) {
	lowest, isDoubted := int64(math.MaxInt64), false
	for _, r := range e.replies {
		if r.Outcome == backend.Granted {
			lowest, token, isDoubted = min(lowest, r.Counter), max(token, r.Counter), isDoubted || r.Clock != 0
		}
	}
	if hint > node.NoHint {
		// A request that was late can get past a node whose clock is slow by as much, without a doubt.
		if now := e.presentTime(hint); isDoubted || now-token > node.MaxSkew.Microseconds() {
			token = max(token, now)
		}
	}
	return token, token == lowest
}

// A reading is the present time by one clock, in µs. It is a range, because a node has read its clock at some
// moment between the request and the reply.
type reading struct{ earliest, latest int64 }

// presentTime returns the earliest time that fits all clocks but one: those of the nodes that have granted,
// and the client's. With one wrong clock it is never ahead. If more are wrong, it is the median of the nodes'
// clocks, with the client's to break a tie.
func (e *election) presentTime(hint int64) int64 {
	now, readings := time.Now(), make([]reading, 0, 8) // on the stack
	for _, r := range e.replies {
		if r.Outcome == backend.Granted {
			// A node that has taken the hint has a clock near it.
			earliest := cmp.Or(r.Clock, hint) + now.Sub(r.Arrived).Microseconds()
			readings = append(readings, reading{earliest, earliest + r.Latency.Microseconds()})
		}
	}
	client := hint + now.Sub(e.began).Microseconds()
	readings = append(readings, reading{client, client})
	slices.SortFunc(readings, func(a, b reading) int { return cmp.Compare(a.earliest, b.earliest) })
	for _, candidate := range readings {
		misfits := 0
		for _, r := range readings {
			if candidate.earliest < r.earliest || candidate.earliest > r.latest+node.MaxSkew.Microseconds() {
				misfits++
			}
		}
		if misfits <= 1 {
			return candidate.earliest
		}
	}
	middle := len(readings) / 2
	if len(readings)%2 == 0 && client >= readings[middle].earliest {
		middle-- // the nodes have no tie, so the client's clock does not count
	}
	return readings[middle].earliest
}

// clocksDisagree reports whether the nodes that have granted all doubt the hint, and differ among
// themselves. Several clocks may be wrong then, so the election waits for all clocks and counters.
func clocksDisagree(replies []node.Reply) bool {
	earliest, latest := int64(math.MaxInt64), int64(0)
	for _, r := range replies {
		if r.Outcome == backend.Granted {
			earliest, latest = min(earliest, r.Clock), max(latest, r.Clock)
		}
	}
	return earliest != 0 && latest-earliest > node.MaxSkew.Microseconds()
}

// propose runs the second phase: token becomes the fencing token if a quorum of nodes still has the lock
// and no counter above token. DESIGN.md proves that two holders never share a token then.
func (s *Store) propose(ctx context.Context, req *backend.AcquireRequest, grant *election, token int64) backend.AcquireResult {
	accept := s.newElection(req.Key, nil, onLock) // the hook has had the votes of the first phase
	for i, r := range grant.replies {
		if r.Outcome != backend.Granted && !isMissing(r) {
			accept.add(i, r)
		}
	}
	accept.onVote = req.OnVote
	second := *req
	second.Waited += time.Since(grant.began)   // both phases share one majority timeout
	proposal := node.Accept(&second, token, 0) // for all nodes that have not granted token itself
	for i, r := range grant.replies {
		switch {
		case r.Outcome == backend.Granted && r.Counter == token:
			accept.start(ctx, i, node.Accept(&second, token, r.Counter))
		case r.Outcome == backend.Granted:
			accept.start(ctx, i, proposal)
		case isMissing(r): // Otherwise the failure of one node of a bare majority would fail the call.
			count := func(r node.Reply) { accept.add(i, r) }
			accept.exchanges[i] = s.nodes[i].AcceptAfter(grant.exchanges[i], proposal, token, accept.isOpen, count)
		}
	}
	accept.wait(ctx)
	res := accept.acquireResult()
	showsOwner := func(r node.Reply) bool { return r.Outcome == backend.Refused && !r.Absent }
	if res.Verdict == backend.Denied && !slices.ContainsFunc(accept.replies, showsOwner) {
		res.Verdict = backend.Unanswered // nodes have lost the key, but nobody else has it
	}
	return res
}
