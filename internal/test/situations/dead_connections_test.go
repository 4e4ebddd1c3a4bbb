package situations_test

import (
	"context"
	"fmt"
	"sync"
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
	redistest.Slow(t)
	t.Parallel()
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
		servers := redistest.StartN(t, n)
		for _, idle := range []int{1, 5, 20} {
			for name, call := range calls {
				t.Run(fmt.Sprintf("%s, %d nodes, %d connections", name, n, idle), func(t *testing.T) {
					t.Parallel()
					var links []*redistest.Proxy
					var clients []redis.UniversalClient
					for _, s := range servers {
						link := redistest.NewLink(t, s.Addr(), 0)
						client := redis.NewClient(&redis.Options{Addr: link.Addr(), PoolSize: 20})
						t.Cleanup(func() { _ = client.Close() })
						// The first connection notes in the client's options what the server lacks. client.Conn
						// would do so without a lock, while the Locker reads them.
						require.NoError(t, client.Ping(background).Err())
						links, clients = append(links, link), append(clients, client)
					}
					cfg := distlock.Config{KeyPrefix: t.Name(), TTL: 9 * time.Second, NodeTimeout: time.Second}
					l := newLocker(t, cfg, clients...)
					held, err := l.WaitForLock(background, "held", testTimeout, distlock.WithAutoExtend())
					require.NoError(t, err)
					t.Cleanup(func() { _ = held.Release(background) }) // ends the renewals
					for _, c := range clients {
						fillPools(t, c.(*redis.Client), idle)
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

func second[T any](_ T, err error) error { return err }

// fillPools leaves n idle connections in a client's pool and in its pool for pipelines, whose
// size is 10.
func fillPools(t *testing.T, client *redis.Client, n int) {
	connections := make([]*redis.Conn, n)
	for i := range connections {
		connections[i] = client.Conn()
		require.NoError(t, connections[i].Ping(background).Err())
	}
	var pipelines sync.WaitGroup
	for range min(n, 10) {
		pipelines.Go(func() {
			_, _ = client.Pipelined(background, func(p redis.Pipeliner) error {
				p.BLPop(context.Background(), 50*time.Millisecond, "no such list") // all at the same time
				return nil
			})
		})
	}
	pipelines.Wait()
	for _, c := range connections {
		require.NoError(t, c.Close()) // back to the pool
	}
}
