//go:build integration

package situations_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

// A program takes a lock for each order, by a name that is used once. However a lock ends, the keys
// that remain in Redis must be small and expire soon.
func TestEndedLocksLeaveLittleBehind(t *testing.T) {
	t.Parallel()
	const (
		locks    = 50
		maxBytes = 250 // for all remaining keys of a lock
		maxTTL   = 2 * time.Hour
	)
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		cfg := distlock.Config{TTL: 5 * time.Second, NodeTimeout: 2 * time.Second, RetryDelay: 10 * time.Millisecond}
		l := newLocker(t, cfg, redistest.Clients(servers)...)
		other := newLocker(t, cfg, redistest.Clients(servers)...)
		acquire := func(key string, options ...distlock.Option) *distlock.Handle {
			h, err := l.WaitForLock(background, key, testTimeout, options...)
			require.NoError(t, err)
			return h
		}
		handOver := func(key string, to *distlock.Locker) {
			h := acquire(key)
			got := make(chan error, 1)
			go func() { got <- lockOnce(to, key) }()
			time.Sleep(5 * time.Millisecond) // let it wait
			require.NoError(t, h.Release(background))
			require.NoError(t, <-got)
		}
		for _, c := range []struct {
			how string
			run func(key string)
		}{
			{"released", func(key string) { require.NoError(t, acquire(key).Release(background)) }},
			{"extended and released", func(key string) {
				h := acquire(key)
				require.NoError(t, h.Extend(background, 0))
				require.NoError(t, h.Release(background))
			}},
			{"handed over in the process", func(key string) { handOver(key, l) }},
			{"handed over to another process", func(key string) { handOver(key, other) }},
			{"refused and released", func(key string) {
				h := acquire(key)
				for range 5 {
					_, err := other.TryAcquire(background, key)
					require.ErrorIs(t, err, distlock.ErrHeld)
				}
				require.NoError(t, h.Release(background))
			}},
			{"released after a waiter timed out", func(key string) {
				h := acquire(key)
				ctx, cancel := context.WithTimeout(background, 20*time.Millisecond)
				_, err := other.Acquire(ctx, key)
				cancel()
				require.Error(t, err)
				require.NoError(t, h.Release(background))
			}},
			{"expired", func(key string) {
				h := acquire(key, distlock.WithTTL(30*time.Millisecond))
				<-h.Done()
			}},
			{"expired and released", func(key string) {
				h := acquire(key, distlock.WithTTL(30*time.Millisecond))
				<-h.Done()
				if err := h.Release(background); !errors.Is(err, distlock.ErrLost) {
					require.NoError(t, err)
				}
			}},
		} {
			t.Run(c.how, func(t *testing.T) {
				for _, s := range servers {
					s.Do("FLUSHALL")
				}
				for i := range locks {
					c.run(fmt.Sprint("order:", i))
				}
				for _, s := range servers {
					requireLittle(t, s, locks*maxBytes, maxTTL)
				}
			})
		}
	})
}

// requireLittle requires that each key of a server expires within maxTTL. It waits until the keys that are
// needed only during a lease have expired, and the others take at most maxBytes.
func requireLittle(t *testing.T, s *redistest.Server, maxBytes int64, maxTTL time.Duration) {
	t.Helper()
	for _, key := range s.Do("KEYS", "*").([]any) {
		ttl := time.Duration(s.Do("PTTL", key).(int64)) * time.Millisecond
		if ttl > maxTTL || ttl == -time.Millisecond {
			t.Fatalf("%v stays for %v", key, ttl)
		}
	}
	bytes := int64(0)
	for end := time.Now().Add(testTimeout); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		bytes = 0
		for _, key := range s.Do("KEYS", "*").([]any) {
			if size, ok := s.Do("MEMORY", "USAGE", key).(int64); ok {
				bytes += size
			}
		}
		if bytes <= maxBytes {
			return
		}
	}
	t.Fatalf("the keys that stay take %d bytes, more than %d: %v", bytes, maxBytes, s.Do("KEYS", "*"))
}

// A request may be held up on its way until after its tombstone has expired.
func TestARequestThatWasGivenUpIsCleanedUpHoweverLateItArrives(t *testing.T) {
	t.Parallel()
	t.Run("granted", func(t *testing.T) { testLateRequest(t, distlock.Config{TTL: time.Hour}) })
	t.Run("unconfirmed", func(t *testing.T) { testLateRequest(t, distlock.Config{TTL: time.Hour, MinReplicas: 1}) })
}

func testLateRequest(t *testing.T, cfg distlock.Config) {
	t.Parallel()
	server := redistest.Start(t)
	require.NoError(t, lockOnce(newLocker(t, distlock.Config{NodeTimeout: 2 * time.Second}, server.Client()), "job")) // so the server knows the scripts
	var requests atomic.Int64
	arrive := make(chan struct{})
	addr := redistest.NewFilter(t, server.Addr(), func(request []string, forward func([]string) string) string {
		if slices.Contains(request, scripts.Acquire.SHA()) {
			if requests.Add(1) > 1 {
				return "" // a copy is lost
			}
			<-arrive
		}
		return forward(request)
	})
	client := redis.NewClient(&redis.Options{Addr: addr, ReadTimeout: time.Minute})
	t.Cleanup(func() { _ = client.Close() })
	cfg.NodeTimeout = 200 * time.Millisecond
	l := newLocker(t, cfg, client)
	server.Await(func() bool { // A call that gets no connection in time sends none.
		require.ErrorIs(t, second(l.TryAcquire(background, "job")), distlock.ErrUnavailable)
		return requests.Load() > 0
	})
	server.Await(func() bool { return len(server.Do("KEYS", "*:dead:*").([]any)) > 0 })
	server.Do("FLUSHALL") // as if the tombstone had expired
	close(arrive)
	server.Await(func() bool {
		return len(server.Do("KEYS", "*").([]any)) > 0 && server.Do("EXISTS", "job") == int64(0)
	})
}

func TestANodeThatMissesASuccessDoesNotKeepTheLock(t *testing.T) {
	t.Parallel()
	servers := redistest.StartN(t, 3)
	clients := redistest.Clients(servers)
	addr := redistest.NewFilter(t, servers[2].Addr(), func(request []string, forward func([]string) string) string {
		if slices.Contains(request, scripts.Complete.SHA()) {
			return "-LOADING the dataset\r\n"
		}
		return forward(request)
	})
	clients[2] = redistest.NewClient(t, addr)
	h := mustLock(t, newLocker(t, patientConfig(), clients...), "job")
	await(t, "each node has the lock", func() bool { return copies("job", servers...) == 3 })
	require.NoError(t, h.Complete(background, time.Hour))
	await(t, "the clean-up", func() bool { return copies("job", servers[2]) == 0 })
	require.Equal(t, 2, copies("job", servers...))
}

// Only the first holder knows that a copy of its acquisition is still on its way.
func TestALateAcquisitionDoesNotBringBackAMovedLock(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*testing.T, *distlock.Locker, *distlock.Handle){
		"release": func(t *testing.T, _ *distlock.Locker, h *distlock.Handle) { require.NoError(t, h.Release(background)) },
		"complete": func(t *testing.T, _ *distlock.Locker, h *distlock.Handle) {
			time.Sleep(2 * time.Millisecond) // the period is over, so the key is deleted
			require.NoError(t, h.Complete(background, time.Millisecond))
		},
		"hand-over": func(t *testing.T, l *distlock.Locker, h *distlock.Handle) {
			next := make(chan error, 1)
			go func() {
				redistest.MarkCaller(l)
				next <- lockOnce(l, h.Key())
			}()
			await(t, "the next caller waits", func() bool { return redistest.Waiters(l) == 1 })
			require.NoError(t, h.Release(background))
			require.NoError(t, <-next)
		},
	} {
		t.Run(name, func(t *testing.T) {
			server := redistest.Start(t)
			var acquisition atomic.Pointer[[]string]
			addr := redistest.NewFilter(t, server.Addr(), func(request []string, forward func([]string) string) string {
				if redistest.IsScript(request) {
					acquisition.Store(&request)
				}
				return forward(request)
			})
			info, err := mustLock(t, newLocker(t, patientConfig(), redistest.NewClient(t, addr)), "order").Detach()
			require.NoError(t, err)

			cfg := patientConfig()
			cfg.RetryDelay, cfg.MaxRetryDelay = never, never
			worker := newLocker(t, cfg, server.Client())
			h, err := worker.Resume(background, info, distlock.WithTTL(time.Minute))
			require.NoError(t, err)
			end(t, worker, h)

			var again []any
			for _, word := range *acquisition.Load() {
				again = append(again, word)
			}
			require.Equal(t, []any{"released"}, server.Do(again...))
			require.Greater(t, server.Do("PTTL", scripts.TombstoneKey("order", info.Token)), time.Minute.Milliseconds())
		})
	}
}
