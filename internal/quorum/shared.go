package quorum

import (
	"context"
	"slices"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/owner"
)

// Announce implements [backend.Store]. A majority is enough, because it shares a node with that of
// every reader and writer.
func (s *Store) Announce(ctx context.Context, req backend.AnnounceRequest) {
	s.newElection(req.Key, nil, onLock).ask(ctx, node.Announce(&req))
}

// anyReaders reports whether a node has refused because readers have the lock.
func anyReaders(replies []node.Reply) bool {
	return slices.ContainsFunc(replies, func(r node.Reply) bool { return r.Owner == owner.Readers })
}

// countReaders returns how many readers may have the lock on a majority. Each has its own majority, so
// no single node knows the number.
func countReaders(replies []node.Reply) (readers int) {
	nodes := make(map[string]int)
	for _, r := range replies {
		for _, token := range r.Readers {
			nodes[token]++
		}
	}
	unanswered := len(replies) - answered(replies)
	for _, n := range nodes {
		if n+unanswered >= majority.Of(len(replies)) {
			readers++
		}
	}
	return readers
}
