package quorum

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node"
)

// This file chooses the fencing token of an acquisition. Each holder must get a larger one than all
// earlier holders of the key. In this file, "token" always means that number, and never the token
// that identifies a lease.
//
// Each node keeps a counter for the key, and raises it with each grant. An attempt has its token
// once a majority of the nodes has stored that token as its counter while the attempt had the key.
// The next holder's majority includes one of those nodes, so its token is larger.
//
// A counter can expire or be lost, so a token is also at least the time of its grant, in µs. The
// request proposes that time as a hint, by the client's clock. A node whose own clock is within
// node.MaxSkew (1 s) of the hint raises its counter to the hint. Usually all nodes do, their counters
// are then equal, and one round is enough. Any other node rejects the hint: it adds one to its
// counter, if it has one, and reports its clock. The token is then chosen so that no single wrong
// clock decides it, and a second round stores it.

// dropHintIfAlone makes a lone node take the token from its own clock. If the client's clock and the
// node's differ, there is no third one to tell which is right. The node's is the better choice,
// because it is the same for all holders, and is read at the moment of the grant.
func (s *Store) dropHintIfAlone(req *backend.AcquireRequest) {
	if len(s.nodes) == 1 && req.FencingHint > 0 {
		req.FencingHint = node.NoHint
	}
}

// fencingToken returns the token for the grants of rd, and whether all granting nodes have stored it
// already. hint is the FencingHint of the request.
//
// The token is the largest counter among the grants. It is raised to the present time if a node has
// rejected the hint, or if it is more than node.MaxSkew behind that time. Without fencing, all
// counters are 0, and so the token 0 counts as stored.
func (rd *round) fencingToken(hint int64) (token int64, isStored bool) {
	lowest, isHintRejected := int64(math.MaxInt64), false
	for _, r := range rd.replies {
		if r.Outcome == backend.Granted {
			lowest, token = min(lowest, r.Counter), max(token, r.Counter)
			isHintRejected = isHintRejected || r.Clock != 0
		}
	}
	if hint > node.NoHint {
		// An accepted hint can be stale too. If the request was delayed by 5 s, a node whose clock is 5 s
		// slow finds nothing wrong with the hint.
		if now := rd.presentTime(hint); isHintRejected || now-token > node.MaxSkew.Microseconds() {
			token = max(token, now)
		}
	}
	return token, token == lowest
}

// A reading is the present time by one clock, in µs. It is a range, because a node has read its
// clock at an unknown moment between the request and the reply.
type reading struct{ earliest, latest int64 }

// presentTime estimates the present time from the clocks of the client and of the granting nodes.
//
// It returns the earliest time that fits all of those clocks but one. A time fits a clock if it is
// not before that clock's reading, and at most node.MaxSkew after it. So one wrong clock cannot move
// the result into the future. For example, two nodes read 100.0 s and 100.2 s, and the client reads
// 400 s. The result is 100.2 s.
//
// If no time fits, several clocks are wrong. The result is then the median of the nodes' clocks, and
// the client's clock only breaks the tie among an even number of nodes.
func (rd *round) presentTime(hint int64) int64 {
	now, readings := time.Now(), make([]reading, 0, 8) // The constant capacity keeps it on the stack.
	for _, r := range rd.replies {
		if r.Outcome == backend.Granted {
			// A node that has accepted the hint reports no clock, but its clock was near the hint.
			earliest := cmp.Or(r.Clock, hint) + now.Sub(r.Arrived).Microseconds()
			readings = append(readings, reading{earliest, earliest + r.Latency.Microseconds()})
		}
	}
	client := hint + now.Sub(rd.began).Microseconds()
	readings = append(readings, reading{client, client})
	slices.SortFunc(readings, func(a, b reading) int { return cmp.Compare(a.earliest, b.earliest) })
	for _, candidate := range readings {
		misfits := majority.Count(readings, func(r reading) bool {
			return candidate.earliest < r.earliest || candidate.earliest > r.latest+node.MaxSkew.Microseconds()
		})
		if misfits <= 1 {
			return candidate.earliest
		}
	}
	middle := len(readings) / 2
	if len(readings)%2 == 0 && client >= readings[middle].earliest {
		// readings includes the client's, so an odd number of nodes has granted. Take the median of
		// their readings alone.
		middle--
	}
	return readings[middle].earliest
}

// clocksDisagree reports whether all granting nodes have rejected the hint, and their clocks also
// differ from each other by more than node.MaxSkew. Several clocks may be wrong then, so the round
// waits for the clocks and the counters of the remaining nodes.
func clocksDisagree(replies []node.Reply) bool {
	earliest, latest := int64(math.MaxInt64), int64(0)
	for _, r := range replies {
		if r.Outcome == backend.Granted {
			earliest, latest = min(earliest, r.Clock), max(latest, r.Clock)
		}
	}
	return earliest != 0 && latest-earliest > node.MaxSkew.Microseconds()
}

// propose runs the second phase of an acquisition, which asks the granting nodes to store token. A
// node accepts if the attempt still has the key there, and its counter is not above token. The lock
// is won if a majority accepts. DESIGN.md proves that two holders never share a token then.
//
// Taking the largest counter without this phase would not do. With all counters at 0, grants on the
// nodes {A, B}, then {B, C}, then {A, C} would give the tokens 1, 2 and 2.
func (s *Store) propose(ctx context.Context, req *backend.AcquireRequest, attempt *round, token int64) backend.AcquireResult {
	// A node that has refused or failed is not asked again. Its reply carries over before onVote is
	// set, because the hook has already seen that reply.
	accept := s.newRound(req.Key, nil, onLock)
	for i, r := range attempt.replies {
		if r.Outcome != backend.Granted && !isMissing(r) {
			accept.add(i, r)
		}
	}
	accept.onVote = req.OnVote
	second := *req
	second.Waited += time.Since(attempt.began) // Both phases share one MajorityTimeout.
	proposal := node.Accept(&second, token, 0) // for the nodes whose counter is not token already
	for i, r := range attempt.replies {
		switch {
		case r.Outcome == backend.Granted && r.Counter == token:
			accept.start(ctx, i, node.Accept(&second, token, r.Counter))
		case r.Outcome == backend.Granted:
			accept.start(ctx, i, proposal)
		case isMissing(r):
			// Ask this node too, as soon as its grant arrives. Otherwise the second phase would depend
			// on a bare majority, and the failure of one node would fail the call.
			accept.exchanges[i] = s.nodes[i].AcceptAfter(attempt.exchanges[i], proposal, token, accept.isOpen, accept)
		}
	}
	accept.wait(ctx)
	res := accept.acquireResult()
	showsOtherKey := func(r node.Reply) bool { return r.Outcome == backend.Refused && !r.Absent }
	if res.Verdict == backend.Denied && !slices.ContainsFunc(accept.replies, showsOtherKey) {
		res.Verdict = backend.Unanswered // Nodes have lost the key. Denied would claim that somebody has it.
	}
	return res
}
