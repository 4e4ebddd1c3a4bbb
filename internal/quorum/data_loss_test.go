package quorum_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// guarded returns a Config with a restart guard and a lease of 2 s.
func guarded(guard time.Duration) distlock.Config {
	return distlock.Config{
		TTL: 2 * time.Second, NodeTimeout: time.Second, RestartGuard: guard, MaxRetries: distlock.RetryForever,
		RetryDelay: 20 * time.Millisecond, MaxRetryDelay: 100 * time.Millisecond,
	}
}

// Two of three nodes restart without their data while a lock is held.
func TestWithoutAGuardOrTheRecoveryRestartsCanCauseTwoHolders(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 3)
		cfg := guarded(0)
		cfg.NoRecovery = true
		first, err := r.locker(cfg).Acquire(background, "k", distlock.WithTTL(time.Minute))
		require.NoError(t, err)
		r.requireEverywhere(first) // a late grant would set the key again
		for _, s := range r.servers[:2] {
			s.Kill()
			s.Restart()
		}
		second, err := newLocker(r.t, r.newClients(), cfg).WaitForLock(background, "k", time.Minute)
		require.NoError(t, err)
		require.True(t, first.IsHeld(), "without a guard there are two holders")
		require.Greater(t, second.FencingToken(), first.FencingToken(), "fencing tokens distinguish them")
	})
}

func TestARestartedNodeAbstainsUntilTheGuardHasPassed(t *testing.T) {
	const guard = 3 * time.Second
	for name, known := range map[string]bool{"known to the waiter": true, "unknown to the waiter": false} {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			r := newFixture(t, 3)
			time.Sleep(guard + 2*time.Second) // the uptime of a server needs real time
			holder := r.locker(guarded(guard))
			waiter := newLocker(r.t, r.newClients(), guarded(guard))
			if known {
				r.warmUp(waiter)
			}
			first, err := holder.Acquire(background, "k", distlock.WithAutoExtend())
			require.NoError(t, err)
			for i := range r.servers { // wait for late grants
				r.servers[i].Await(func() bool { return r.value(i) == first.Token() })
			}
			for _, s := range r.servers[:2] {
				s.Kill()
			}
			killed := time.Now()
			for _, s := range r.servers[:2] {
				s.Restart()
			}
			restarted := time.Now()

			_, err = waiter.TryAcquire(background, "k")
			require.ErrorIs(t, err, distlock.ErrUnavailable)
			require.ErrorContains(t, err, "grants locks again in")
			var failed *distlock.AcquisitionError
			require.ErrorAs(t, err, &failed)
			abstained := 0
			for _, v := range failed.Votes {
				if v.Outcome == distlock.Abstained {
					abstained++
				}
			}
			require.Equal(t, 2, abstained)

			second, err := waiter.WaitForLock(background, "k", time.Minute)
			require.NoError(t, err)
			require.False(t, first.IsHeld())
			require.GreaterOrEqual(t, time.Since(killed), guard, "no second holder before the guard has passed")
			t.Logf("acquired %v after the restart, with a guard of %v", time.Since(restarted).Round(time.Millisecond), guard)
			require.Greater(t, second.FencingToken(), first.FencingToken())
			require.NoError(t, second.Release(background))
		})
	}
}

func TestAWaiterRetriesWhenTheNodesVoteAgain(t *testing.T) {
	onEachSize(t, func(t *testing.T, r *fixture) { // the servers are new
		l := r.locker(distlock.Config{
			TTL: 3 * time.Second, RestartGuard: 3 * time.Second, NodeTimeout: 2500 * time.Millisecond,
			RetryDelay: time.Hour, MaxRetryDelay: time.Hour,
		})
		h, err := l.WaitForLock(background, "k", 20*time.Second)
		require.NoError(t, err)
		require.NoError(t, h.Release(background))
	})
}

// A node that lost its data may have granted the lock to another process since, and lost that too.
func TestARestartedNodeIsRepairedWhenItVotesAgain(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		const guard = 6 * time.Second
		r := newFixture(t, 3)
		l := r.locker(distlock.Config{TTL: guard, RestartGuard: guard, NodeTimeout: 2 * time.Second})
		var h *distlock.Handle
		require.Eventually(t, func() (held bool) { // the servers have just started
			var err error
			h, err = l.Acquire(background, "k", distlock.WithAutoExtend())
			return err == nil
		}, time.Minute, time.Millisecond)
		r.requireEverywhere(h) // one node may start to vote later than the others
		r.servers[0].Kill()
		restarted := time.Now()
		r.servers[0].Restart()
		before := h.Info().Extensions
		r.servers[0].Await(func() bool { return r.value(0) == h.Token() })
		require.GreaterOrEqual(t, time.Since(restarted), guard, "the repair waits for the guard")
		require.Greater(t, h.Info().Extensions, before, "the lease is renewed meanwhile")
		require.NoError(t, h.Release(background))
	})
}

func TestARepairedKeyLastsAsLongAsTheLease(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 3)
		h, err := r.locker(distlock.Config{TTL: time.Hour, NodeTimeout: 10 * time.Second}).Acquire(background, "k")
		require.NoError(t, err)
		r.requireEverywhere(h)
		r.servers[0].Do("flushall")
		require.NoError(t, h.Extend(background, time.Second))
		r.requireEverywhere(h)
		left := time.Duration(r.servers[0].Do("pttl", "k").(int64)) * time.Millisecond
		require.True(t, time.Now().Add(left).After(h.ValidUntil()))
		require.NoError(t, h.Release(background))
	})
}

func TestAReleaseSucceedsWithALostKeyAndANodeDown(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 3)
		h, err := r.locker(generous).Acquire(background, "k")
		require.NoError(t, err)
		r.requireEverywhere(h)
		r.servers[0].Do("flushall")
		r.servers[1].Kill()
		require.NoError(t, h.Release(background), "two of three nodes do not have the key")
		require.Empty(t, r.value(2))
	})
}

func TestANodeThatMissedTheReleaseGetsItWhenItAnswers(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 3)
		l := r.locker(distlock.Config{TTL: time.Hour, MaxRetries: distlock.RetryForever, NodeTimeout: 2 * time.Second})
		h, err := l.Acquire(background, "k")
		require.NoError(t, err)
		r.requireEverywhere(h)
		r.proxies[2].HoldAll() // requests are lost
		require.NoError(t, h.Release(background))
		require.Equal(t, h.Token(), r.value(2))
		r.proxies[2].Heal()
		r.requireGone()
	})
}

// TestIsLockedWithANodeInError has five nodes. One returns an error and one has a key. The other
// three report that the lock is free, so the slowest of them must be waited for.
func TestIsLockedWithANodeInError(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 5)
		l := r.locker(generous)
		r.servers[0].Do("set", "k", "another", "px", 60000)
		r.servers[4].Do("hset", "k", "a", "b")
		r.proxies[3].Delay(5 * time.Millisecond)
		for range 20 {
			locked, err := l.IsLocked(background, "k")
			require.NoError(t, err)
			require.False(t, locked)
		}
	})
}

func TestAKeyOnAMinorityIsNotALock(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 3)
		l := r.locker(generous)
		r.servers[0].Do("set", "k", "another", "px", 60000)
		locked, err := l.IsLocked(background, "k")
		require.NoError(t, err)
		require.False(t, locked)
		status, err := l.Inspect(background, "k") // waits for all
		require.NoError(t, err)
		require.False(t, status.Locked)

		r.servers[2].Kill()                                          // it may have the key, too
		short := r.locker(distlock.Config{NodeTimeout: time.Second}) // waits for the timeout
		_, err = short.IsLocked(background, "k")
		require.ErrorIs(t, err, distlock.ErrUnavailable)
		status, err = short.Inspect(background, "k")
		require.ErrorIs(t, err, distlock.ErrUnavailable)
		require.Len(t, status.Votes, 3)

		r.servers[0].Do("del", "k")
		locked, err = l.IsLocked(background, "k")
		require.NoError(t, err)
		require.False(t, locked)
	})
}
