// Package skewed makes Lockers whose wall clock is wrong, for the fault tests and the explorer.
package skewed

import (
	"context"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/diagnose"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/transport"
)

// NewLocker returns a Locker whose wall clock is ahead by offset, or behind if that is negative.
// One that is behind also forgets the tokens that it has seen, as a new process would.
//
// A process has one clock, so this is an imitation. Leases count on the monotonic clock, and the wall
// clock decides only the hint for a fencing token. So a Store that shifts the hint imitates it.
func NewLocker(clients []*transport.Client, cfg distlock.Config, offset time.Duration) (*distlock.Locker, error) {
	return assemble.Locker(store{diagnose.NewStore(clients, cfg), offset}, cfg)
}

type store struct {
	*diagnose.Store
	offset time.Duration
}

// Acquire implements [backend.Store].
func (s store) Acquire(ctx context.Context, req backend.AcquireRequest) backend.AcquireResult {
	return s.Store.Acquire(ctx, s.shifted(req))
}

// HandOver implements [backend.Store].
func (s store) HandOver(ctx context.Context, req backend.HandOverRequest) backend.ReleaseResult {
	req.Acquire = s.shifted(req.Acquire)
	return s.Store.HandOver(ctx, req)
}

func (s store) shifted(req backend.AcquireRequest) backend.AcquireRequest {
	if now := time.Now().Add(s.offset).UnixMicro(); req.FencingHint > 0 && (s.offset < 0 || now > req.FencingHint) {
		req.FencingHint = now
	}
	return req
}
