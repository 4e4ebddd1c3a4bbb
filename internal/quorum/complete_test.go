package quorum_test

import (
	"context"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/test/redistest"
)

// lockEverywhere acquires the lock "k" on n nodes, and waits until each of them has granted it.
func lockEverywhere(t *testing.T, n int) ([]*redistest.Mini, *distlock.Locker, *distlock.Handle) {
	t.Helper()
	servers, clients := redistest.Minis(t, n)
	l := newLocker(t, clients, distlock.Config{NodeTimeout: 10 * time.Second})
	h, err := l.Acquire(context.Background(), "k")
	require.NoError(t, err)
	for _, s := range servers {
		require.Eventually(t, func() bool { return s.Exists("k") }, time.Minute, time.Millisecond)
	}
	return servers, l, h
}

// A node without the key counts for a release. It must not count for a success, because it grants the lock to the next
// caller.
func TestASuccessCountsOnlyIfAMajorityHasRecordedIt(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers, l, h := lockEverywhere(t, 3)
		servers[0].Del("k")
		servers[1].SetError("LOADING Redis is loading the dataset in memory")
		require.ErrorIs(t, h.Complete(context.Background(), time.Hour), distlock.ErrUnavailable)
		servers[1].SetError("")
		require.NoError(t, h.Complete(context.Background(), time.Hour))
		_, err := l.TryAcquire(context.Background(), "k")
		require.ErrorIs(t, err, distlock.ErrCompleted)
	})
}

// Two of five nodes lacked the lock of a run that succeeded. They get the success, so that any two nodes may lose it.
func TestASuccessReachesTheNodesThatLackedTheLock(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers, l, h := lockEverywhere(t, 5)
		servers[0].Del("k")
		servers[1].Del("k")
		require.NoError(t, h.Complete(context.Background(), time.Hour))
		for _, s := range servers {
			require.Eventually(t, func() bool {
				found, err := s.Get("k")
				return err == nil && found == h.Token()+"/completed" && s.TTL("k") > 50*time.Minute
			}, 20*time.Second, time.Millisecond)
		}
		servers[3].Del("k")
		servers[4].Del("k")
		ran, err := l.Once(context.Background(), "k", time.Hour, func(context.Context) error { return nil })
		require.NoError(t, err)
		require.False(t, ran)
	})
}

// A node that may not vote yet after a restart gets the success too, so that the next node can restart.
func TestASuccessReachesANodeThatAbstains(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 3)
		cfg := guarded(4 * time.Second)
		cfg.TTL = 4 * time.Second
		l := r.locker(cfg)
		h, err := l.WaitForLock(background, "k", time.Minute, distlock.WithAutoExtend()) // once the new servers vote
		require.NoError(t, err)
		require.NoError(t, h.Complete(background, time.Hour))
		r.servers[0].Kill()
		r.servers[0].Restart()
		ran, err := l.Once(background, "k", time.Hour, func(context.Context) error { return nil })
		require.NoError(t, err)
		require.False(t, ran)
		r.servers[0].Await(func() bool { return r.value(0) == h.Token()+"/completed" })
	})
}

// Two of four nodes lose the key after a success. The other two still refuse the lock, so the job cannot run again.
func TestASuccessOnHalfTheNodesCounts(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers, l, h := lockEverywhere(t, 4)
		require.NoError(t, h.Complete(context.Background(), time.Hour))
		value := ""
		for _, s := range servers {
			require.Eventually(t, func() bool {
				found, err := s.Get("k")
				value = found
				return err == nil && found != h.Token()
			}, time.Minute, time.Millisecond)
		}
		servers[0].Del("k")
		servers[1].Del("k")

		ran, err := l.Once(context.Background(), "k", time.Hour, func(context.Context) error { return nil })
		require.NoError(t, err)
		require.False(t, ran)
		for _, s := range servers { // the others get it again
			require.Eventually(t, func() bool {
				found, err := s.Get("k")
				return err == nil && found == value
			}, time.Minute, time.Millisecond)
		}
	})
}

// A run was longer than its period, so the lock is free. Node 2 did not record the success, or only an earlier one, and
// node 1, which did, is slower to answer than the others.
func TestAWaitingCallerLearnsOfASuccessThatASlowNodeDecides(t *testing.T) {
	redistest.RunVirtual(t, "the first success", func(t *testing.T) { learnOfASuccess(t, false) })
	redistest.RunVirtual(t, "after an earlier one", func(t *testing.T) { learnOfASuccess(t, true) })
}

func learnOfASuccess(t *testing.T, earlier bool) {
	t.Helper()
	servers := redistest.StartN(t, 3)
	lossy, slow := redistest.NewProxy(t, servers[2].Addr()), redistest.NewProxy(t, servers[1].Addr())
	worker := newLocker(t, []redis.UniversalClient{servers[0].Client(), servers[1].Client(), lossy.Client()},
		distlock.Config{NodeTimeout: 2 * time.Second})
	waits := make(chan struct{}, 1000)
	waiter := newLocker(t, []redis.UniversalClient{servers[0].Client(), slow.Client(), servers[2].Client()}, distlock.Config{
		NodeTimeout: 10 * time.Second, TTL: time.Minute,
		Trace: &distlock.Trace{Waiting: func(distlock.Event) { waits <- struct{}{} }},
	})
	lock := func() *distlock.Handle {
		h, err := worker.WaitForLock(t.Context(), "k", time.Minute)
		require.NoError(t, err)
		for _, s := range servers {
			// A node that still had the earlier success has refused the lock. An extension repairs it.
			s.Await(func() bool { return s.Do("GET", "k") == h.Token() || h.Extend(t.Context(), 0) != nil })
		}
		require.NoError(t, h.Err())
		return h
	}
	if earlier {
		require.NoError(t, lock().Complete(t.Context(), time.Millisecond))
		for _, s := range servers {
			s.Await(func() bool { return s.Do("EXISTS", "{k}:success") == int64(1) })
		}
	}
	h := lock()
	slow.Delay(20 * time.Millisecond)

	ran := make(chan bool)
	go func() {
		here, err := waiter.Once(context.Background(), "k", time.Hour, func(context.Context) error { return nil })
		assert.NoError(t, err)
		ran <- here
	}()
	<-waits
	lossy.HoldAll()
	servers[2].Do("DEL", "k")
	require.NoError(t, h.Complete(t.Context(), time.Millisecond))
	require.False(t, <-ran)
	lossy.Heal()
	lossy.Reset() // so that Close has nothing to wait for
}

// A run was longer than its period. Only one of three nodes has recorded its success when a waiting caller gets the lock
// there and on a node that lacked it. The third one records the success later, so the run has succeeded.
func TestAWaitingCallerLearnsOfASuccessThatIsBeingRecorded(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers := redistest.StartN(t, 3)
		slow := redistest.NewProxy(t, servers[1].Addr())
		worker := newLocker(t, []redis.UniversalClient{servers[0].Client(), slow.Client(), servers[2].Client()},
			distlock.Config{NodeTimeout: 10 * time.Second, TTL: time.Minute})
		waits := make(chan struct{}, 1000)
		waiter := newLocker(t, redistest.Clients(servers), distlock.Config{
			NodeTimeout: 10 * time.Second, TTL: time.Minute,
			Trace: &distlock.Trace{Waiting: func(distlock.Event) { waits <- struct{}{} }},
		})
		h, err := worker.Acquire(t.Context(), "k")
		require.NoError(t, err)
		for _, s := range servers {
			s.Await(func() bool { return s.Do("GET", "k") == h.Token() })
		}

		ran, completed := make(chan bool), make(chan error)
		go func() {
			here, err := waiter.Once(context.Background(), "k", time.Hour, func(context.Context) error { return nil })
			assert.NoError(t, err)
			ran <- here
		}()
		<-waits
		slow.HoldAll()
		servers[2].Do("DEL", "k")
		go func() { completed <- h.Complete(context.Background(), time.Millisecond) }()
		require.False(t, <-ran)
		slow.Heal()
		slow.Reset() // so that the request is sent again
		require.NoError(t, <-completed)
	})
}

func TestALossToARunThatSucceededDoesNotWaitForAHungNode(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 3)
		l := r.locker(longTimeout)
		h, err := l.Acquire(background, "k")
		require.NoError(t, err)
		r.requireEverywhere(h)
		success := owner.Completed(owner.Token("", owner.NewID(true)))
		for _, s := range r.servers[:2] {
			s.Do("SET", "k", success, "EX", 3600)
		}
		r.freeze(2)
		requirePrompt(t, func() { require.ErrorIs(t, h.Extend(background, 0), distlock.ErrLost) })
	})
}
