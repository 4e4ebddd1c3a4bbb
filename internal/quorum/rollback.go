package quorum

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/owner"
)

// rollbackTime limits how long a failed attempt waits for the release of its grants. It waits at all
// because the caller's next attempt would otherwise be refused by those keys.
func rollbackTime(req *backend.AcquireRequest) time.Duration {
	return min(100*time.Millisecond, req.NodeTimeout)
}

// rollback deletes the key of a failed attempt on every node that has it or may still get it, except
// on those where copyCompletion has overwritten it. Otherwise a minority of keys that nobody uses
// would stay for a TTL, and a few such attempts would block the lock.
//
// It waits only for the nodes that have granted. The release deletes only a key with the attempt's
// token, and leaves a tombstone, which refuses an acquisition that is still in flight.
func (s *Store) rollback(ctx context.Context, req *backend.AcquireRequest, attempt *round, overwritten []*node.Node) {
	if !slices.ContainsFunc(attempt.replies, mayHaveKey) {
		return
	}
	undo := req.Undo()
	undo.Wake = rollbackWakes(req, attempt.replies)
	release := node.Release(&undo)
	// req.Wake says that the Locker uses notifications, and undo.Wake that this rollback should send
	// one. Node.Abandon ignores undo.Wake, and notifies the waiters, including this process. While a
	// majority of the nodes fails, a caller that waits for a shared lock would then wake itself after
	// each attempt. So such a rollback stays quiet, unless the attempt may have had a majority, and so
	// may have blocked other callers.
	staysQuiet := req.Wake && !undo.Wake && !mayHaveMajority(attempt.replies)
	var granted []*node.Node
	for i, n := range s.nodes {
		r := attempt.replies[i]
		if !mayHaveKey(r) {
			continue
		}
		n.NoteFailure(req.Token)
		// If this release fails, the node's clean-up repeats it in the background.
		send := func() { n.Start(ctx, release, func(node.Reply) {}).Unawaited() }
		switch {
		case slices.Contains(overwritten, n):
		case r.Outcome == backend.Granted, isDiscounted(r):
			granted = append(granted, n)
		case attempt.verdict == backend.Unanswered && staysQuiet && !n.Silent(req.Key):
			n.AbandonQuietly(ctx, &undo)
		case len(s.nodes) == 1, attempt.verdict == backend.Unanswered:
			// These keys may be a majority, and so block the lock. Leave them to the node's clean-up,
			// which gets past a connection that hangs, and which Close waits for.
			n.Abandon(ctx, &undo)
		case isMissing(r) && !n.Silent(req.Key):
			// The node has not answered yet. It will most likely refuse, so release only if it grants or
			// stays silent.
			attempt.exchanges[i].UndoUnlessRefused(rollbackTime(req), send)
		default:
			send()
		}
	}
	sendAndWait(ctx, granted, release, rollbackTime(req))
}

// mayHaveKey reports whether the node that has given the reply r to an attempt has the key of that
// attempt, or may still get it.
func mayHaveKey(r node.Reply) bool { return r.Outcome == backend.Granted || r.MaySet || isMissing(r) }

// mayHaveMajority reports whether mayHaveKey holds for a majority of the nodes.
func mayHaveMajority(replies []node.Reply) bool {
	return majority.Count(replies, mayHaveKey) >= majority.Of(len(replies))
}

// rollbackWakes reports whether the rollback of req notifies a waiter. It usually does, because a
// waiter may have been refused only by this attempt. There are three exceptions:
//
//   - Another holder has a majority. The lock is still held, and that holder's release will notify.
//   - The lock has permits or readers. Their waiters act on the notification of a single node, so
//     each would be granted the same minority, roll back, and wake the next one without end.
//   - A grant was discounted. The next waiter would fail in the same way, with the same endless chain.
func rollbackWakes(req *backend.AcquireRequest, replies []node.Reply) bool {
	blocker, _ := majorityOwner(replies)
	isExclusive := req.Permits <= 1 && !req.Shared && !anyReaders(replies)
	return req.Wake && blocker == "" && isExclusive && !slices.ContainsFunc(replies, isDiscounted)
}

// copyCompletion copies the completion record of Once to the nodes that have lost it. The nodes can
// then restart empty one after the other, and the job still does not run twice in its period. value
// is the result of majorityOwner for a failed attempt. If it is no such record, nothing happens.
//
// On a node that has granted the attempt, the record replaces the attempt's own key. copyCompletion
// returns those nodes, which need no rollback. It overwrites no other key.
func (s *Store) copyCompletion(
	ctx context.Context, req *backend.AcquireRequest, replies []node.Reply, value string,
) (overwritten []*node.Node) {
	// A copy outlives its source by the latency of the request. Make none near the end of the period,
	// or copies of copies could keep the record alive for ever.
	left := shortestTTL(replies, value)
	if !owner.IsCompleted(value) || left <= req.NodeTimeout || req.Shared {
		return nil
	}
	record := &node.Repair{
		Limits: backend.Limits{NodeTimeout: req.NodeTimeout}, Key: req.Key, Value: value, TTL: left,
		IsWanted: func() bool { return true },
	}
	for i, r := range replies {
		switch abstained := r.Outcome == backend.Abstained; {
		case r.Outcome == backend.Granted, abstained && r.MaySet:
			overwritten = append(overwritten, s.nodes[i])
		case abstained: // The node should have the record by the time it votes again.
			s.nodes[i].Repair(ctx, record)
		}
	}
	sendAndWait(ctx, overwritten, node.CopyCompletion(req, value, left), rollbackTime(req))
	return overwritten
}

// shortestTTL returns the shortest remaining time among the refusals that show a key with value, or 0
// if there is none.
func shortestTTL(replies []node.Reply, value string) (left time.Duration) {
	for _, r := range replies {
		if r.Outcome == backend.Refused && r.Owner == value {
			left = clock.Shorter(left, r.Remaining)
		}
	}
	return left
}

// sendAndWait sends call to the given nodes, and returns when all have replied, when the time within
// is over, or when ctx is cancelled. It ignores what they reply, and the requests go on in any case.
func sendAndWait(ctx context.Context, nodes []*node.Node, call *node.Call, within time.Duration) {
	if len(nodes) == 0 {
		return
	}
	replied := make(chan struct{}, len(nodes))
	for _, n := range nodes {
		count := sync.OnceFunc(func() { replied <- struct{}{} })
		n.Start(ctx, call, func(node.Reply) { count() })
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	for range nodes {
		select {
		case <-replied:
		case <-ctx.Done():
		}
	}
}
