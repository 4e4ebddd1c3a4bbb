package memstore

import (
	"context"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/scripts"
)

// List implements [backend.Store]. It returns all keys that are in use: the Locker finds out which
// of them are held.
func (s *store) List(ctx context.Context, req backend.ListRequest) (res backend.ListResult) {
	res.Decision = s.do(ctx, req.Prefix, req.Limits, req.OnVote, func(*key) backend.Decision {
		now := clock.Now()
		for name, k := range s.server.keys {
			if _, _, hasPrefix := scripts.LockOf(name, req.Prefix); hasPrefix && !k.isUnused(now) {
				res.Keys = append(res.Keys, name)
			}
		}
		return agreed()
	})
	return res
}
