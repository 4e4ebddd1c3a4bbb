package quorum_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

// longLease has a node timeout that is longer than any test.
var longLease = distlock.Config{TTL: time.Minute, NodeTimeout: 25 * time.Second, RetryDelay: time.Millisecond, NoWakeups: true}

func TestASplitVoteDoesNotWaitForANodeThatWasSilentBefore(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 3)
		cfg := longLease
		silent, markSilent := context.WithCancel(background)
		defer markSilent()
		cfg.Trace = &distlock.Trace{Vote: func(e distlock.Event) {
			if e.Vote.Outcome == distlock.Unreachable {
				markSilent()
			}
		}}
		l := r.locker(cfg)
		r.freeze(2)
		h, err := l.TryAcquire(background, "warm", distlock.WithTTL(2*time.Second)) // TryAcquire waits up to half the TTL for the frozen node
		require.NoError(t, err)
		<-silent.Done()
		_ = h.Release(background) // the lease may have ended

		r.servers[1].Do("SET", "k", "another", "PX", time.Minute.Milliseconds())
		start := time.Now()
		_, err = l.TryAcquire(background, "k")
		require.ErrorIs(t, err, distlock.ErrHeld)
		require.Less(t, time.Since(start), cfg.NodeTimeout/2)
	})
}

// TestAnOrphanedKeyAndASlowNodeDoNotBlockTheLock has an orphaned key on one node. The lock can be
// acquired on the other two if the slow one is waited for.
func TestAnOrphanedKeyAndASlowNodeDoNotBlockTheLock(t *testing.T) {
	for name, left := range map[string]time.Duration{"older": 50 * time.Second, "of a longer lease": time.Hour} {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			r := newFixture(t, 3)
			cfg := longLease
			cfg.NoWakeups = false // as by default
			l := r.locker(cfg)
			r.servers[1].Do("SET", "k", "orphaned", "PX", left.Milliseconds())
			r.proxies[2].Delay(50 * time.Millisecond)
			h, err := l.WaitForLock(background, "k", 15*time.Second)
			require.NoError(t, err)
			require.NoError(t, h.Release(background))
		})
	}
}

// TestAFreeLockThatCannotBeGrantedCausesNoHotLoop has a majority that reports a free lock, but one
// of its nodes cannot grant it. Each failed attempt releases keys, which notifies the other waiters.
func TestAFreeLockThatCannotBeGrantedCausesNoHotLoop(t *testing.T) {
	tier.Slow(t)
	for _, of := range []struct{ nodes, waiters int }{{3, 1}, {3, 5}, {4, 5}} {
		redistest.RunVirtual(t, fmt.Sprintf("%d on %d nodes", of.waiters, of.nodes), func(t *testing.T) {
			r, waiters := newFixture(t, of.nodes), of.waiters
			r.servers[0].Do("SET", "k", "orphaned", "PX", time.Minute.Milliseconds())
			r.servers[2].Do("LPUSH", "{k}:fence", "malformed")
			var attempts atomic.Int64
			var waiting sync.WaitGroup
			for range waiters {
				ctx, cancel := context.WithCancel(t.Context())
				waitTwoSeconds := sync.OnceFunc(func() { time.AfterFunc(2*time.Second, cancel) })
				cfg := generous
				cfg.Trace = &distlock.Trace{Waiting: func(e distlock.Event) {
					attempts.Add(1)
					if errors.Is(e.Err, distlock.ErrHeld) {
						waitTwoSeconds()
					}
				}}
				l := newLocker(r.t, r.newClients(), cfg)
				waiting.Go(func() {
					_, err := l.WaitForLock(ctx, "k", time.Minute)
					assert.ErrorIs(t, err, context.Canceled, "no attempt has found the lock held")
				})
			}
			waiting.Wait()
			require.Less(t, attempts.Load(), 60*int64(waiters)) // a hot loop would make one each millisecond
		})
	}
}
