//go:build integration

package situations_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// busyTime is how long the workers of a benchmark contend in each iteration.
const busyTime = 4 * time.Second

// benchOnOneAndThree runs a benchmark with n Lockers, each with clients of its own, on one node and on three.
func benchOnOneAndThree(b *testing.B, name string, n int, bench func(*testing.B, []*redistest.Server, []*distlock.Locker)) {
	for _, nodes := range []int{1, 3} {
		b.Run(fmt.Sprintf("%s/nodes=%d", name, nodes), func(b *testing.B) {
			servers := redistest.StartN(b, nodes)
			lockers := make([]*distlock.Locker, n)
			for i := range lockers {
				l, err := lockerOn(patientConfig(), redistest.Clients(servers)...)
				require.NoError(b, err)
				b.Cleanup(func() { redistest.Close(b, l) })
				lockers[i] = l
			}
			bench(b, servers, lockers)
		})
	}
}

// keepBusy takes key again and again until end, and calls work while it has it. A wait that end cuts
// short counts for the longest one too.
func keepBusy(
	b *testing.B, l *distlock.Locker, key string, end time.Time, work func(), opts ...distlock.Option,
) (longestWait time.Duration) {
	ctx, cancel := context.WithDeadline(background, end)
	defer cancel()
	for time.Now().Before(end) {
		began := time.Now()
		h, err := l.WaitForLock(ctx, key, testTimeout, opts...)
		longestWait = max(longestWait, time.Since(began))
		if err == nil {
			work()
			err = h.Release(background)
		}
		if err != nil && time.Now().Before(end) {
			b.Error(err)
			break
		}
	}
	return longestWait
}

// Permits should be in use for 85 % of the time or more.
func BenchmarkBusyPermits(b *testing.B) {
	const permits, workers, workTime = 50, 150, 200 * time.Millisecond
	benchOnOneAndThree(b, "lockers=5", 5, func(b *testing.B, _ []*redistest.Server, lockers []*distlock.Locker) {
		var used atomic.Int64
		for b.Loop() {
			end := time.Now().Add(busyTime)
			work := func() {
				began := time.Now()
				time.Sleep(workTime)
				used.Add(int64(max(0, min(time.Since(began), end.Sub(began)))))
			}
			var all sync.WaitGroup
			for i := range workers {
				all.Go(func() { keepBusy(b, lockers[i%len(lockers)], "pool", end, work, distlock.WithPermits(permits)) })
			}
			all.Wait()
		}
		b.ReportMetric(100*float64(used.Load())/float64(permits*busyTime)/float64(b.N), "%-in-use")
	})
}

// The requests should not grow with the number of permits.
func BenchmarkLastFreePermit(b *testing.B) {
	for _, n := range []int{10, 1000} {
		name := fmt.Sprint("permits=", n)
		benchOnOneAndThree(b, name, 2, func(b *testing.B, servers []*redistest.Server, lockers []*distlock.Locker) {
			take := func(l *distlock.Locker) *distlock.Handle {
				h, err := l.TryAcquire(background, "pool", distlock.WithPermits(n))
				require.NoError(b, err)
				return h
			}
			// A call returns when a majority has answered. Inspect waits for the other nodes.
			settle := func(l *distlock.Locker) { require.NoError(b, second(l.Inspect(background, "pool"))) }
			for range n - 1 {
				take(lockers[0])
			}
			settle(lockers[0])
			require.NoError(b, take(lockers[1]).Release(background)) // the servers load the scripts
			settle(lockers[1])

			requests := 0
			for b.Loop() {
				for _, s := range servers {
					s.ForgetRequests()
				}
				h := take(lockers[1])
				settle(lockers[1])
				for _, s := range servers {
					counts := s.Requests()
					requests += counts["evalsha"] + counts["eval"] - 1 // without that of Inspect
				}
				require.NoError(b, h.Release(background))
				settle(lockers[1])
			}
			b.ReportMetric(float64(requests)/float64(b.N*len(servers)), "scripts/node")
		})
	}
}

// No reader and no writer should wait for two seconds.
func BenchmarkBusyReadersAndWriters(b *testing.B) {
	const readers, writers, workTime = 12, 2, 20 * time.Millisecond
	for _, n := range []int{1, 4, readers + writers} {
		name := fmt.Sprint("lockers=", n)
		benchOnOneAndThree(b, name, n, func(b *testing.B, _ []*redistest.Server, lockers []*distlock.Locker) {
			var mu sync.Mutex
			longest := make(map[string]time.Duration)
			for b.Loop() {
				end := time.Now().Add(busyTime)
				var all sync.WaitGroup
				for i := range readers + writers {
					role, opts := "reader", []distlock.Option{distlock.WithShared()}
					if i >= readers {
						role, opts = "writer", nil
					}
					all.Go(func() {
						wait := keepBusy(b, lockers[i%n], "doc", end, func() { time.Sleep(workTime) }, opts...)
						mu.Lock()
						defer mu.Unlock()
						longest[role] = max(longest[role], wait)
					})
				}
				all.Wait()
			}
			for role, wait := range longest {
				b.ReportMetric(float64(wait.Milliseconds()), "ms-longest-"+role+"-wait")
			}
		})
	}
}

// The cost should be about the same for both limits.
func BenchmarkPermitBesideEightHolders(b *testing.B) {
	for _, n := range []int{10, 1000} {
		benchOnOneAndThree(b, fmt.Sprint("permits=", n), 2, func(b *testing.B, servers []*redistest.Server, lockers []*distlock.Locker) {
			limit := distlock.WithPermits(n)
			for range 8 {
				require.NoError(b, second(lockers[0].Acquire(background, "pool", limit, distlock.WithTTL(time.Hour))))
			}
			stat := func(name string) (sum float64) {
				for _, s := range servers {
					_, rest, _ := strings.Cut(fmt.Sprint(s.Do("INFO", "stats")), name+":")
					var value float64
					_, err := fmt.Sscan(rest, &value)
					require.NoError(b, err)
					sum += value
				}
				return sum / float64(len(servers))
			}
			commands, bytes := stat("total_commands_processed"), stat("total_net_input_bytes")
			for b.Loop() {
				require.NoError(b, lockers[1].Do(background, "pool", noWork, limit))
			}
			b.ReportMetric((stat("total_commands_processed")-commands)/float64(b.N), "commands/node")
			b.ReportMetric((stat("total_net_input_bytes")-bytes)/float64(b.N), "bytes/node")
		})
	}
}

// BenchmarkMemory measures how much the memory of Redis grows for each lock with a name of 20 characters.
func BenchmarkMemory(b *testing.B) {
	noWork := func(context.Context) error { return nil }
	for state, lock := range map[string]func(*distlock.Locker, string) error{
		"held":      func(l *distlock.Locker, key string) error { return second(l.Acquire(background, key)) },
		"released":  lockOnce,
		"completed": func(l *distlock.Locker, key string) error { return second(l.Once(background, key, time.Hour, noWork)) },
	} {
		b.Run(state, func(b *testing.B) {
			client := redistest.Start(b).Client()
			l, err := lockerOn(patientConfig(), client)
			require.NoError(b, err)
			defer redistest.Close(b, l)
			used := func() float64 {
				size, err := strconv.ParseFloat(client.InfoMap(background, "memory").Item("Memory", "used_memory"), 64)
				require.NoError(b, err)
				return size
			}
			require.NoError(b, lock(l, "loads the scripts"))
			before := used()
			for i := 0; b.Loop(); i++ {
				require.NoError(b, lock(l, fmt.Sprintf("order:%014d", i)))
			}
			b.ReportMetric((used()-before)/float64(b.N), "B/lock")
		})
	}
}
