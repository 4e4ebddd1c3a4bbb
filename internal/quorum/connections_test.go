package quorum_test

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
	"github.com/lilith/distlock/single"
)

// In go-redis, requests beyond PoolSize wait for a connection, and requests beyond MaxActiveConns fail.
func TestOneConnectionIsEnoughForManyLocks(t *testing.T) {
	server := redistest.Start(t)
	for name, options := range map[string]redis.Options{
		"PoolSize": {PoolSize: 1}, "MaxActiveConns": {MaxActiveConns: 1},
	} {
		t.Run(name, func(t *testing.T) {
			proxy := redistest.NewProxy(t, server.Addr())
			proxy.Delay(2 * time.Millisecond)
			options.Addr, options.MaxRetries = proxy.Addr(), -1
			client := redis.NewClient(&options)
			defer client.Close()
			l, err := single.New(client, distlock.Config{MaxRetries: distlock.NoRetries, NodeTimeout: 10 * time.Second, NoWakeups: true})
			require.NoError(t, err)
			defer l.Close()
			var all sync.WaitGroup
			for g := range 12 {
				all.Go(func() {
					for range 5 {
						h, err := l.Acquire(context.Background(), fmt.Sprint(g))
						if err == nil {
							err = h.Release(context.Background())
						}
						if err != nil {
							t.Error(err)
							return
						}
					}
				})
			}
			all.Wait()
		})
	}
}

func TestCloseWaitsForARequestInFlight(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	proxy := redistest.NewProxy(t, server.Addr())
	l, err := single.New(proxy.Client(), distlock.Config{NodeTimeout: 2 * time.Second})
	require.NoError(t, err)
	h, err := l.Acquire(context.Background(), "first") // connects, and loads the scripts
	require.NoError(t, err)
	require.NoError(t, h.Release(context.Background()))

	proxy.HoldReplies()
	var all sync.WaitGroup
	all.Go(func() {
		if h, err := l.TryAcquire(context.Background(), "job"); err == nil {
			_ = h.Release(context.Background())
		}
	})
	server.Await(func() bool { return server.Do("EXISTS", "job") == int64(1) })
	closed := make(chan struct{})
	all.Go(func() {
		_ = l.Close() // fails if the machine is too slow
		close(closed)
	})
	select {
	case <-closed:
		t.Error("Close returned while a request was in flight")
	case <-time.After(50 * time.Millisecond):
	}
	proxy.Heal()
	all.Wait()
}
