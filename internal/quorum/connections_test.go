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
)

// In go-redis, requests beyond PoolSize wait for a connection, and requests beyond MaxActiveConns fail.
func TestOneConnectionIsEnoughForManyLocks(t *testing.T) {
	for name, options := range map[string]redis.Options{
		"PoolSize": {PoolSize: 1}, "MaxActiveConns": {MaxActiveConns: 1},
	} {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			proxy := redistest.NewProxy(t, redistest.Start(t).Addr())
			proxy.Delay(2 * time.Millisecond)
			options.Addr, options.MaxRetries = proxy.Addr(), -1
			client := redistest.Connect(t, &options)
			l := newLocker(t, []redis.UniversalClient{client}, distlock.Config{MaxRetries: distlock.NoRetries, NodeTimeout: 10 * time.Second, NoWakeups: true})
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
	redistest.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		proxy := redistest.NewProxy(t, server.Addr())
		l := newLocker(t, []redis.UniversalClient{proxy.Client()}, distlock.Config{NodeTimeout: 2 * time.Second})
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
			_ = l.Close() // fails if the copy of the request comes too late
			close(closed)
		})
		select {
		case <-closed:
			t.Error("Close returned while a request was in flight")
		case <-time.After(50 * time.Millisecond):
		}
		proxy.Heal()
		all.Wait()
	})
}
