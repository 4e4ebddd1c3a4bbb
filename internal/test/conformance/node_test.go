package conformance_test

import (
	"errors"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/memstore"
	"github.com/lilith/distlock/internal/owner"
)

// A node lets a test read and write the keys of one node without a Locker, as a program does that locks by SET
// NX.
type node interface {
	get(t *testing.T, key string) string // "" if there is none
	ttl(t *testing.T, key string) time.Duration
	setNX(t *testing.T, key, value string, ttl time.Duration) bool
	delete(t *testing.T, key string)
}

type redisNode struct{ client redis.UniversalClient }

func (n redisNode) get(t *testing.T, key string) string {
	value, err := n.client.Get(background, key).Result()
	if redis.HasErrorPrefix(err, "WRONGTYPE") { // the sorted set of readers
		return owner.Readers
	}
	if !errors.Is(err, redis.Nil) {
		require.NoError(t, err)
	}
	return value
}

func (n redisNode) ttl(t *testing.T, key string) time.Duration {
	ttl, err := n.client.PTTL(background, key).Result()
	require.NoError(t, err)
	return ttl
}

func (n redisNode) setNX(t *testing.T, key, value string, ttl time.Duration) bool {
	set, err := n.client.SetNX(background, key, value, ttl).Result()
	require.NoError(t, err)
	return set
}

func (n redisNode) delete(t *testing.T, key string) {
	require.NoError(t, n.client.Del(background, key).Err())
}

type memoryNode struct{ server *memstore.Server }

func (n memoryNode) get(_ *testing.T, key string) string {
	return n.server.Store().Inspect(background, backend.InspectRequest{Key: key}).Owner
}

func (n memoryNode) ttl(_ *testing.T, key string) time.Duration {
	return n.server.Store().Inspect(background, backend.InspectRequest{Key: key}).Remaining
}

func (n memoryNode) setNX(_ *testing.T, key, value string, ttl time.Duration) bool {
	res := n.server.Store().Acquire(background, backend.AcquireRequest{Key: key, Token: value, TTL: ttl})
	return res.Verdict == backend.Agreed
}

func (n memoryNode) delete(_ *testing.T, key string) { n.server.Delete(key) }
