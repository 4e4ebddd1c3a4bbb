//go:build integration

package situations_test

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestALeaseOutlivesAnswersSlowerThanNodeTimeout(t *testing.T) {
	onKinds(t, commonKinds, func(t *testing.T, d *deployment) {
		var proxies []*redistest.Proxy
		dial := d.via(func(master string) string {
			proxies = append(proxies, redistest.NewProxy(t, master))
			return proxies[len(proxies)-1].Addr()
		})
		cfg := distlock.Config{TTL: 6 * time.Second, NodeTimeout: 60 * time.Millisecond}
		h := mustLock(t, d.locker(t, cfg, clientOptions{Dialer: dial}), "export", distlock.WithAutoExtend())
		for _, proxy := range proxies {
			proxy.Delay(5 * cfg.NodeTimeout) // longer than any caller waits
		}
		requireRenewal(t, h)
	})
}

// The time that a request spends in the process's own queue does not count against NodeTimeout.
// The cases run one at a time because each keeps the processors busy.
func TestABurstOfLocksOnlyTakesLonger(t *testing.T) {
	for _, c := range []struct {
		kind         string
		calls        int
		noPipelining bool
	}{{"plain+value", 2000, false}, {"redlock", 1000, false}, {"Cluster", 2000, false}, {"Ring", 500, true}} {
		t.Run(fmt.Sprintf("%s, NoPipelining %v", c.kind, c.noPipelining), func(t *testing.T) {
			d := startDeployment(t, c.kind, false)
			cfg := distlock.Config{TTL: time.Hour, NodeTimeout: time.Second, NoPipelining: c.noPipelining}
			l := d.locker(t, cfg, clientOptions{PoolSize: 4, Dialer: d.atDistance(t, 5*time.Millisecond)})
			var calls errgroup.Group
			for i := range c.calls {
				calls.Go(func() error {
					h, err := l.TryAcquire(background, fmt.Sprint("order:", i))
					if err != nil {
						return err
					}
					return h.Release(background)
				})
			}
			require.NoError(t, calls.Wait())
		})
	}
}

// The clients have no timeout, so only the library can end a call. The error names the limit that did.
func TestCallsToAHungNodeEndOnEachKindOfClient(t *testing.T) {
	const timeout = 300 * time.Millisecond
	onKinds(t, commonKinds, func(t *testing.T, d *deployment) {
		cfg := distlock.Config{TTL: time.Hour, NodeTimeout: timeout}
		l := d.locker(t, cfg, clientOptions{ReadTimeout: -1})
		h := mustLock(t, l, "held")
		thaw := freeze(t, d.masters...)
		acquire := func() error { return tryOnce(l, "job") }
		for _, call := range []func() error{
			acquire, acquire, acquire,
			func() error { return second(l.Inspect(background, "job")) },
			func() error { return h.Extend(background, 0) },
			func() error { return h.Release(background) },
		} {
			result := inBackground(call)
			await(t, "the call ends", func() bool { return len(result) > 0 })
			err := <-result
			require.ErrorIs(t, err, distlock.ErrUnavailable)
			require.ErrorContains(t, err, "within 300ms")
		}
		thaw()
		mustLock(t, l, "job")
		mustLock(t, l, "held")
	})
}

// Queues and pools may fill up, but then the process must stop growing. The test measures the whole
// process, so it does not run in parallel.
func TestAHungNodeCostsBoundedGoroutinesAndMemory(t *testing.T) {
	const callers, rounds, keySize = 20, 20, 4 << 10 // long keys make retained requests visible
	var lockers []*distlock.Locker
	var masters []*redistest.Server
	for kind, noPipelining := range map[string]bool{"plain+value": true, "redlock": false, "Cluster": false} {
		d := startDeployment(t, kind, false)
		cfg := distlock.Config{NodeTimeout: 50 * time.Millisecond, NoPipelining: noPipelining}
		l := d.locker(t, cfg, clientOptions{ReadTimeout: -1, WriteTimeout: -1, PoolSize: 10})
		mustLock(t, l, "before")
		lockers, masters = append(lockers, l), append(masters, d.masters...)
	}
	var keys atomic.Int64
	load := func() (goroutines, heap int) {
		var calls errgroup.Group
		for _, l := range slices.Repeat(lockers, callers) {
			calls.Go(func() error {
				for range rounds {
					_ = tryOnce(l, fmt.Sprint(keys.Add(1), strings.Repeat("k", keySize)))
				}
				return nil
			})
		}
		ended := inBackground(calls.Wait)
		await(t, "the calls end", func() bool { return len(ended) > 0 })
		runtime.GC()
		runtime.GC() // empties each sync.Pool
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return runtime.NumGoroutine(), int(stats.HeapAlloc)
	}

	thaw, began := freeze(t, masters...), time.Now()
	for goroutines, heap := load(); ; {
		nextGoroutines, nextHeap := load()
		t.Logf("%d goroutines, %d KiB", nextGoroutines, nextHeap>>10)
		if nextGoroutines <= goroutines && nextHeap-heap < callers*rounds*keySize/2 {
			break
		}
		require.Less(t, time.Since(began), time.Minute, "the process keeps growing")
		goroutines, heap = nextGoroutines, nextHeap
	}
	thaw()
	for _, l := range lockers {
		mustLock(t, l, "after")
	}
}
