//go:build integration

package situations_test

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

// One process waits for many keys at the same time. A few connections to each node have to
// serve all of them, and each release has to wake its waiter.
func TestWaitersOfManyKeysShareConnections(t *testing.T) {
	t.Parallel()
	keys := tier.Size(300, 2000)
	t.Run("a Cluster", func(t *testing.T) {
		t.Parallel()
		cluster := redistest.StartCluster(t, 1, 0)
		testManyKeys(t, keys, cluster.Nodes, func() []redis.UniversalClient {
			return []redis.UniversalClient{cluster.Client(t)}
		})
	})
	t.Run("three nodes", func(t *testing.T) {
		t.Parallel()
		servers := redistest.StartN(t, 3)
		testManyKeys(t, keys, servers, func() []redis.UniversalClient { return redistest.Clients(servers) })
	})
}

func testManyKeys(t *testing.T, keys int, servers []*redistest.Server, newClients func() []redis.UniversalClient) {
	const fewConnections = 10
	cfg := distlock.Config{TTL: 2 * never, NodeTimeout: time.Minute}
	owner := newLocker(t, cfg, newClients()...)

	var waiting atomic.Int64
	cfg.RetryDelay, cfg.MaxRetryDelay = never, never
	cfg.Trace = &distlock.Trace{Waiting: func(distlock.Event) { waiting.Add(1) }}
	waiter := newLocker(t, cfg, newClients()...)

	var held []*distlock.Handle
	got := make(chan error, keys)
	for i := range keys {
		h, err := owner.Acquire(background, fmt.Sprint("item:", i))
		require.NoError(t, err)
		held = append(held, h)
	}
	for _, h := range held {
		go func() {
			next, err := waiter.WaitForLock(background, h.Key(), 2*time.Minute) // for all attempts and releases
			if err == nil && next.FencingToken() <= h.FencingToken() {
				err = errors.New("the fencing token does not rise")
			}
			got <- err
		}()
	}
	subscribed := func(s *redistest.Server) int {
		return strings.Count(s.Do("CLIENT", "LIST", "TYPE", "pubsub").(string), "\n")
	}
	require.Eventually(t, func() bool { return waiting.Load() == int64(keys) }, testTimeout, 10*time.Millisecond)
	for _, s := range servers {
		s.Await(func() bool { return subscribed(s) > 0 })
	}
	time.Sleep(500 * time.Millisecond) // for connections that should not be opened
	for _, s := range servers {
		if n := subscribed(s); n > fewConnections {
			t.Errorf("one process waits for %d keys over %d connections", keys, n)
		}
	}
	for _, h := range held {
		require.NoError(t, h.Release(background))
	}
	failed := 0
	var last error
	for range keys {
		if err := <-got; err != nil {
			failed, last = failed+1, err
		}
	}
	if failed > 0 {
		t.Errorf("%d of %d waiters did not get their released locks: %v", failed, keys, last)
	}
}
