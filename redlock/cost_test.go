package redlock_test

import (
	"fmt"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/redlock"
)

func instantClients(tb testing.TB, nodes int) []redis.UniversalClient {
	clients := make([]redis.UniversalClient, nodes)
	for i := range clients {
		clients[i] = redistest.Instant(tb)
	}
	return clients
}

// The bounds have a margin of a tenth. The number varies, because different requests share a pipeline.
func TestAnUncontendedLockTakesFewAllocations(t *testing.T) {
	for _, nodes := range []int{3, 5} {
		for name, cfg := range map[string]distlock.Config{"fencing": {}, "no fencing": {NoFencing: true}} {
			t.Run(fmt.Sprintf("nodes=%d, %s", nodes, name), func(t *testing.T) {
				cfg.NodeTimeout = busyMachine.NodeTimeout
				l, err := redlock.New(instantClients(t, nodes), cfg)
				require.NoError(t, err)
				require.LessOrEqual(t, redistest.Allocations(t, l), float64(50+38*nodes))
				require.NoError(t, l.Close())
			})
		}
	}
}

func TestAnUncontendedLockTakesTwoRequestsOfEachNode(t *testing.T) {
	const nodes, pairs = 5, 100
	servers := redistest.StartN(t, nodes)
	l, err := redlock.New(redistest.Clients(servers), busyMachine)
	require.NoError(t, err)
	redistest.Pair(t, l)
	require.NoError(t, l.Close()) // waits for the replies of all nodes
	l, err = redlock.New(redistest.Clients(servers), busyMachine)
	require.NoError(t, err)
	for _, s := range servers {
		s.ForgetRequests()
	}
	for i := range pairs {
		// Use a new key each time, because a slow node may not have executed the last release.
		h, err := l.Acquire(background, fmt.Sprint(i))
		require.NoError(t, err)
		require.NoError(t, h.Release(background))
	}
	require.NoError(t, l.Close())
	for _, s := range servers {
		requests := s.Requests()
		require.Equal(t, 2*pairs, requests["evalsha"])
		require.Zero(t, requests["eval"], "the node has cached the scripts")
	}
}

func BenchmarkUncontended(b *testing.B) {
	for _, nodes := range []int{3, 5, 7} {
		l, err := redlock.New(instantClients(b, nodes), distlock.Config{})
		require.NoError(b, err)
		b.Run(fmt.Sprintf("nodes=%d", nodes), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				redistest.Pair(b, l)
			}
		})
		require.NoError(b, l.Close())
	}
}
