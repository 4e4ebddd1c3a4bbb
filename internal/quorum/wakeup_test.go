package quorum_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/quorum"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

// Each node has its own queue of waiting processes, so a notification from one node must wake a process.
// Without one, the process polls after an hour.
func TestAReleaseWakesAnotherProcess(t *testing.T) {
	for name, reporting := range map[string]int{"reported by all nodes": 3, "reported by one node": 1} {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			r := newFixture(t, 3)
			cfg := distlock.Config{
				TTL: time.Hour, NodeTimeout: 10 * time.Second,
				MaxRetries: distlock.RetryForever, RetryDelay: time.Hour, MaxRetryDelay: time.Hour,
			}
			h, err := r.locker(cfg).Acquire(background, "k")
			require.NoError(t, err)
			r.requireEverywhere(h)
			other := newLocker(r.t, r.newClients(), cfg)
			acquired := make(chan error)
			go func() {
				ctx, cancel := context.WithTimeout(background, 10*time.Second)
				defer cancel()
				_, err := other.Acquire(ctx, "k")
				acquired <- err
			}()
			for i, s := range r.servers {
				s.Await(func() bool { return s.Do("exists", "{k}:queue") == int64(1) })
				if i >= reporting {
					s.Do("del", "{k}:queue")
				}
			}
			require.NoError(t, h.Release(background))
			require.NoError(t, <-acquired)
		})
	}
}

// Nodes that resume after a pause execute several releases each, and their notifications mix.
func TestAMajorityThatReportsOneReleaseWakesInAnyOrder(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		nodes  int
		tokens string
		wakes  int
	}{
		{3, "a a a", 1},
		{3, "a b a", 1},
		{3, "a b c a b c a b c", 3},
		{3, "a b c", 0},
		{5, "a b a b", 0},
		{5, "a b a b a", 1},
	} {
		wakes := 0
		notify, stop := quorum.Wakeup(c.nodes, func(released bool) {
			require.True(t, released)
			wakes++
		})
		for token := range strings.FieldsSeq(c.tokens) {
			notify(token)
		}
		stop()
		for range c.nodes {
			notify("after the stop")
		}
		require.Equal(t, c.wakes, wakes, "%d nodes report %s", c.nodes, c.tokens)
	}
}

func TestAQueuedProcessDoesNotEnterAgainAfterEachPoll(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		for _, nodes := range []int{1, 3} {
			r := newFixture(t, nodes)
			for _, s := range r.servers {
				s.Do("SET", "k", "another", "PX", time.Hour.Milliseconds())
			}
			cfg := generous
			cfg.MaxRetries, cfg.RetryDelay, cfg.MaxRetryDelay = distlock.RetryForever, 4*time.Millisecond, 4*time.Millisecond
			l := newLocker(r.t, r.newClients(), cfg)
			ctx, cancel := context.WithCancel(background)
			ended := make(chan error, 1)
			go func() {
				_, err := l.Acquire(ctx, "k")
				ended <- err
			}()
			for _, s := range r.servers {
				s.Await(func() bool { return s.Do("EXISTS", scripts.QueueKey("k")) == int64(1) })
			}
			node, began := r.servers[0], time.Now()
			node.ForgetRequests()
			node.Await(func() bool { return node.Requests()["evalsha"] >= 50 })
			entries := node.Requests()["zadd"]
			require.LessOrEqual(t, entries, 10+int(time.Since(began)/(250*time.Millisecond)), "of 50 requests")
			cancel()
			require.ErrorIs(t, <-ended, context.Canceled)
		}
	})
}

func TestAProcessThatHasLostItsEntryIsNotifiedAgainAfterAPoll(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 3)
		h, err := r.locker(longTimeout).Acquire(background, "k")
		require.NoError(t, err)
		r.requireEverywhere(h)
		cfg := generous
		cfg.RetryDelay, cfg.MaxRetryDelay = 20*time.Millisecond, 20*time.Millisecond
		waiter, acquired := newLocker(r.t, r.newClients(), cfg), make(chan error, 1)
		go func() {
			_, err := waiter.WaitForLock(background, "k", time.Minute)
			acquired <- err
		}()
		for range 2 {
			for _, s := range r.servers {
				s.Await(func() bool { return s.Do("DEL", scripts.QueueKey("k")) == int64(1) })
			}
		}
		require.NoError(t, h.Release(background))
		require.NoError(t, <-acquired)
	})
}
