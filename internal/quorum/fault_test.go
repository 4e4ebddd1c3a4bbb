package quorum_test

import (
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestATieFailsSoonAndBothCallersProceed(t *testing.T) {
	for _, n := range []int{2, 4} {
		redistest.RunVirtual(t, fmt.Sprint(n), func(t *testing.T) {
			r := newFixture(t, n)
			l := r.locker(longTimeout)
			r.warmUp(l)
			for i := range n / 2 {
				r.servers[i].Do("set", "k", "another", "px", 60000)
			}
			took := redistest.Took(t, func() {
				_, err := l.TryAcquire(background, "k")
				require.ErrorIs(t, err, distlock.ErrHeld)
			})
			require.LessOrEqual(t, took, 510*time.Millisecond, "a split vote is tried again for half a second")
			for i := n / 2; i < n; i++ {
				r.servers[i].Await(func() bool { return r.value(i) == "" }) // the minority is released
			}
			r.expire()

			var wg sync.WaitGroup
			for range 2 {
				l := newLocker(r.t, r.newClients(), distlock.Config{
					MaxRetries: distlock.RetryForever, RetryDelay: 5 * time.Millisecond, MaxRetryDelay: 50 * time.Millisecond,
					NodeTimeout: generous.NodeTimeout,
				})
				wg.Go(func() {
					for range 20 {
						h, err := l.WaitForLock(background, "k", time.Minute)
						if err != nil {
							t.Error(err)
							return
						}
						if err := h.Release(background); err != nil {
							t.Error(err)
						}
					}
				})
			}
			wg.Wait()
		})
	}
}

func TestAReleaseWhoseReplyWasLostSucceeds(t *testing.T) {
	onEachSize(t, func(t *testing.T, r *fixture) {
		l := r.locker(distlock.Config{NodeTimeout: 3 * time.Second})
		r.warmUp(l)
		h, err := l.Acquire(background, "k")
		require.NoError(t, err)
		for _, p := range r.proxies {
			p.DropNextReply()
		}
		taken := make(chan *distlock.Handle)
		go func() { // takes the key between the two copies of the release
			next, err := newLocker(r.t, r.newClients(), distlock.Config{
				RetryDelay: time.Millisecond, MaxRetryDelay: time.Millisecond, NodeTimeout: generous.NodeTimeout,
			}).WaitForLock(background, "k", time.Minute)
			if err != nil {
				t.Error(err)
			}
			taken <- next
		}()
		require.NoError(t, h.Release(background), "the library retries")
		require.NoError(t, (<-taken).Release(background))

		h, err = l.Acquire(background, "k")
		require.NoError(t, err)
		for _, p := range r.proxies {
			p.HoldReplies()
		}
		require.ErrorIs(t, h.Release(background), distlock.ErrUnavailable)
		for _, p := range r.proxies {
			p.Heal()
		}
		require.NoError(t, h.Release(background), "the caller retries")
		r.requireGone()
	})
}

func TestAWaiterGetsTheLockWhenRedisIsBack(t *testing.T) {
	onEachSize(t, func(t *testing.T, r *fixture) {
		var retries atomic.Bool
		l := newLocker(r.t, r.newClients(), distlock.Config{
			MaxRetryDelay: 200 * time.Millisecond, NodeTimeout: generous.NodeTimeout,
			Trace: &distlock.Trace{Waiting: func(distlock.Event) { retries.Store(true) }},
		})
		r.warmUp(l)
		retries.Store(false)
		for _, s := range r.servers {
			s.Kill()
		}
		got := make(chan error, 1)
		go func() {
			h, err := l.WaitForLock(background, "k", time.Minute)
			if err == nil {
				err = h.Release(background)
			}
			got <- err
		}()
		// Restart only after an attempt has failed: go-redis hides a short outage by dialing again.
		require.Eventually(t, func() bool { return retries.Load() || len(got) > 0 }, time.Minute, time.Millisecond)
		for _, s := range r.servers {
			s.Restart()
		}
		require.NoError(t, <-got)
	})
}

func TestABadDurationIsRefusedAndNothingIsWritten(t *testing.T) {
	onEachSize(t, func(t *testing.T, r *fixture) {
		l := r.locker(distlock.Config{TTL: time.Minute, RestartGuard: time.Minute})
		for _, ttl := range []time.Duration{500 * time.Microsecond, 0, -time.Second, time.Hour, math.MaxInt64, math.MinInt64} {
			_, err := l.Acquire(background, "k", distlock.WithTTL(ttl))
			require.ErrorIs(t, err, distlock.ErrInvalidArgument, ttl)
		}
		for _, s := range r.servers {
			require.Zero(t, s.Do("dbsize"))
		}
	})
}

func TestTokensAreComparedInFull(t *testing.T) {
	onEachSize(t, func(t *testing.T, r *fixture) {
		for _, alter := range []func(string) string{
			func(token string) string { return token + "2" },
			func(token string) string { return token[:len(token)-1] },
			func(string) string { return "" },
		} {
			h, err := r.locker(generous).Acquire(background, "k")
			require.NoError(t, err)
			for _, s := range r.servers {
				s.Do("set", "k", alter(h.Token()), "px", 60000)
			}
			require.ErrorIs(t, h.Extend(background, 0), distlock.ErrLost)
			require.ErrorIs(t, h.Release(background), distlock.ErrLost)
			for i, s := range r.servers {
				require.EqualValues(t, 1, s.Do("exists", "k"), "node %d", i)
			}
			r.expire()
		}
	})
}

func TestAKeyDeletedByHandOnAMajorityIsLostWithinHalfATTL(t *testing.T) {
	onEachSize(t, func(t *testing.T, r *fixture) {
		cfg := distlock.Config{TTL: 12 * time.Second, NodeTimeout: 4 * time.Second}
		h, err := r.locker(cfg).Acquire(background, "k", distlock.WithAutoExtend())
		require.NoError(t, err)
		r.requireEverywhere(h)
		for _, s := range r.servers[:len(r.servers)/2+1] {
			s.Do("del", "k")
		}
		before := h.Info().Extensions
		<-h.Done()
		var lost *distlock.InvalidLockError
		require.ErrorAs(t, h.Err(), &lost)
		require.ErrorIs(t, lost, distlock.ErrLost)
		require.Equal(t, "extend", lost.Op, "it is found by an extension, not by the expiry")
		require.Equal(t, before, h.Info().Extensions, "by the first renewal after the deletion")
		require.ErrorIs(t, h.Release(background), distlock.ErrLost)
		r.requireGone()
	})
}
