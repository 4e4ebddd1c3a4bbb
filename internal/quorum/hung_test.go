package quorum_test

import (
	"context"
	"fmt"
	"runtime/pprof"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestAHungMinorityIsNotWaitedFor(t *testing.T) {
	for name, c := range map[string]struct{ nodes, hung int }{
		"one of three": {3, 1}, "one of five": {5, 1}, "two of five": {5, 2},
	} {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			r := newFixture(t, c.nodes)
			l := r.locker(longTimeout)
			r.warmUp(l)
			for i := range c.hung {
				r.freeze(i)
			}
			for range 20 {
				requirePrompt(t, func() {
					h, err := l.Acquire(background, "k")
					require.NoError(t, err)
					require.NoError(t, h.Extend(background, 0))
					locked, err := l.IsLocked(background, "k")
					require.NoError(t, err)
					require.True(t, locked)
					require.NoError(t, h.Release(background))
				})
			}
			for i := range c.hung {
				r.thaw(i)
			}
			r.requireGone()
		})
	}
}

func TestAHungMajorityCostsTheNodeTimeoutAndKeepsNoKey(t *testing.T) {
	onEachSize(t, func(t *testing.T, r *fixture) {
		l := r.locker(distlock.Config{TTL: time.Hour, NodeTimeout: 200 * time.Millisecond, MaxRetries: distlock.NoRetries}) // no key expires
		r.warmUp(l)
		hung := make([]int, len(r.servers)/2+1)
		for i := range hung {
			hung[i] = i
		}
		r.freeze(hung...)
		for range 3 { // on open connections, and on new ones
			start := time.Now()
			_, err := l.Acquire(background, "k")
			require.ErrorIs(t, err, distlock.ErrUnavailable)
			require.ErrorContains(t, err, "within 200ms")
			require.LessOrEqual(t, time.Since(start), 4*200*time.Millisecond)
		}
		for i := len(hung); i < len(r.servers); i++ {
			r.servers[i].Await(func() bool { return r.value(i) == "" }) // the others still hang
		}
		r.thaw(hung...)
		r.requireGone()
	})
}

func TestCancelledWaitsOnHungNodesLeaveNothingBehind(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 5)
		l := newLocker(r.t, r.newClients(), distlock.Config{MaxRetries: distlock.RetryForever, RetryDelay: 10 * time.Millisecond})
		r.warmUp(l)
		r.freeze(0, 1, 2)
		var wg sync.WaitGroup
		for range 500 {
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(background, 300*time.Millisecond)
				defer cancel()
				_, err := l.Acquire(ctx, "k")
				if err == nil {
					t.Error("acquired on two of five")
				}
			})
		}
		wg.Wait()
		start := time.Now()
		_ = l.Close() // requests to the frozen nodes may still be in flight
		require.LessOrEqual(t, time.Since(start), 2*time.Second)
		time.Sleep(20 * time.Second) // go-redis gives up its requests
		var stacks strings.Builder
		require.NoError(t, pprof.Lookup("goroutine").WriteTo(&stacks, 1))
		require.NotRegexp(t, `distlock(/internal/(lease|queue|quorum|node|transport))?\.`, stacks.String())
		r.thaw(0, 1, 2)
	})
}

// TestALateReleaseWakesWaiters releases a lock while all nodes hang. They execute the release when
// they resume. That must wake a waiter in the same process and in another one.
func TestALateReleaseWakesWaiters(t *testing.T) {
	for _, n := range []int{1, 3} {
		testLateRelease(t, fmt.Sprint("nodes=", n), n, func(r *fixture, cfg distlock.Config, _ *distlock.Locker) *distlock.Locker {
			cfg.NodeTimeout = 10 * time.Second
			return newLocker(r.t, r.newClients(), cfg)
		})
		testLateRelease(t, fmt.Sprint("nodes=", n, ",the same Locker"), n, func(_ *fixture, _ distlock.Config, l *distlock.Locker) *distlock.Locker {
			return l
		})
	}
}

func testLateRelease(t *testing.T, name string, n int, newWaiter func(*fixture, distlock.Config, *distlock.Locker) *distlock.Locker) {
	redistest.RunVirtual(t, name, func(t *testing.T) {
		r := newFixture(t, n)
		cfg := distlock.Config{TTL: time.Hour, MaxRetries: distlock.RetryForever, RetryDelay: time.Hour, MaxRetryDelay: time.Hour}
		l := r.locker(cfg)
		var h *distlock.Handle
		require.Eventually(t, func() bool { // Acquire would wait for an hour after a late reply
			var err error
			h, err = l.TryAcquire(background, "k")
			return err == nil
		}, time.Minute, time.Millisecond)
		r.requireEverywhere(h)
		waiter := newWaiter(r, cfg, l)
		got := make(chan error)
		go func() {
			ctx, cancel := context.WithTimeout(background, 30*time.Second)
			defer cancel()
			_, err := waiter.Acquire(ctx, "k")
			got <- err
		}()
		for i, s := range r.servers {
			s.Await(func() bool { return s.Do("exists", "{k}:queue") == int64(1) })
			r.freeze(i)
		}
		require.ErrorIs(t, h.Release(background), distlock.ErrUnavailable)
		time.Sleep(time.Second) // the waiter's attempts fail meanwhile
		for i := range r.servers {
			r.thaw(i)
		}
		require.NoError(t, <-got)
	})
}
