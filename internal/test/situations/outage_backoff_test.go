//go:build integration

package situations_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// In each outage one of three nodes grants every attempt, and the release of that grant must not make
// the waiters of other processes try again.
func TestWaitersOfEachKindBackOffInAnOutage(t *testing.T) {
	t.Parallel()
	kinds := map[string][]distlock.Option{
		"plain": nil, "reader": {distlock.WithShared()},
		"few permits": {distlock.WithPermits(4)}, "many permits": {distlock.WithPermits(100)},
	}
	for outage, setting := range map[string]string{"out of memory": "maxmemory", "no replicas": "min-replicas-to-write"} {
		t.Run(outage, func(t *testing.T) {
			t.Parallel()
			servers := redistest.StartN(t, 3)
			servers[1].Do("CONFIG", "SET", setting, 1)
			servers[2].Do("CONFIG", "SET", setting, 1)
			if setting != "maxmemory" && strings.Contains(fmt.Sprint(servers[0].Do("INFO", "server")), "redis_version:6") {
				t.Skip("Redis 6 does not apply this setting to scripts")
			}
			var kindsDone sync.WaitGroup
			for key, opts := range kinds {
				kindsDone.Go(func() {
					var attempts atomic.Int64
					cfg := distlock.Config{Trace: &distlock.Trace{Attempt: func(distlock.Event) { attempts.Add(1) }}}
					var waiters sync.WaitGroup
					for range 3 {
						l := newLocker(t, cfg, redistest.Clients(servers)...)
						waiters.Go(func() { assert.Error(t, second(l.WaitForLock(background, key, 2*time.Second, opts...))) })
					}
					waiters.Wait()
					assert.Less(t, attempts.Load(), int64(60), "%s: the backoff allows each waiter about six", key)
				})
			}
			kindsDone.Wait()
		})
	}
}
