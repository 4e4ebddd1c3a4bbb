package quorum

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/owner"
)

// This file undoes an attempt that has failed. It touches only keys with the token of that attempt, and
// keys that are free.

// rollbackTime bounds how long a failed attempt waits for the release of its grants, which the next
// attempt would meet otherwise.
func rollbackTime(req *backend.AcquireRequest) time.Duration {
	return min(100*time.Millisecond, req.NodeTimeout)
}

// rollback releases the lock on every node that may have granted it, except those in done. The release
// leaves a tombstone for requests that are still in flight.
func (s *Store) rollback(ctx context.Context, req *backend.AcquireRequest, grant *election, done []*node.Node) {
	if !slices.ContainsFunc(grant.replies, mayHaveKey) {
		return
	}
	undo := req.Undo()
	undo.Wake = rollbackWakes(req, grant.replies)
	release := node.Release(&undo)
	// While a majority fails, a reader whose clean-up notifies would wake itself after each attempt.
	mustNotWake := req.Wake && !undo.Wake && !mayHaveMajority(grant.replies)
	var granted []*node.Node
	for i, n := range s.nodes {
		r := grant.replies[i]
		if !mayHaveKey(r) {
			continue
		}
		n.NoteFailure(req.Token)
		send := func() { n.Start(ctx, release, func(node.Reply) {}).Unawaited() } // if it fails, the clean-up repeats it
		switch {
		case slices.Contains(done, n):
		case r.Outcome == backend.Granted, isDiscounted(r):
			granted = append(granted, n)
		case grant.verdict == backend.Unanswered && mustNotWake && !n.Silent(req.Key):
			n.AbandonQuietly(ctx, &undo)
		case len(s.nodes) == 1, grant.verdict == backend.Unanswered:
			// The keys may block the lock. Only the clean-up gets past a connection that hangs, and Close waits for it.
			n.Abandon(ctx, &undo)
		case isMissing(r) && !n.Silent(req.Key):
			// The node will most likely refuse, like the others. Release only if it grants or stays silent.
			grant.exchanges[i].UndoUnlessRefused(rollbackTime(req), send)
		default:
			send()
		}
	}
	tell(ctx, granted, release, rollbackTime(req))
}

// mayHaveKey reports whether the node that gave r to an acquisition has its key, or may come to have it.
func mayHaveKey(r node.Reply) bool { return r.Outcome == backend.Granted || r.MaySet || isMissing(r) }

// mayHaveMajority reports whether mayHaveKey holds for a majority of the nodes.
func mayHaveMajority(replies []node.Reply) bool {
	without := slices.DeleteFunc(slices.Clone(replies), mayHaveKey)
	return len(replies)-len(without) >= majority.Of(len(replies))
}

// rollbackWakes reports whether the rollback of req notifies a waiter.
//
// It does not if another owner has a majority: the lock is still held, and that owner's release will
// notify. Nor does it for permits and readers, because their waiters act on the notification of a
// single node. Each would be granted the same minority, and wake the next. So would each waiter while a grant is
// discounted.
func rollbackWakes(req *backend.AcquireRequest, replies []node.Reply) bool {
	holder, _ := majorityOwner(replies)
	isExclusive := req.Permits <= 1 && !req.Shared && !anyReaders(replies)
	return req.Wake && holder == "" && isExclusive && !slices.ContainsFunc(replies, isDiscounted)
}

// spreadSuccess gives value, the result of majorityOwner, to the nodes that lack it, if it records a success
// of Once. The nodes can then restart one after the other without losing the success. It returns those on
// which the success replaces the attempt's own key.
func (s *Store) spreadSuccess(
	ctx context.Context, req *backend.AcquireRequest, replies []node.Reply, value string,
) (replaced []*node.Node) {
	// The new key outlives its source by the request's latency. Stop spreading near the end of the period, or
	// the keys could renew each other forever.
	left := shortest(replies, value)
	if !owner.IsCompleted(value) || left <= req.NodeTimeout || req.Shared {
		return nil
	}
	success := &node.Repair{
		Limits: backend.Limits{NodeTimeout: req.NodeTimeout}, Key: req.Key, Value: value, TTL: left,
		IsWanted: func() bool { return true },
	}
	for i, r := range replies {
		switch abstained := r.Outcome == backend.Abstained; { // it needs the success before it votes again
		case r.Outcome == backend.Granted, abstained && r.MaySet:
			replaced = append(replaced, s.nodes[i])
		case abstained:
			s.nodes[i].Repair(ctx, success)
		}
	}
	tell(ctx, replaced, node.SpreadSuccess(req, value, left), rollbackTime(req))
	return replaced
}

// shortest returns the shortest time for which a node keeps the key with value.
func shortest(replies []node.Reply, value string) (left time.Duration) {
	for _, r := range replies {
		if r.Outcome == backend.Refused && r.Owner == value && (left == 0 || r.Remaining < left) {
			left = r.Remaining
		}
	}
	return left
}

// tell makes a call to some nodes. It waits for their replies for the given time, or until ctx ends.
func tell(ctx context.Context, nodes []*node.Node, call *node.Call, within time.Duration) {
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
