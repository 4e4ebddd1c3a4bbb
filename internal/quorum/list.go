package quorum

import (
	"context"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/node"
)

// List implements [backend.Store]. It scans all nodes, and stops when a majority has finished its
// scan. That majority shares a node with the majority of each lock.
func (s *Store) List(ctx context.Context, req backend.ListRequest) backend.ListResult {
	type scanned struct {
		index int
		keys  []string
		reply node.Reply
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var inspected func(string, node.Reply)
	// The scans of several nodes reach a key at different times, so they cannot show that a majority holds it.
	if len(s.nodes) == 1 && req.OnInspected != nil {
		inspected = func(key string, reply node.Reply) { req.OnInspected(key, heldOnOnlyNode(s.nodes[0], reply)) }
	}
	scans := make(chan scanned, len(s.nodes)) // so that the scans end if a hook panics
	for i, n := range s.nodes {
		go func() {
			keys, reply := n.Scan(ctx, &req, inspected)
			scans <- scanned{i, keys, reply}
		}()
	}

	res := backend.ListResult{Decision: backend.Decision{Votes: make([]backend.Vote, len(s.nodes))}}
	count, decided := tally{size: len(s.nodes)}, false
	for range s.nodes { // a scan that is stopped returns at once
		scan := <-scans
		n := s.nodes[scan.index]
		if decided {
			res.Votes[scan.index] = n.Vote(node.Reply{Err: health.ErrNotAwaited})
			continue
		}
		res.Votes[scan.index] = n.Vote(scan.reply)
		if req.OnVote != nil {
			req.OnVote(res.Votes[scan.index])
		}
		res.Keys = append(res.Keys, scan.keys...)
		count.add(ballotOf(scan.reply))
		if res.Verdict, decided = count.verdict(); decided {
			stop(health.ErrNotAwaited)
		}
	}
	return res
}

// heldOnOnlyNode returns the result of Inspect if n is the only node, and its reply names one owner.
func heldOnOnlyNode(n *node.Node, reply node.Reply) backend.InspectResult {
	return backend.InspectResult{
		Decision:  backend.Decision{Verdict: backend.Agreed, Votes: []backend.Vote{n.Vote(reply)}},
		Succeeded: reply.Details().Succeeded,
		Held:      true, Owner: reply.Owner, FencingToken: reply.Counter, Remaining: reply.Remaining,
	}
}
