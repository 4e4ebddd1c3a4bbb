//go:build integration

package situations_test

import (
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// Workers that wait for jobs with BLPOP use all connections of the client that the locks use.
// Redis is idle. Each call has to work, or its error has to name the pool.
func TestLocksWorkWhileThePoolIsBusy(t *testing.T) {
	t.Parallel()
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		const size = 3
		var clients []redis.UniversalClient
		for _, s := range servers {
			client := redis.NewClient(&redis.Options{Addr: s.Addr(), PoolSize: size})
			t.Cleanup(func() { _ = client.Close() })
			clients = append(clients, client)
		}
		l := newLocker(t, distlock.Config{NodeTimeout: time.Second}, clients...)
		require.NoError(t, lockOnce(l, "warm-up"))
		renewed, err := l.Acquire(background, "renewed", distlock.WithTTL(9*time.Second), distlock.WithAutoExtend())
		require.NoError(t, err)
		released, err := l.Acquire(background, "released")
		require.NoError(t, err)

		done := make(chan struct{})
		for i, c := range clients {
			for range size {
				go func() { // ends with the client
					defer func() { done <- struct{}{} }()
					c.BLPop(background, time.Minute, "jobs")
				}()
			}
			servers[i].Await(func() bool {
				return strings.Count(servers[i].Do("CLIENT", "LIST").(string), "cmd=blpop") == size
			})
		}
		defer func() {
			for i := range clients {
				for range size {
					servers[i].Do("RPUSH", "jobs", "end")
				}
			}
			for range size * len(clients) {
				<-done
			}
		}()
		before := renewed.Info().Extensions
		check := func(what string, err error) {
			if err != nil && !strings.Contains(err.Error(), "pool") && !strings.Contains(err.Error(), "PoolSize") {
				t.Errorf("%s: the error does not name the pool: %v", what, err)
			}
		}
		check("acquire and release", lockOnce(l, "new"))
		check("extend", released.Extend(background, time.Hour))
		check("release", released.Release(background))
		require.Eventually(t, func() bool {
			return renewed.Info().Extensions > before || renewed.Err() != nil
		}, testTimeout, 10*time.Millisecond)
		check("renewal", renewed.Err())
	})
}
