package diagnose

import (
	"context"
	"errors"

	"github.com/google/uuid"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/scripts"
)

var errVanished = errors.New("a lock was lost at once: its key is evicted, or requests reach different servers")

func (e *examination) limits() backend.Limits { return backend.Limits{NodeTimeout: e.timeout} }

func (e *examination) newLock(key string) *backend.AcquireRequest {
	return &backend.AcquireRequest{Limits: e.limits(), Key: key, Token: owner.Token(e.cfg.Owner, uuid.New()), TTL: timeLimit}
}

func extend(lock *backend.AcquireRequest) *node.Call {
	return node.Extend(&backend.ExtendRequest{Limits: lock.Limits, Key: lock.Key, Token: lock.Token, TTL: lock.TTL, FencingToken: lock.FencingHint})
}

func release(lock *backend.AcquireRequest) *node.Call { return node.Release(releaseOf(lock)) }

func complete(lock *backend.AcquireRequest) *node.Call {
	return node.Complete(&backend.CompleteRequest{ReleaseRequest: *releaseOf(lock), Record: owner.Completed(lock.Token)})
}

func releaseOf(lock *backend.AcquireRequest) *backend.ReleaseRequest {
	req := lock.Undo()
	req.Abandon = false
	return &req
}

// tryLock holds the lock twice: as Do does, and as Once does. It returns the first failure, or a
// reply without an error.
func (v *visit) tryLock(ctx context.Context) node.Reply {
	reply := v.hold(ctx, extend, release)
	if reply.Err == nil {
		reply = v.hold(ctx, complete)
	}
	if !isAnswered(reply.Err) {
		v.purgeInBackground(ctx)
	} else if err := v.purge(ctx); reply.Err == nil {
		reply.Err = err
	}
	return reply
}

// hold acquires the lock and makes the calls, the last of which must free it.
func (v *visit) hold(ctx context.Context, calls ...func(*backend.AcquireRequest) *node.Call) node.Reply {
	do := func(c *node.Call) node.Reply {
		defer v.progress()
		return v.node.DoOrLater(ctx, c, func(node.Reply) { v.purgeInBackground(ctx) })
	}
	req := v.newLock(v.key)
	req.RestartGuard, req.Wake = v.cfg.RestartGuard, v.wantsWakeups()
	req.UsesRecovery, req.RiskPeriod = v.usesRecovery(), recovery.RiskPeriod(v.cfg.TTL)
	if !v.cfg.NoFencing {
		req.FencingHint = node.NoHint
	}
	reply := do(node.AcquireTrial(req))
	if reply.Outcome == backend.Abstained { // A guard or the pause of a new server must not hide other faults.
		v.abstention, req.UsesRecovery = reply.Err, false
		reply = do(node.AcquireUnguarded(req))
	}
	maySet := reply.MaySet || reply.Outcome == backend.Granted
	req.TTL *= 2 // or an extension might write nothing
	for _, newCall := range calls {
		if reply.Outcome == backend.Granted {
			reply = do(newCall(req))
		}
	}
	switch {
	case reply.Outcome == backend.Refused && !reply.Resent: // else the first copy has freed the lock
		reply.Err = errVanished
	case reply.Err != nil && maySet:
		// Abandon leaves a tombstone, which only a request that may still be under way needs.
		if !isAnswered(reply.Err) || do(release(req)).Outcome != backend.Granted {
			v.node.Abandon(ctx, releaseOf(req))
		}
	}
	return reply
}

// purgeScript deletes its keys, also for a user who lacks one of the two commands.
const purgeScript = `
for _, key in ipairs(KEYS) do
  redis.pcall('DEL', key)
  redis.pcall('PEXPIRE', key, '0')
end
return 1`

// purge deletes the companions that would outlive the lock by more than an hour.
func (v *visit) purge(ctx context.Context) error {
	return v.eval(ctx, purgeScript, scripts.FenceKey(v.key), scripts.SuccessKey(v.key))
}

func (v *visit) purgeInBackground(ctx context.Context) {
	noWait, cancel := context.WithCancel(ctx)
	cancel()
	_ = v.purge(noWait)
}
