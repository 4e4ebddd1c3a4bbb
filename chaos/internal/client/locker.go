package client

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/quorum"
	"github.com/lilith/distlock/internal/transport"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
)

// A LockerFunc makes the Locker of a client.
type LockerFunc func(clients []redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error)

// withClock returns f, or a function for Lockers whose wall clock is ahead by offset.
func (f LockerFunc) withClock(offset time.Duration) LockerFunc {
	if offset == 0 {
		return f
	}
	return func(clients []redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error) {
		return NewSkewedLocker(clients, cfg, offset)
	}
}

// NewLocker returns a Locker of package single for one node, and of package redlock for several.
func NewLocker(clients []redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error) {
	if len(clients) == 1 {
		return single.New(clients[0], cfg)
	}
	return redlock.New(clients, cfg)
}

// NewSkewedLocker returns a Locker whose wall clock is ahead by offset, or behind if that is negative.
// One that is behind also forgets the tokens that it has seen, as a new process would.
//
// A process has one clock, so this is an imitation. Leases count on the monotonic clock, and the wall
// clock decides only the hint for a fencing token. So a Store that shifts the hint imitates it.
func NewSkewedLocker(clients []redis.UniversalClient, cfg distlock.Config, offset time.Duration) (*distlock.Locker, error) {
	return distlock.New(skewedStore{quorum.New(transport.OfAll(clients...), cfg), offset}, cfg)
}

type skewedStore struct {
	*quorum.Store
	offset time.Duration
}

// Acquire implements [distlock.Store].
func (s skewedStore) Acquire(ctx context.Context, req distlock.Request) distlock.Result {
	return s.Store.Acquire(ctx, s.shifted(req))
}

// HandOver implements [distlock.Store].
func (s skewedStore) HandOver(ctx context.Context, req distlock.Request, granted func(distlock.Result)) distlock.Result {
	req.Successor = new(s.shifted(*req.Successor))
	return s.Store.HandOver(ctx, req, granted)
}

func (s skewedStore) shifted(req distlock.Request) distlock.Request {
	if now := time.Now().Add(s.offset).UnixMicro(); req.FencingToken > 0 && (s.offset < 0 || now > req.FencingToken) {
		req.FencingToken = now
	}
	return req
}
