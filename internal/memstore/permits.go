package memstore

import (
	"context"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/scripts"
)

// FreePermits implements [backend.Store].
func (s *store) FreePermits(ctx context.Context, req backend.FreePermitsRequest) (res backend.FreePermitsResult) {
	res.Decision = s.do(ctx, req.Key, req.Limits, req.OnVote, func(*key) backend.Decision {
		var first *key // to be free
		for permit := range req.Permits {
			k := s.server.peekLocked(scripts.PermitKey(req.Key, permit))
			if k == nil || k.lease == nil {
				res.Free = append(res.Free, permit)
				continue
			}
			res.HolderWontNotify = res.HolderWontNotify || k.holderWontNotify()
			if first == nil || k.lease.until.Before(first.lease.until) {
				first = k
			}
		}
		if len(res.Free) > 0 {
			return agreed()
		}
		d := first.denied()
		res.Remaining, d.Votes[0].Owner = first.remaining(), ""
		return d
	})
	return res
}
