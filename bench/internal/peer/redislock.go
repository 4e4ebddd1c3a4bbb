package peer

import (
	"context"
	"time"

	"github.com/bsm/redislock"
)

// Contestants with redislock. It has no quorum, so they use one node or one Redis Cluster.
var (
	Redislock = redislockWith("redislock",
		"bsm/redislock, retrying every 10 ms",
		func() redislock.RetryStrategy { return redislock.LinearBackoff(10 * time.Millisecond) })
	RedislockExponential = redislockWith("redislock 16–512 ms",
		"bsm/redislock with its exponential backoff",
		func() redislock.RetryStrategy {
			return redislock.ExponentialBackoff(16*time.Millisecond, 512*time.Millisecond)
		})
)

func redislockWith(name, about string, strategy func() redislock.RetryStrategy) Contestant {
	return Contestant{
		Name: name, About: about, Sends: []string{"evalsha", "eval"},
		Open: each(func(s Settings) (Locker, error) {
			clients, strategy := newPool(s), strategy
			if s.DefaultRetries {
				strategy = redislock.NoRetry
			}
			return &redislockLocker{redislock.New(clients[0]), clients, s.TTL, strategy}, nil
		}),
	}
}

type redislockLocker struct {
	c        *redislock.Client
	clients  pool
	ttl      time.Duration
	strategy func() redislock.RetryStrategy
}

// Acquire retries with the contestant's strategy.
func (l *redislockLocker) Acquire(ctx context.Context, key string) (Lock, error) {
	lock, err := l.c.Obtain(ctx, key, l.ttl, &redislock.Options{RetryStrategy: l.strategy()})
	if err != nil {
		return nil, err
	}
	return lock, nil
}

// Try makes one attempt, because redislock does not retry by default.
func (l *redislockLocker) Try(ctx context.Context, key string) (Lock, error) {
	lock, err := l.c.Obtain(ctx, key, l.ttl, nil)
	if err != nil {
		return nil, err
	}
	return lock, nil
}

// Close closes the client.
func (l *redislockLocker) Close() error { return l.clients.Close() }
