package main

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
)

// A column is a library, and the way in which a program uses it.
type column struct {
	name      string
	hasQuorum bool
	guard     time.Duration // for which new servers grant no lock
	open      func(masters []*redis.Client, replicated bool) (acquireFunc, error)
}

// An acquireFunc waits for a lock until ctx ends.
type acquireFunc func(ctx context.Context, key string) (lease, error)

// A lease is a lock that is renewed until its release.
type lease struct {
	held    context.Context // ends when the work must stop
	fence   int64           // for the database, or 0
	release func(context.Context) error
}

var columns = []column{
	{name: "redsync", hasQuorum: true, open: openRedsync},
	{name: "redislock", open: openRedislock},
	{name: "distlock, empty `Config`", hasQuorum: true, open: openDefaults},
	{name: "distlock, renewed every 250 ms", hasQuorum: true, open: openRenewedOften},
	{name: "distlock, with a guard and fencing", hasQuorum: true, guard: ttl, open: openGuarded},
}

func openDefaults(masters []*redis.Client, _ bool) (acquireFunc, error) {
	return openDistlock(masters, distlock.Config{}, 0, false)
}

func openRenewedOften(masters []*redis.Client, _ bool) (acquireFunc, error) {
	return openDistlock(masters, distlock.Config{}, 250*time.Millisecond, false)
}

// openGuarded has the settings of docs/production.md for servers without a disk, and gives the database the
// fencing token.
func openGuarded(masters []*redis.Client, replicated bool) (acquireFunc, error) {
	if replicated {
		return openDistlock(masters, distlock.Config{MinReplicas: 1, FailoverGuard: ttl}, 0, true)
	}
	return openDistlock(masters, distlock.Config{RestartGuard: ttl}, 0, true)
}

// openDistlock passes every to WithRenewEvery, for which 0 means the usual interval.
func openDistlock(masters []*redis.Client, cfg distlock.Config, every time.Duration, fenced bool) (acquireFunc, error) {
	cfg.Trace = new(distlock.Trace) // Each fault would be logged beside the table.
	locker, err := newLocker(masters, cfg)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, key string) (lease, error) {
		handle, err := locker.Acquire(ctx, key, distlock.WithRenewEvery(every), distlock.WithWait(longestWait))
		if err != nil {
			return lease{}, err
		}
		held, cancel := handle.Context(context.Background())
		l := lease{held: held, release: func(ctx context.Context) error {
			defer cancel()
			return handle.Release(ctx)
		}}
		if fenced {
			l.fence = handle.FencingToken()
		}
		return l, nil
	}, nil
}

func newLocker(masters []*redis.Client, cfg distlock.Config) (*distlock.Locker, error) {
	if len(masters) == 1 {
		return single.New(masters[0], cfg)
	}
	var clients []redis.UniversalClient
	for _, client := range masters {
		clients = append(clients, client)
	}
	return redlock.New(clients, cfg)
}
