//go:build integration

package situations_test

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// This file has the parts of rules 7 to 9 in DESIGN.md that the explorer cannot see: go-redis's pools.

// acquisitions has a call of each kind that needs a new lock.
func acquisitions(l *distlock.Locker) []func(ctx context.Context, key string) error {
	return []func(context.Context, string) error{
		func(ctx context.Context, key string) error { return l.Do(ctx, key, succeed) },
		func(ctx context.Context, key string) error { return l.Do(ctx, key, succeed, distlock.WithPermits(3)) },
		func(ctx context.Context, key string) error { return l.Do(ctx, key, succeed, distlock.WithShared()) },
		func(ctx context.Context, key string) error {
			return second(l.AcquireAll(ctx, []string{key, key + "+"}))
		},
		func(ctx context.Context, key string) error { return second(l.Once(ctx, key, time.Hour, succeed)) },
		func(ctx context.Context, key string) error { return l.Lead(ctx, key, succeed) },
	}
}

func TestTheProgramsOwnCommandsNeverWaitForAConnection(t *testing.T) {
	cases := map[string]struct {
		kind    string
		cfg     distlock.Config
		client  clientOptions
		stalled bool // the servers answer no script; otherwise they have no replica
	}{
		"no replica":                    {kind: "plain", cfg: distlock.Config{MinReplicas: 1}},
		"no replica, a quorum":          {kind: "redlock", cfg: distlock.Config{MinReplicas: 1}},
		"no replica, a Cluster":         {kind: "Cluster", cfg: distlock.Config{MinReplicas: 1}},
		"no replica, no pipelining":     {kind: "plain", cfg: distlock.Config{MinReplicas: 1, NoPipelining: true}},
		"no replica, no second pool":    {kind: "plain", cfg: distlock.Config{MinReplicas: 1}, client: clientOptions{PipelinePoolSize: -1}},
		"scripts that are not answered": {kind: "plain", stalled: true},
	}
	inParallel(t, slices.Collect(maps.Keys(cases)), func(t *testing.T, name string) {
		c := cases[name]
		d := startDeployment(t, c.kind, false)
		if c.client.PoolSize, c.client.ReadTimeout = 10, time.Minute; c.stalled {
			c.client.Dialer = d.via(func(master string) string {
				return redistest.NewFilter(t, master, func(request []string, forward func([]string) string) string {
					if strings.HasPrefix(request[0], "eval") {
						return ""
					}
					return forward(request)
				})
			})
		}
		clients := d.clients(t, c.client)
		kinds := acquisitions(newLocker(t, c.cfg, clients...))
		var calls sync.WaitGroup
		for i := range 200 {
			calls.Go(func() {
				ctx, cancel := context.WithTimeout(background, time.Second+time.Duration(i%20)*100*time.Millisecond)
				defer cancel()
				assert.Error(t, kinds[i%len(kinds)](ctx, fmt.Sprint("order:", i)))
			})
			time.Sleep(25 * time.Millisecond)
			for _, client := range clients {
				require.ErrorIs(t, client.Get(boundedContext(t), "price").Err(), redis.Nil)
			}
		}
		calls.Wait()
		for _, client := range clients {
			require.Zero(t, client.PoolStats().WaitCount)
		}
	})
}

func TestCopiesGiveTheirConnectionsBackWhileAServerStaysSlow(t *testing.T) {
	onKinds(t, []string{"plain"}, func(t *testing.T, d *deployment) {
		const poolSize = 12
		var isSlow atomic.Bool
		addr := redistest.NewFilter(t, d.masters[0].Addr(), func(request []string, forward func([]string) string) string {
			if isSlow.Load() {
				time.Sleep(500 * time.Millisecond)
			}
			return forward(request)
		})
		client := redis.NewClient(&redis.Options{Addr: addr, PoolSize: poolSize, MinIdleConns: poolSize, ReadTimeout: time.Minute})
		defer client.Close()
		l := newLocker(t, distlock.Config{NoPipelining: true, TTL: time.Hour}, client)
		require.NoError(t, lockOnce(l, "first"))
		isSlow.Store(true)
		ctx, cancel := context.WithCancel(background)
		var calls sync.WaitGroup
		defer calls.Wait()
		defer isSlow.Store(false)
		defer cancel()
		for i := range 1000 { // more than the test has time for
			calls.Go(func() { _ = l.Do(ctx, fmt.Sprint("order:", i), succeed) })
		}
		time.Sleep(2 * time.Second) // for the copies
		await(t, "a third of the pool is free", func() bool {
			stats := client.PoolStats()
			time.Sleep(20 * time.Millisecond) // longer than a connection is idle between two flights
			later := client.PoolStats()
			return max(stats.TotalConns-stats.IdleConns, later.TotalConns-later.IdleConns) <= poolSize*2/3
		})
	})
}

func TestARequestThatWaitsForAConnectionTakesNoLockAfterItsCallerHasLeft(t *testing.T) {
	onKinds(t, []string{"plain", "redlock", "Ring", "plain+async"}, func(t *testing.T, d *deployment) {
		for i, call := range acquisitions(d.locker(t, patientConfig(), slowClient)) { // so the servers know the scripts
			require.NoError(t, call(background, fmt.Sprint("first:", i)))
		}
		var dials atomic.Int64
		connect := make(chan struct{})
		l := d.locker(t, patientConfig(), clientOptions{Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
			dials.Add(1)
			<-connect
			return new(net.Dialer).DialContext(ctx, network, addr)
		}})
		ctx, hangUp := context.WithCancel(background)
		var results []<-chan error
		for i, call := range acquisitions(l) {
			results = append(results, inBackground(func() error { return call(ctx, fmt.Sprint("late:", i)) }))
		}
		await(t, "go-redis has the requests", func() bool { return dials.Load() >= int64(2*len(d.masters)) })
		hangUp()
		for _, result := range results {
			require.ErrorIs(t, <-result, context.Canceled)
		}
		close(connect)
		require.NoError(t, lockOnce(l, "after"))
		_ = l.Close() // waits for the requests, and fails if the machine is too slow
		require.Zero(t, copies("late:*", d.masters...)+copies("{late:*}:fence", d.masters...), "each grant leaves a counter")
	})
}
