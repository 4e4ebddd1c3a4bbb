package quorum_test

import (
	"math"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestInspectReturnsTheFencingTokenAfterRepairs(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 3)
		l := r.locker(generous)
		h, err := l.Acquire(background, "k")
		require.NoError(t, err)
		r.requireEverywhere(h) // or the first DEL could leave the lease with a minority
		for node := range 2 {
			r.servers[node].Do("DEL", "k")
			require.NoError(t, h.Extend(background, 0))
			r.servers[node].Await(func() bool { return r.value(node) == h.Token() })
		}
		status, err := l.Inspect(background, "k")
		require.NoError(t, err)
		require.Equal(t, h.FencingToken(), status.FencingToken)
		require.NoError(t, h.Release(background))
	})
}

func TestAWrongFencingTokenOfAResumedLeaseStopsNoLaterOwner(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 3)
		l := r.locker(generous)
		h, err := l.Acquire(background, "k")
		require.NoError(t, err)
		r.requireEverywhere(h)
		info := h.Info()
		info.FencingToken = math.MaxInt64
		h, err = l.Resume(background, info)
		require.NoError(t, err)
		for node := range 2 {
			r.servers[node].Do("DEL", "k", "{k}:fence")
			require.NoError(t, h.Extend(background, 0))
			r.servers[node].Await(func() bool { return r.value(node) == h.Token() })
		}
		require.NoError(t, h.Release(background))
		h, err = l.Acquire(background, "k")
		require.NoError(t, err)
		require.NoError(t, h.Release(background))
	})
}

// TestIsLockedWaitsForADecidingNode makes two nodes disagree until the lease ends.
func TestIsLockedWaitsForADecidingNode(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers := redistest.StartN(t, 3)
		distant := redistest.NewProxy(t, servers[2].Addr())
		distant.Delay(20 * time.Millisecond)
		l := newLocker(t, []redis.UniversalClient{servers[0].Client(), servers[1].Client(), distant.Client()},
			distlock.Config{NodeTimeout: 10 * time.Second, TTL: time.Minute})
		h, err := l.Acquire(background, "k")
		require.NoError(t, err)
		servers[2].Await(func() bool { return servers[2].Do("GET", "k") == h.Token() })
		servers[1].Do("DEL", "k")
		for range 5 {
			locked, err := l.IsLocked(background, "k")
			require.NoError(t, err)
			require.True(t, locked)
		}
		require.NoError(t, h.Release(background))
		require.NoError(t, l.Close())
	})
}
