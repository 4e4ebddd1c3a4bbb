package memory

import (
	"context"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
)

// PermitKey implements [distlock.Semaphore]. Permits have the same names as on Redis.
func (s *store) PermitKey(key string, permit int) string { return scripts.PermitKey(key, permit) }

// permitOf returns the number of the permit that req is about, which is 0 for a plain lock.
func permitOf(req *distlock.Request) (permit int) {
	if req.PermitOf != "" {
		_, permit, _ = scripts.LockOf(req.Key, "")
	}
	return permit
}

// FreePermits implements [distlock.Semaphore].
func (s *store) FreePermits(ctx context.Context, req distlock.Request) distlock.Result {
	return s.do(ctx, &req, func(*key) distlock.Result {
		res := agreed()
		var first *key // to be free
		for permit := range req.Permits {
			switch k := s.server.peekLocked(s.PermitKey(req.Key, permit)); {
			case k == nil || k.lease == nil:
				res.Free = append(res.Free, permit)
			case first == nil || k.lease.until.Before(first.lease.until):
				first = k
			}
		}
		if len(res.Free) == 0 {
			res = first.denied()
			res.Owner, res.Votes[0].Owner = "", ""
		}
		return res
	})
}
