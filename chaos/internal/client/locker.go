package client

import (
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/rig/skewed"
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
		return skewed.NewLocker(transport.OfAll(clients...), cfg, offset)
	}
}

// NewLocker returns a Locker of package single for one node, and of package redlock for several.
func NewLocker(clients []redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error) {
	if len(clients) == 1 {
		return single.New(clients[0], cfg)
	}
	return redlock.New(clients, cfg)
}
