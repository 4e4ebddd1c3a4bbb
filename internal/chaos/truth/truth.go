// Package truth reads from a node what it stores for a lease. It uses neither the library's code nor its
// scripts, so that a run can compare what the library says with what is so.
package truth

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/owner"
)

// A Node runs a command past all faults of the network. For a missing key it returns nil.
type Node interface {
	Do(ctx context.Context, args ...any) (any, error)
}

// readerScript returns for how many milliseconds a set of readers keeps a token. The last lease of the
// set ends with its key, and the scores say how much earlier the others do.
const readerScript = `
local own = redis.pcall('ZSCORE', KEYS[1], ARGV[1])
if type(own) ~= 'string' then return 0 end
local last = redis.call('ZRANGE', KEYS[1], -1, -1, 'WITHSCORES')[2]
local left = redis.call('PTTL', KEYS[1])
if left < 0 then return left end
return math.max(left - (last - own), 0)`

// readerTolerance is added to what is left of a reader's lease. Each extension in a set of readers writes back
// the PTTL that it has read. Redis loses nothing by that, but miniredis up to a millisecond.
const readerTolerance = 20 * time.Millisecond

// Forever is the result of [Left] for a key without an expiry.
const Forever = 100 * 365 * 24 * time.Hour

// Left returns for how long a node keeps value in key, as a string or as the token of a reader, or 0 if
// it does not have it. The result is rounded up, and was right at some moment during the call.
func Left(ctx context.Context, n Node, key, value string) (time.Duration, error) {
	read := []any{"eval", readerScript, 1, key, value}
	if !owner.IsShared(value) {
		if found, err := Value(ctx, n, key); err != nil || found != value {
			return 0, err
		}
		read = []any{"pttl", key}
	}
	reply, err := n.Do(ctx, read...)
	switch ms, _ := reply.(int64); {
	case ms == -1:
		return Forever, err
	case ms <= 0:
		return 0, err
	case owner.IsShared(value):
		return time.Duration(ms)*time.Millisecond + readerTolerance, err
	default:
		return time.Duration(ms+1) * time.Millisecond, err
	}
}

// Value returns the string in key, or "" if the key is missing or has another type.
func Value(ctx context.Context, n Node, key string) (string, error) {
	reply, err := n.Do(ctx, "get", key)
	if redis.HasErrorPrefix(err, "WRONGTYPE") {
		return "", nil
	}
	value, _ := reply.(string)
	return value, err
}
