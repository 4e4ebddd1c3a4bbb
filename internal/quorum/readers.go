package quorum

import (
	"context"
	"slices"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/owner"
)

// Announce implements [backend.Store]. It is enough that a majority records the waiter, because each
// reader and each writer needs a majority too, and so meets the record on at least one node.
func (s *Store) Announce(ctx context.Context, req backend.AnnounceRequest) {
	s.newRound(req.Key, nil, onLock).ask(ctx, node.Announce(&req))
}

// anyReaders reports whether a node has refused because readers have the lock, or have reserved it.
func anyReaders(replies []node.Reply) bool {
	return slices.ContainsFunc(replies, func(r node.Reply) bool { return r.Owner == owner.Readers })
}

// countReaders returns how many readers may have the lock on a majority, if the nodes that have not
// answered have them too. Each reader has a majority of its own, so no single node knows the number.
func countReaders(replies []node.Reply) (readers int) {
	nodes := make(map[string]int)
	for _, r := range replies {
		for _, token := range r.Details().Readers {
			nodes[token]++
		}
	}
	unanswered := len(replies) - countVoted(replies)
	for _, n := range nodes {
		if n+unanswered >= majority.Of(len(replies)) {
			readers++
		}
	}
	return readers
}
