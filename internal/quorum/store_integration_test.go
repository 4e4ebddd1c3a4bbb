//go:build integration

package quorum_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/quorum"
	"github.com/lilith/distlock/internal/retry"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
	"github.com/lilith/distlock/internal/transport"
)

// It is not parallel: beside the tests with thousands of goroutines, a round trip can take as long as Close waits.
func TestAWaiterIsWokenAtItsFallbackOnlyIfNoMajorityCanNotifyIt(t *testing.T) {
	for _, denied := range []string{"-subscribe", "-zadd"} {
		for unable, wakes := range []bool{false, false, true} {
			r := newFixture(t, 3)
			for i, s := range r.servers {
				if s.Do("SET", "k", "another", "PX", time.Hour.Milliseconds()); i < unable {
					s.Do("ACL", "SETUSER", "default", denied)
				}
			}
			store := quorum.New(transport.OfAll(r.newClients()...), distlock.Config{})
			wakesAtTheFallback(store) // it opens the subscriptions
			r.servers[0].Await(func() bool { return wakesAtTheFallback(store) == wakes })
			require.NoError(t, store.Close(time.Now().Add(retry.CloseTime)))
		}
	}
}

func TestAWaiterOnAClusterIsAlwaysWokenAtItsFallback(t *testing.T) {
	t.Parallel()
	client := redistest.StartCluster(t, 1, 0).Client(t)
	require.NoError(t, client.Set(background, "k", "another", time.Hour).Err())
	store := quorum.New(transport.OfAll(client), distlock.Config{})
	defer store.Close(time.Now().Add(retry.CloseTime))
	require.Eventually(t, func() bool {
		wasQueued := client.Exists(background, scripts.QueueKey("k")).Val() == 1
		return wakesAtTheFallback(store) && wasQueued
	}, time.Minute/4, time.Millisecond)
}

func TestThousandsOfLocksLeaveNoKeyOnAHungNode(t *testing.T) {
	t.Parallel()
	r := newFixture(t, 3)
	l := newLocker(r.t, r.newClients(), distlock.Config{TTL: time.Hour})
	r.warmUp(l)
	r.freeze(2)
	var wg sync.WaitGroup
	for g := range 10 {
		wg.Go(func() {
			for i := range tier.Size(200, 1000) {
				h, err := l.WaitForLock(background, fmt.Sprintf("k%d.%d", g, i), time.Minute)
				if err != nil {
					t.Error(err)
					return
				}
				// On a busy machine another node may seem to hang too.
				if err := h.Release(background); err != nil && !errors.Is(err, distlock.ErrUnavailable) {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	r.thaw(2)
	// A node that has read nothing has no lock either. So first wait for the fence of a grant, or for the
	// tombstone of a release that has overtaken its attempt.
	r.servers[2].Await(func() bool { return len(r.servers[2].Do("keys", "{k*}:*").([]any)) > 0 })
	r.servers[2].Await(func() bool { return len(r.servers[2].Do("keys", "k*").([]any)) == 0 })
}

func TestErrorsOfNodesAreNamedAndAreNotOwners(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		args    []string
		corrupt func(s *redistest.Server)
		options redis.Options
		text    string
		verdict error
	}{
		"READONLY": {
			corrupt: (*redistest.Server).Demote,
			text:    "READONLY", verdict: distlock.ErrUnavailable,
		},
		"OOM": {
			corrupt: func(s *redistest.Server) { s.Do("config", "set", "maxmemory", "1") },
			text:    "OOM", verdict: distlock.ErrUnavailable,
		},
		"MISCONF": {
			args: []string{"--save", "3600 1", "--enable-protected-configs", "yes"},
			corrupt: func(s *redistest.Server) {
				s.Do("config", "set", "dir", "/proc") // snapshots cannot be written there
				s.Do("set", "any", "change")
				_ = s.Try("bgsave")
				s.Await(func() bool {
					return strings.Contains(fmt.Sprint(s.Do("info", "persistence")), "rdb_last_bgsave_status:err")
				})
			},
			text: "MISCONF", verdict: distlock.ErrUnavailable,
		},
		"NOAUTH":    {args: []string{"--requirepass", "secret"}, text: "NOAUTH", verdict: distlock.ErrRejected},
		"WRONGPASS": {args: []string{"--requirepass", "secret"}, options: redis.Options{Password: "guess"}, text: "WRONGPASS", verdict: distlock.ErrRejected},
		"NOPERM": {
			corrupt: func(s *redistest.Server) {
				s.Do("acl", "setuser", "weak", "on", ">pw", "~*", "+@connection", "+ping")
			},
			options: redis.Options{Username: "weak", Password: "pw"}, text: "NOPERM", verdict: distlock.ErrRejected,
		},
		"NOPERM inside a script": {
			corrupt: func(s *redistest.Server) {
				s.Do("acl", "setuser", "weak", "on", ">pw", "~*", "+@all", "-set")
			},
			options: redis.Options{Username: "weak", Password: "pw"}, text: "grant the permissions", verdict: distlock.ErrRejected,
		},
		"WRONGTYPE": {
			corrupt: func(s *redistest.Server) { s.Do("hset", "k", "f", "v") },
			text:    "WRONGTYPE", verdict: distlock.ErrRejected,
		},
		"TLS on a plain port": {
			options: redis.Options{TLSConfig: &tls.Config{ServerName: "redis"}},
			text:    "", verdict: distlock.ErrUnavailable,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &fixture{t: t, servers: redistest.StartN(t, 3, c.args...)}
			for _, s := range r.servers {
				options := c.options
				options.Addr = s.Addr()
				client := redis.NewClient(&options)
				t.Cleanup(func() { _ = client.Close() })
				r.clients = append(r.clients, client)
				if c.corrupt != nil {
					c.corrupt(s)
				}
			}
			for _, clients := range [][]redis.UniversalClient{r.clients, r.clients[:1]} {
				l := newLocker(r.t, clients, distlock.Config{MaxRetries: 1, RetryDelay: time.Millisecond, NodeTimeout: 2 * time.Second})
				_, err := l.Acquire(background, "k")
				require.ErrorIs(t, err, c.verdict)
				require.NotErrorIs(t, err, distlock.ErrHeld)
				require.NotErrorIs(t, err, context.DeadlineExceeded)
				require.ErrorContains(t, err, c.text)
				var failed *distlock.AcquisitionError
				require.ErrorAs(t, err, &failed)
				require.ErrorContains(t, err, failed.Votes[0].Node)
				if errors.Is(c.verdict, distlock.ErrRejected) {
					require.Equal(t, 1, failed.Attempts, "fails at once")
				}
			}
		})
	}
}

func TestThousandsOfConcurrentCallsSucceed(t *testing.T) {
	t.Parallel()
	l := newLocker(t, []redis.UniversalClient{redistest.Start(t).Client()}, distlock.Config{TTL: time.Minute, NodeTimeout: 25 * time.Second})
	var all sync.WaitGroup
	var failed atomic.Int32
	start := make(chan struct{})
	for i := range 6000 {
		all.Go(func() {
			<-start
			h, err := l.TryAcquire(t.Context(), fmt.Sprint(i))
			if err == nil {
				err = h.Release(t.Context())
			}
			if err != nil {
				failed.Add(1)
			}
		})
	}
	close(start)
	all.Wait()
	require.Zero(t, failed.Load())
	require.NoError(t, l.Close())
}

// wakesAtTheFallback reports whether a subscription to the held lock "k" is woken soon after its fallback.
func wakesAtTheFallback(store backend.Store) bool {
	var woken atomic.Bool
	req := backend.AwaitRequest{Key: "k", TTL: time.Minute, NodeTimeout: time.Minute, BackupDelay: 20 * time.Millisecond}
	req.OnWake = func(bool) { woken.Store(true) }
	store.Await(req) // the next call replaces it, or Close ends it
	time.Sleep(5 * req.BackupDelay)
	return woken.Load()
}

// TestIsLockedWhileTheOwnerChangesAndANodeHangs inspects a lock whose owner changes. The nodes
// may report different owners, and the hung one cannot decide.
func TestIsLockedWhileTheOwnerChangesAndANodeHangs(t *testing.T) {
	t.Parallel()
	r := newFixture(t, 5)
	r.freeze(4)
	worker, observer := newLocker(r.t, r.newClients(), distlock.Config{}), newLocker(r.t, r.newClients(), generous)
	var stop atomic.Bool
	var work sync.WaitGroup
	work.Go(func() {
		for !stop.Load() {
			if h, err := worker.WaitForLock(background, "k", time.Minute); err == nil {
				_ = h.Release(background) // the result is not part of this test
			}
		}
	})
	for range 300 {
		_, err := observer.IsLocked(background, "k")
		require.NoError(t, err)
	}
	stop.Store(true)
	work.Wait()
	r.thaw(4)
}
