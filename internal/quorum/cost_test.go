//go:build integration

package quorum_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

func instantClients(tb testing.TB, nodes int) []redis.UniversalClient {
	clients := make([]redis.UniversalClient, nodes)
	for i := range clients {
		clients[i] = redistest.Instant(tb)
	}
	return clients
}

// go-redis makes a fifth of the allocations, and more on a socket, because it checks the socket before each
// use. On several nodes the number varies, because different requests share a pipeline.
func TestAnUncontendedLockTakesFewAllocations(t *testing.T) {
	for name, cfg := range map[string]distlock.Config{"fencing": {}, "no fencing": {NoFencing: true}} {
		for nodes, limit := range map[int]float64{1: 43, 3: 125, 5: 180} {
			t.Run(fmt.Sprintf("%s, nodes=%d", name, nodes), func(t *testing.T) {
				cfg.NodeTimeout = generous.NodeTimeout
				clients := instantClients(t, nodes)
				for _, client := range clients {
					// If only the pool for pipelines has a connection, as after a slow start, single requests use that.
					_ = client.Ping(t.Context()) // the answer is an error
				}
				require.LessOrEqual(t, redistest.Allocations(t, newLocker(t, clients, cfg)), limit)
			})
		}
		t.Run(name+", on a socket", func(t *testing.T) {
			clients := redistest.Clients(redistest.StartN(t, 1))
			require.LessOrEqual(t, redistest.Allocations(t, newLocker(t, clients, cfg)), 50.0)
		})
	}
}

func BenchmarkUncontended(b *testing.B) {
	for _, nodes := range []int{1, 3, 5, 7} {
		l := newLocker(b, instantClients(b, nodes), distlock.Config{})
		b.Run(fmt.Sprintf("nodes=%d", nodes), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				redistest.Pair(b, l)
			}
		})
		require.NoError(b, l.Close())
	}
}

// BenchmarkAcquireAll acquires and releases free keys on a server with a round trip of 5 ms. Ten keys
// should take at most three times as long as one.
func BenchmarkAcquireAll(b *testing.B) {
	link := redistest.NewLink(b, redistest.Start(b).Addr(), 5*time.Millisecond)
	l := newLocker(b, []redis.UniversalClient{link.Client()}, distlock.Config{})
	for _, n := range []int{1, 10, 100, 1024} {
		keys := make([]string, n)
		for i := range keys {
			keys[i] = fmt.Sprint("item:", i)
		}
		pair := func(b *testing.B) (acquiring time.Duration) {
			start := time.Now()
			g, err := l.AcquireAll(b.Context(), keys)
			acquiring = time.Since(start)
			require.NoError(b, err)
			require.NoError(b, g.Release(b.Context()))
			return acquiring
		}
		b.Run(fmt.Sprint("keys=", n), func(b *testing.B) {
			pair(b) // connects and loads the scripts
			var acquiring time.Duration
			for b.Loop() {
				acquiring += pair(b)
			}
			b.ReportMetric(acquiring.Seconds()*1000/float64(b.N), "ms/acquire")
		})
	}
}
