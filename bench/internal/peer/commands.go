package peer

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/scripts"
)

// commands are the commands that a reference implementation sends to a node. acquire reports
// whether the key now has the token. release deletes the key if it has the token.
type commands struct {
	acquire func(ctx context.Context, c commander, key, token string, ttl time.Duration) (bool, error)
	release func(ctx context.Context, c commander, key, token string, ttl time.Duration) (bool, error)

	alone command // if not nil, it replaces acquire on a lone node
}

// A commander is a go-redis client or its AutoPipeliner.
type commander interface {
	redis.Scripter
	SetNX(ctx context.Context, key string, value any, expiration time.Duration) *redis.BoolCmd
}

// compareAndDelete releases a lock that consists of one key.
var compareAndDelete = redis.NewScript(
	`if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end`)

// plainCommands are the minimum: SET NX PX, and compare-and-delete by EVALSHA.
var plainCommands = commands{
	acquire: func(ctx context.Context, c commander, key, token string, ttl time.Duration) (bool, error) {
		return c.SetNX(ctx, key, token, ttl).Result()
	},
	release: func(ctx context.Context, c commander, key, token string, _ time.Duration) (bool, error) {
		n, err := compareAndDelete.Run(ctx, c, []string{key}, token).Int()
		return n == 1, err
	},
}

var (
	acquireScript = redis.NewScript(scripts.Acquire.Source())
	releaseScript = redis.NewScript(scripts.Release.Source())
)

// scriptCommands call the library's scripts as the library does with NoRecovery, with fencing tokens.
// unfencedCommands omit the fencing tokens.
var (
	scriptCommands = commands{
		acquire: func(ctx context.Context, c commander, key, token string, ttl time.Duration) (bool, error) {
			return runFenced(ctx, c, key, token, ttl, strconv.FormatInt(time.Now().UnixMicro(), 10))
		},
		alone: func(ctx context.Context, c commander, key, token string, ttl time.Duration) (bool, error) {
			return runFenced(ctx, c, key, token, ttl, scripts.None) // The node's own clock gives the fencing token.
		},
		release: runRelease,
	}
	unfencedCommands = commands{
		acquire: func(ctx context.Context, c commander, key, token string, ttl time.Duration) (bool, error) {
			return runAcquire(ctx, c, []string{key, scripts.TombstoneKey(key, token)}, token, ttl.Milliseconds(), 0)
		},
		release: runRelease,
	}
)

func runFenced(ctx context.Context, c commander, key, token string, ttl time.Duration, hint string) (bool, error) {
	return runAcquire(ctx, c, []string{key, scripts.TombstoneKey(key, token), scripts.FenceKey(key)}, token, ttl.Milliseconds(), hint)
}

func runAcquire(ctx context.Context, c commander, keys []string, args ...any) (bool, error) {
	v, err := acquireScript.Run(ctx, c, keys, args...).Result()
	if errors.Is(err, redis.Nil) {
		err = nil
	}
	_, granted := v.(int64)
	return granted, err
}

func runRelease(ctx context.Context, c commander, key, token string, ttl time.Duration) (bool, error) {
	v, err := releaseScript.Run(ctx, c,
		[]string{key, scripts.TombstoneKey(key, token), scripts.ReadersKey(key), scripts.QueueKey(key)},
		token, ttl.Milliseconds()).Result()
	return v == int64(1), err
}
