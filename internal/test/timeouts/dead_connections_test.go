package timeouts_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// A load balancer drops idle connections without closing them. If the pool has only such connections, a call
// must open a new one.
func TestCallsOutliveDeadIdleConnections(t *testing.T) {
	type call func(l *distlock.Locker, held *distlock.Handle) error
	calls := map[string]call{
		"TryAcquire": func(l *distlock.Locker, _ *distlock.Handle) error { return second(l.TryAcquire(background, "new")) },
		"Acquire":    func(l *distlock.Locker, _ *distlock.Handle) error { return second(l.Acquire(background, "new")) },
		"Inspect":    func(l *distlock.Locker, _ *distlock.Handle) error { return second(l.Inspect(background, "new")) },
		"Extend":     func(_ *distlock.Locker, held *distlock.Handle) error { return held.Extend(background, time.Hour) },
		"Release":    func(_ *distlock.Locker, held *distlock.Handle) error { return held.Release(background) },
		"renewal": func(_ *distlock.Locker, held *distlock.Handle) error {
			for until := held.ValidUntil(); held.IsHeld() && !held.ValidUntil().After(until); {
				time.Sleep(10 * time.Millisecond)
			}
			return held.Err()
		},
	}
	for _, n := range []int{1, 3} {
		for _, idle := range []int{1, 5, 20} {
			for name, call := range calls {
				redistest.RunVirtual(t, fmt.Sprintf("%s, %d nodes, %d connections", name, n, idle), func(t *testing.T) {
					var links []*redistest.Proxy
					var clients []redis.UniversalClient
					for _, s := range redistest.StartN(t, n) {
						link := redistest.NewLink(t, s.Addr(), 0)
						client := redistest.Connect(t, &redis.Options{Addr: link.Addr(), PoolSize: 20})
						// The first connection notes in the client's options what the server lacks. client.Conn
						// would do so without a lock, while the Locker reads them.
						require.NoError(t, client.Ping(background).Err())
						links, clients = append(links, link), append(clients, client)
					}
					cfg := distlock.Config{TTL: 9 * time.Second, NodeTimeout: time.Second}
					l := newLocker(t, cfg, clients...)
					held, err := l.WaitForLock(background, "held", testTimeout, distlock.WithAutoExtend())
					require.NoError(t, err)
					t.Cleanup(func() { _ = held.Release(background) }) // ends the renewals
					for _, c := range clients {
						redistest.FillPools(t, c.(*redis.Client), idle)
					}
					for _, link := range links {
						link.DropOpen()
					}
					require.NoError(t, call(l, held))
				})
			}
		}
	}
}

// The probes have used up the library's quota of the frozen master's connections when the Cluster replaces it.
func TestAWaitingCallFindsANewMasterBeforeALongReadTimeout(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers := redistest.StartN(t, 2)
		var master atomic.Int64
		cluster := redis.NewClusterClient(&redis.ClusterOptions{
			NewClient: func(o *redis.Options) *redis.Client {
				return redistest.Connect(t, &redis.Options{Addr: o.Addr, PoolSize: 6, PipelinePoolSize: 1, ReadTimeout: time.Minute})
			},
			ClusterSlots: func(context.Context) ([]redis.ClusterSlot, error) {
				return []redis.ClusterSlot{{End: 16383, Nodes: []redis.ClusterNode{{Addr: servers[master.Load()].Addr()}}}}, nil
			},
			ReadTimeout: time.Minute,
		})
		t.Cleanup(func() { _ = cluster.Close() })
		l := newLocker(t, distlock.Config{TTL: time.Minute}, cluster)
		require.NoError(t, second(l.TryAcquire(background, "first")))
		servers[0].Freeze()
		defer servers[0].Thaw()
		time.AfterFunc(10*time.Second, func() { master.Store(1) })
		require.NoError(t, second(l.TryAcquire(background, "job")))
	})
}
