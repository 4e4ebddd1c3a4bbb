package memstore

import (
	"context"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/scripts"
)

// List implements [backend.Store]. It returns all keys that are in use: the Locker finds out which
// of them are held.
func (s *store) List(ctx context.Context, req backend.Request) (keys []string, res backend.Result) {
	res = s.do(ctx, &req, func(*key) backend.Result {
		now := clock.Now()
		for name, k := range s.server.keys {
			if _, _, hasPrefix := scripts.LockOf(name, req.Key); hasPrefix && !k.isUnused(now) {
				keys = append(keys, name)
			}
		}
		return agreed()
	})
	return keys, res
}
