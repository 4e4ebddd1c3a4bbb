package locker_test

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
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/test/tier"
)

func TestBackoffDoublesAndIsRandom(t *testing.T) {
	nominal := []time.Duration{100, 200, 400, 800, 1000, 1000}
	below := make([]bool, len(nominal)) // a delay in the lower half of its range was seen
	above := make([]bool, len(nominal))
	for range 60 {
		tier.Seeded(t, func(t *testing.T) {
			l, store := newLocker(t, distlock.Config{MaxRetries: len(nominal), MaxRetryDelay: time.Second})
			store.lockAsOther("k", 24*time.Hour)
			_, err := l.Acquire(context.Background(), "k")
			require.ErrorIs(t, err, distlock.ErrHeld)
			calls := store.requests("acquire")
			for i, n := range nominal {
				n *= time.Millisecond
				wait := calls[i+1].at.Sub(calls[i].at)
				require.LessOrEqual(t, wait, n)
				require.GreaterOrEqual(t, wait, n/2)
				below[i] = below[i] || wait < 3*n/4
				above[i] = above[i] || wait > 3*n/4
			}
		})
	}
	require.NotContains(t, below, false, "delays are random")
	require.NotContains(t, above, false, "delays are random")
}

func TestATinyRetryDelayIsNoHotLoop(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{RetryDelay: 10 * time.Microsecond, MaxRetryDelay: 10 * time.Microsecond})
		store.lockAsOther("k", time.Hour)
		_, err := l.WaitForLock(t.Context(), "k", 100*time.Millisecond)
		require.ErrorIs(t, err, distlock.ErrHeld)
		require.LessOrEqual(t, len(store.requests("acquire")), 101)
	})
}

// countingContext is a context that counts the calls of Err.
type countingContext struct {
	context.Context
	calls atomic.Int64
}

func (c *countingContext) Err() error {
	c.calls.Add(1)
	return c.Context.Err()
}

func TestATinyRetryDelayIsNoHotLoopBehindASlowAttempt(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{RetryDelay: 10 * time.Microsecond, MaxRetries: 1})
		store.setDelay("acquire", 100*time.Millisecond)
		ctx := &countingContext{Context: background}
		c := newWaiters(t, l)
		c.join(background, 0, 0)
		c.join(ctx, 1, 0)
		c.done.Wait()
		require.Equal(t, []int{0, 1}, c.served)
		require.Less(t, ctx.calls.Load(), int64(250))
	})
}

func TestBackoffEndsWithTheOwnersLease(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{RetryDelay: time.Hour, MaxRetryDelay: time.Hour})
		store.lockAsOther("k", 7*time.Second)
		start := time.Now()
		h, err := l.Acquire(context.Background(), "k")
		require.NoError(t, err)
		require.InDelta(t, 7*time.Second, time.Since(start), float64(2*time.Millisecond))
		require.NoError(t, h.Release(context.Background()))
	})
}

// A quorumStore is the Store of one process over several nodes in memory. Each node has a
// latency of its own for this process.
type quorumStore struct {
	*fakeStore // for the other methods
	nodes      []*voter
	latency    []time.Duration // one way
}

// A voter is the state of one node.
type voter struct {
	mu    sync.Mutex
	owner string
}

func (v *voter) set(token string) (owner string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.owner == "" {
		v.owner = token
	}
	return v.owner
}

func (v *voter) delete(token string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.owner == token {
		v.owner = ""
	}
}

// each sends a request to every node, where it calls f, and waits for all answers.
func (s *quorumStore) each(f func(i int, v *voter)) {
	var all sync.WaitGroup
	for i, v := range s.nodes {
		all.Go(func() {
			time.Sleep(s.latency[i])
			f(i, v)
			time.Sleep(s.latency[i])
		})
	}
	all.Wait()
}

func (s *quorumStore) Acquire(_ context.Context, req backend.AcquireRequest) backend.AcquireResult {
	owners := make([]string, len(s.nodes))
	s.each(func(i int, v *voter) { owners[i] = v.set(req.Token) })
	votes := make(map[string]int)
	winner := ""
	for _, owner := range owners {
		if votes[owner]++; votes[owner] > votes[winner] {
			winner = owner
		}
	}
	res := backend.AcquireResult{Decision: backend.Decision{Verdict: backend.Denied, Votes: make([]backend.Vote, len(s.nodes))}}
	res.Split = 2*votes[winner] <= len(s.nodes)
	if winner == req.Token && !res.Split {
		return backend.AcquireResult{Decision: backend.Decision{Verdict: backend.Agreed}, FencingToken: req.FencingHint}
	}
	s.each(func(_ int, v *voter) { v.delete(req.Token) })
	return res
}

func (s *quorumStore) Release(_ context.Context, req backend.ReleaseRequest) backend.ReleaseResult {
	s.each(func(_ int, v *voter) { v.delete(req.Token) })
	return backend.ReleaseResult{Decision: backend.Decision{Verdict: backend.Agreed}}
}

// openQuorum returns n Lockers over three nodes. Each is close to one of them and rtt/2 away
// from the others.
func openQuorum(t *testing.T, n int, rtt time.Duration, cfg distlock.Config) []*distlock.Locker {
	nodes := []*voter{{}, {}, {}}
	lockers := make([]*distlock.Locker, n)
	for i := range lockers {
		latency := []time.Duration{rtt / 2, rtt / 2, rtt / 2}
		latency[i%3] = 0
		var err error
		lockers[i], err = assemble.Locker(&quorumStore{newFakeStore(), nodes, latency}, cfg)
		require.NoError(t, err)
	}
	return lockers
}

// Each caller gets the vote of the closest node, so all first attempts fail.
func TestOneOfSeveralCallersThatStartTogetherGetsTheLock(t *testing.T) {
	for _, callers := range []int{2, 3, 5, 10} {
		for _, rtt := range []time.Duration{200 * time.Microsecond, 2 * time.Millisecond, 10 * time.Millisecond} {
			t.Run(fmt.Sprintf("%d callers, %v", callers, rtt), func(t *testing.T) {
				for range 100 {
					tier.Seeded(t, func(t *testing.T) { tryTogether(t, callers, rtt) })
				}
			})
		}
	}
}

func tryTogether(t *testing.T, callers int, rtt time.Duration) {
	start := time.Now()
	var winners atomic.Int32
	var all sync.WaitGroup
	for _, l := range openQuorum(t, callers, rtt, distlock.Config{}) {
		all.Go(func() {
			_, err := l.TryAcquire(t.Context(), "k")
			if err == nil {
				winners.Add(1)
			} else if !errors.Is(err, distlock.ErrHeld) {
				t.Error(err)
			}
		})
	}
	all.Wait()
	require.EqualValues(t, 1, winners.Load())
	require.Less(t, time.Since(start), 250*time.Millisecond, "NodeTimeout and an attempt")
}

func TestAVoteThatStaysSplitIsHeldAfterANodeTimeout(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		store.split = true
		// Each pause is a random part of the time that is left. If attempts took no time, the last
		// millisecond would hold any number of them.
		store.setDelay("acquire", time.Millisecond)
		start := time.Now()
		_, err := l.TryAcquire(t.Context(), "k")
		require.ErrorIs(t, err, distlock.ErrHeld)
		require.Greater(t, time.Since(start), 190*time.Millisecond)
		require.Less(t, time.Since(start), 210*time.Millisecond)
		require.Less(t, len(store.requests("acquire")), 40)
	})
}

func TestOneCallSettlesASplitVoteForAllSingleTries(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		const callers = 10
		var pauses atomic.Int64
		l, store := newLocker(t, distlock.Config{Trace: &distlock.Trace{Waiting: func(distlock.Event) { pauses.Add(1) }}})
		store.split = true
		store.setDelay("acquire", time.Millisecond)
		var calls sync.WaitGroup
		for range callers {
			calls.Go(func() {
				_, err := l.TryAcquire(background, "k")
				assert.ErrorIs(t, err, distlock.ErrHeld)
			})
		}
		calls.Wait()
		repeats := len(store.requests("acquire")) - callers
		require.Less(t, repeats, 40)
		require.EqualValues(t, repeats, pauses.Load(), "only a call that asks again reports a pause")
	})
}

// A majority of the nodes reports that the lock is free, but does not grant it.
func TestAVoteThatStaysSplitIsNoHotLoop(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		store.split = true
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var nodes sync.WaitGroup
		defer nodes.Wait()
		nodes.Go(func() {
			for ctx.Err() == nil {
				time.Sleep(time.Millisecond)
				store.notify(false)
			}
		})
		_, err := l.WaitForLock(ctx, "k", time.Hour)
		require.ErrorIs(t, err, distlock.ErrUnavailable)
		require.Less(t, len(store.requests("acquire")), 150)
	})
}
