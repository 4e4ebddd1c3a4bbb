package main

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/bsm/redislock"
	"github.com/go-redsync/redsync/v4"
	redsyncredis "github.com/go-redsync/redsync/v4/redis"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
)

// openRedsync has the options that redsync's reference advises for servers that block or restart.
func openRedsync(masters []*redis.Client, _ bool) (acquireFunc, error) {
	var pools []redsyncredis.Pool
	for _, client := range masters {
		pools = append(pools, goredis.NewPool(client))
	}
	locks := redsync.New(pools...)
	return func(ctx context.Context, key string) (lease, error) {
		mutex := locks.NewMutex(key,
			redsync.WithExpiry(ttl), redsync.WithTries(math.MaxInt32), redsync.WithFailFast(true), redsync.WithSetNXOnExtend())
		if err := mutex.LockContext(ctx); err != nil {
			return lease{}, err
		}
		held, cancel := context.WithCancel(context.Background())
		expiry := time.AfterFunc(time.Until(mutex.Until()), cancel)
		go watchdog(held, cancel, func() error {
			if ok, err := mutex.ExtendContext(held); !ok {
				return cmp.Or(err, redsync.ErrExtendFailed)
			}
			expiry.Reset(time.Until(mutex.Until()))
			return nil
		})
		return lease{held: held, release: func(ctx context.Context) error {
			cancel()
			if ok, err := mutex.UnlockContext(ctx); !ok {
				return cmp.Or(err, redsync.ErrLockAlreadyExpired)
			}
			return nil // a majority has confirmed, so the errors of other nodes do not count
		}}, nil
	}, nil
}

func openRedislock(masters []*redis.Client, _ bool) (acquireFunc, error) {
	locks := redislock.New(masters[0])
	return func(ctx context.Context, key string) (lease, error) {
		lock, err := locks.Obtain(ctx, key, ttl, &redislock.Options{RetryStrategy: redislock.LinearBackoff(100 * time.Millisecond)})
		if err != nil {
			return lease{}, err
		}
		held, cancel := context.WithCancel(context.Background())
		go watchdog(held, cancel, func() error { return lock.Refresh(held, ttl, nil) })
		return lease{held: held, release: func(ctx context.Context) error {
			cancel()
			return lock.Release(ctx)
		}}, nil
	}, nil
}

// watchdog does what redislock's README advises: it renews a lock every third of its TTL, and cancels the work
// when that fails. redsync documents no loop, so it gets the same one.
func watchdog(held context.Context, cancel func(), renew func() error) {
	defer cancel()
	for {
		sleep(held, ttl/3)
		if held.Err() != nil || renew() != nil {
			return
		}
	}
}
