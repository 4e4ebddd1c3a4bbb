//go:build integration

package situations_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

// Each lock takes an attempt that is queued, one that is granted, and the release. The holder goes on only when
// all others wait, and the attempts that a slow machine adds are counted apart. It is not parallel, because the
// load of the other tests adds further requests.
func TestAContendedLockTakesThreeRequests(t *testing.T) {
	const processes, locks = 4, 100
	server := redistest.Start(t)
	var granted, retries atomic.Int64
	cfg := patientConfig()
	cfg.MaxRetries, cfg.RetryDelay, cfg.MaxRetryDelay = distlock.RetryForever, 0, 0
	cfg.NoRecovery = true // The requests of the pause and the watch grow with the time, and not with the locks.
	cfg.Trace = &distlock.Trace{Acquired: func(e distlock.Event) { retries.Add(int64(max(e.Attempt-2, 0))) }}
	observer := server.Client()
	var all sync.WaitGroup
	for range processes {
		l := newLocker(t, cfg, server.Client())
		all.Go(func() {
			for granted.Load() < locks {
				h, err := l.Acquire(background, "k")
				if !assert.NoError(t, err) {
					return
				}
				if granted.Add(1) < locks {
					assert.Eventually(t, func() bool {
						return observer.ZCard(background, scripts.QueueKey("k")).Val() >= processes-1
					}, testTimeout, time.Millisecond)
				}
				assert.NoError(t, h.Release(background))
			}
		})
	}
	all.Wait()
	requests := server.Requests()["evalsha"] - int(retries.Load())
	require.Less(t, requests, locks*7/2, "with an enqueue of its own, each lock would take four")
}

// queueTheDead fills the queue of key with processes that have left a Cluster, where a release cannot tell that.
func queueTheDead(t *testing.T, s *redistest.Server, key string) {
	var dead []redis.Z
	for i := range 100 {
		dead = append(dead, redis.Z{Score: float64(i), Member: fmt.Sprint("c", scripts.ChannelPrefix, i)})
	}
	require.NoError(t, s.Client().ZAdd(background, scripts.QueueKey(key), dead...).Err())
	s.Do("PEXPIRE", scripts.QueueKey(key), time.Hour.Milliseconds())
}

// One node yields, one grants, and the third has not been found silent yet.
func TestAnAttemptThatYieldsDoesNotWaitForAHungNode(t *testing.T) {
	t.Parallel()
	servers := redistest.StartN(t, 3)
	yields := 0
	var hasGranted sync.Map // by node
	cfg := distlock.Config{TTL: time.Hour, NodeTimeout: time.Minute, Trace: &distlock.Trace{
		Waiting: func(e distlock.Event) {
			if e.Key == "k" {
				yields++
			}
		},
		Vote: func(e distlock.Event) {
			if e.Op == "acquire" && e.Vote.Outcome == distlock.Granted {
				hasGranted.Store(e.Vote.Server, true)
			}
		},
	}}
	l := newLocker(t, cfg, redistest.Clients(servers)...)
	// On a new quorum, an attempt would wait for a node whose age l has not learned yet, and for the end of each pause.
	for _, s := range servers {
		s.Await(func() bool {
			_, isKnown := hasGranted.Load(s.Addr())
			return tryOnce(l, "first") == nil && isKnown
		})
	}
	mustLock(t, newLocker(t, patientConfig(), redistest.Clients(servers)...), "other")
	go func() { _, _ = l.WaitForLock(background, "other", time.Hour) }() // it keeps l subscribed, until Close
	for _, s := range servers {
		s.Await(func() bool { return s.Do("EXISTS", scripts.QueueKey("other")) == int64(1) })
	}
	queueTheDead(t, servers[0], "k")
	servers[2].Freeze()
	defer servers[2].Thaw()
	for range 5 {
		require.NoError(t, lockOnce(l, "k"))
	}
	require.Positive(t, yields)
}

func TestAFreeLockIsTakenAlthoughDeadProcessesWaitForIt(t *testing.T) {
	t.Parallel()
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		var delays []time.Duration
		cfg := patientConfig()
		cfg.MaxRetries, cfg.RetryDelay, cfg.MaxRetryDelay = distlock.RetryForever, 0, 0
		cfg.Trace = &distlock.Trace{Waiting: func(e distlock.Event) { delays = append(delays, e.Delay) }}
		l := newLocker(t, cfg, redistest.Clients(servers)...)
		for _, s := range servers {
			queueTheDead(t, s, "k")
		}
		for range 50 {
			require.NoError(t, lockOnce(l, "k"))
			require.NoError(t, second(l.Inspect(background, "k"))) // it waits for all nodes
		}
		var waited time.Duration
		for _, d := range delays {
			waited += d
		}
		require.Less(t, waited, 250*time.Millisecond, "%v", delays)
	})
}

// A notified waiter would make its second attempt after 450 ms at the earliest.
func TestAWaiterThatMayNotSubscribeKeepsItsEarlyAttempts(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	mustLock(t, newLocker(t, patientConfig(), server.Client()), "k")
	server.Do("ACL", "SETUSER", "deaf", "on", ">pw", "~*", "+@all", "-subscribe")
	client := redis.NewClient(&redis.Options{Addr: server.Addr(), Username: "deaf", Password: "pw"})
	t.Cleanup(func() { _ = client.Close() })
	// One early attempt among many calls is enough, so a busy machine cannot fail the test.
	require.Eventually(t, func() bool {
		ctx, cancel := context.WithCancel(background)
		defer cancel()
		var began time.Time
		isEarly := false
		l := newLocker(t, distlock.Config{Trace: &distlock.Trace{Attempt: func(e distlock.Event) {
			switch e.Attempt {
			case 1:
				began = time.Now()
			case 2:
				isEarly = time.Since(began) < 400*time.Millisecond
				cancel()
			}
		}}}, client)
		_, _ = l.WaitForLock(ctx, "k", testTimeout)
		return isEarly
	}, testTimeout, time.Millisecond)
}
