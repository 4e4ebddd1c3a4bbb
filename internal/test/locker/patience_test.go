package locker_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/test/tier"
)

func TestOnlyAConfigWithoutANodeTimeoutIsPatient(t *testing.T) {
	validate := func(cfg distlock.Config) distlock.Config {
		cfg, err := cfg.Validate()
		require.NoError(t, err)
		return cfg
	}
	changed := validate(distlock.Config{})
	changed.NodeTimeout = time.Second
	for cfg, want := range map[distlock.Config]time.Duration{
		{}:                                    15 * time.Second,
		validate(validate(distlock.Config{})): 15 * time.Second,
		{NodeTimeout: 200 * time.Millisecond}: 0,
		validate(distlock.Config{NodeTimeout: 200 * time.Millisecond}): 0,
		changed: 0,
	} {
		l, store := newLocker(t, cfg)
		require.NoError(t, acquire(t, l).Release(background))
		_, err := l.IsLocked(background, "k")
		require.NoError(t, err)
		for _, op := range []string{"acquire", "release", "inspect"} {
			require.Equal(t, want, store.requests(op)[0].MajorityTimeout, "%s with %+v", op, cfg)
		}
	}
}

func TestExtensionsAndCompleteWaitForHalfOfTheRestOfTheLease(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{Grace: distlock.NoGrace})
		h := acquire(t, l, distlock.WithAutoExtend())
		time.Sleep(15 * time.Second)
		require.Equal(t, 9849*time.Millisecond, store.requests("extend")[0].MajorityTimeout)

		left := time.Until(h.ValidUntil())
		require.NoError(t, h.Extend(background, time.Second))
		require.Equal(t, left/2, store.requests("extend")[1].MajorityTimeout)
		require.NoError(t, h.Complete(background, time.Hour))
		require.Equal(t, left/2, store.requests("complete")[0].MajorityTimeout)
	})
}

func TestTheReleaseOfALostLeaseIsNotPatient(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		h := acquire(t, l)
		time.Sleep(time.Minute)
		require.ErrorIs(t, h.Release(background), distlock.ErrLost)
		require.Zero(t, store.requests("release")[0].MajorityTimeout)
	})
}

// A pausedStore waits as package single does with a read timeout of 5 s. Its server answers nothing until
// the end of a pause, and slowly after that.
type pausedStore struct {
	*fakeStore
	until    time.Time
	slowness time.Duration
}

func newHungStore() pausedStore { return pausedStore{newFakeStore(), time.Now().Add(time.Hour), 0} }

func (pausedStore) Traits() backend.Traits {
	return backend.Traits{CanNotify: true, ReadTimeout: 5 * time.Second}
}

// await waits for the server. If the answer does not come in time, ok is false, and d is the failure.
func (s pausedStore) await(ctx context.Context, limits backend.Limits, onVote func(backend.Vote)) (d backend.Decision, ok bool) {
	limit := max(limits.NodeTimeout*5/4, min(limits.MajorityTimeout, 5*time.Second)-limits.Waited)
	needed := max(time.Until(s.until), s.slowness)
	if needed == 0 {
		return d, true
	}
	select {
	case <-time.After(min(limit, needed)):
		if needed <= limit {
			return d, true
		}
	case <-ctx.Done():
	}
	return failed(onVote, backend.Unanswered, fmt.Errorf("no answer within %v", limit)), false
}

func (s pausedStore) Acquire(ctx context.Context, req backend.AcquireRequest) backend.AcquireResult {
	if d, ok := s.await(ctx, req.Limits, req.OnVote); !ok {
		return backend.AcquireResult{Decision: d}
	}
	return s.fakeStore.Acquire(ctx, req)
}

func (s pausedStore) Extend(ctx context.Context, req backend.ExtendRequest) backend.ExtendResult {
	if d, ok := s.await(ctx, req.Limits, req.OnVote); !ok {
		return backend.ExtendResult{Decision: d}
	}
	return s.fakeStore.Extend(ctx, req)
}

func (s pausedStore) FreePermits(ctx context.Context, req backend.FreePermitsRequest) backend.FreePermitsResult {
	if d, ok := s.await(ctx, req.Limits, req.OnVote); !ok {
		return backend.FreePermitsResult{Decision: d}
	}
	return s.fakeStore.FreePermits(ctx, req)
}

func TestAShortLastTryDoesNotReplaceTheErrorOfALongAttempt(t *testing.T) {
	for _, opts := range [][]distlock.Option{nil, {distlock.WithWait(5020 * time.Millisecond)}} {
		tier.Seeded(t, func(t *testing.T) {
			l, err := assemble.Locker(newHungStore(), distlock.Config{})
			require.NoError(t, err)
			began := time.Now()
			_, err = l.Acquire(background, "k", opts...)
			require.ErrorContains(t, err, "no answer within 5s")
			require.InDelta(t, 5250*time.Millisecond, time.Since(began), float64(20*time.Millisecond))
		})
	}
}

func TestAnsweredRequestsOfASearchForAPermitUseNoPatience(t *testing.T) {
	for _, opts := range [][]distlock.Option{nil, {distlock.WithWait(3 * time.Second)}} {
		tier.Seeded(t, func(t *testing.T) {
			store := pausedStore{newFakeStore(), time.Now(), 2 * time.Second}
			store.lockAsOther("k", time.Hour)
			l, err := assemble.Locker(store, distlock.Config{})
			require.NoError(t, err)
			require.Equal(t, 1, acquire(t, l, append(opts, distlock.WithPermits(2))...).Permit())
		})
	}
}

func TestAFollowerHasOnePatienceBehindHeadsWhoseContextsEnd(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, err := assemble.Locker(newHungStore(), distlock.Config{})
		require.NoError(t, err)
		var heads sync.WaitGroup
		defer heads.Wait()
		for _, limit := range []time.Duration{4 * time.Second, 8 * time.Second, 12 * time.Second} {
			ctx, cancel := context.WithTimeout(background, limit)
			defer cancel()
			heads.Go(func() { _ = l.Do(ctx, "k", succeed) })
			synctest.Wait()
		}
		start := time.Now()
		_, err = l.Acquire(background, "k")
		require.ErrorIs(t, err, distlock.ErrUnavailable)
		require.InDelta(t, 5.5, time.Since(start).Seconds(), 0.5)
	})
}

func TestANestedCallWithoutPipeliningHasOnePatienceToFindItsOwnLease(t *testing.T) {
	for _, c := range []struct {
		pause, takes time.Duration
		opts         []distlock.Option
		err          error
	}{
		{time.Second, time.Second, []distlock.Option{distlock.WithWait(time.Hour)}, distlock.ErrHeld},
		{time.Hour, 5 * time.Second, nil, distlock.ErrUnavailable},
	} {
		tier.Seeded(t, func(t *testing.T) {
			store := &pausedStore{fakeStore: newFakeStore()}
			l, err := assemble.Locker(store, distlock.Config{NoPipelining: true})
			require.NoError(t, err)
			ctx, cancel := acquire(t, l).Context(background)
			defer cancel()
			start := time.Now()
			store.until = start.Add(c.pause)
			require.ErrorIs(t, l.Do(ctx, "k", succeed, c.opts...), c.err)
			require.InDelta(t, c.takes.Seconds(), time.Since(start).Seconds(), 0.3)
		})
	}
}

func TestANestedGroupWithoutPipeliningHasOnePatienceForAllKeys(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		store := &pausedStore{fakeStore: newFakeStore()}
		l, err := assemble.Locker(store, distlock.Config{NoPipelining: true})
		require.NoError(t, err)
		keys := []string{"a", "b", "c"}
		group, err := l.AcquireAll(background, keys)
		require.NoError(t, err)
		ctx, cancel := group.Context(background)
		defer cancel()
		start := time.Now()
		store.until = start.Add(time.Hour)
		_, err = l.AcquireAll(ctx, keys)
		require.ErrorIs(t, err, distlock.ErrUnavailable)
		require.InDelta(t, 5.5, time.Since(start).Seconds(), 0.6)
	})
}

func TestTheAttemptsOfACallShareOnePatience(t *testing.T) {
	for name, call := range waitingCalls {
		for _, callers := range []int{1, 10} {
			tier.Seeded(t, func(t *testing.T) {
				l, err := assemble.Locker(newHungStore(), distlock.Config{})
				require.NoError(t, err)
				wait := distlock.WithTTL(time.Minute) // the default retries
				if name == "Once" {
					wait = distlock.WithWait(time.Second)
				}
				start := time.Now()
				var calls sync.WaitGroup
				for range callers {
					calls.Go(func() { assert.ErrorIs(t, call(l, wait), distlock.ErrUnavailable, name) })
				}
				calls.Wait()
				require.InDelta(t, 5.5, time.Since(start).Seconds(), 0.5, "%d callers of %s", callers, name)
			})
		}
	}
}

func TestALongWaitEndsWithinOnePatienceOfItsLimit(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, err := assemble.Locker(newHungStore(), distlock.Config{})
		require.NoError(t, err)
		start := time.Now()
		_, err = l.Acquire(background, "k", distlock.WithWait(time.Minute))
		require.ErrorIs(t, err, distlock.ErrUnavailable)
		require.InDelta(t, 62.5, time.Since(start).Seconds(), 2.5)
	})
}

func TestALongWaitGetsTheLockFromNodesThatStaySlowAfterAnOutage(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, err := assemble.Locker(pausedStore{newFakeStore(), time.Now().Add(20 * time.Second), time.Second}, distlock.Config{})
		require.NoError(t, err)
		acquire(t, l, distlock.WithWait(time.Minute))
	})
}

func TestAFollowerHasOnePatienceFromItsOwnCall(t *testing.T) {
	for _, c := range []struct {
		pause, joins, wait, takes time.Duration
		err                       error
	}{
		{pause: time.Hour, joins: 3 * time.Second, takes: 5 * time.Second, err: distlock.ErrUnavailable},
		{pause: time.Hour, joins: time.Millisecond, wait: 4 * time.Second, takes: 5 * time.Second, err: distlock.ErrUnavailable},
		{pause: 6 * time.Second, joins: 2500 * time.Millisecond, takes: 3500 * time.Millisecond},
	} {
		tier.Seeded(t, func(t *testing.T) {
			l, err := assemble.Locker(pausedStore{newFakeStore(), time.Now().Add(c.pause), 0}, distlock.Config{})
			require.NoError(t, err)
			var head sync.WaitGroup
			defer head.Wait()
			head.Go(func() { _ = l.Do(background, "k", succeed) })
			time.Sleep(c.joins)
			var opts []distlock.Option
			if c.wait > 0 {
				opts = append(opts, distlock.WithWait(c.wait))
			}
			start := time.Now()
			_, err = l.Acquire(background, "k", opts...)
			require.ErrorIs(t, err, c.err)
			require.InDelta(t, c.takes.Seconds(), time.Since(start).Seconds(), 0.3)
		})
	}
}

func TestAFollowerWaitsForASlowAttemptAsForItsOwn(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		store.lockAsOther("k", 4*time.Second)
		time.AfterFunc(time.Millisecond, func() { store.setDelay("acquire", 4*time.Second) }) // from the second attempt on
		var calls sync.WaitGroup
		for range 3 {
			calls.Go(func() {
				start := time.Now()
				_ = l.Do(background, "k", succeed)
				assert.Greater(t, time.Since(start), 4*time.Second)
			})
		}
		calls.Wait()
	})
}

func TestAClosedClientEndsEveryWait(t *testing.T) {
	for name, call := range waitingCalls {
		tier.Seeded(t, func(t *testing.T) {
			l, store := newLocker(t, forever)
			store.err = fmt.Errorf("client is closed: %w", distlock.ErrClosed)
			holdAll(store, another)
			time.AfterFunc(time.Second, func() {
				store.setVerdict("acquire", backend.Unanswered)
				store.setVerdict("survey", backend.Unanswered)
			})
			start := time.Now()
			var calls sync.WaitGroup
			for range 3 {
				calls.Go(func() {
					err := call(l, distlock.WithWait(time.Hour))
					assert.True(t, errors.Is(err, distlock.ErrClosed) && errors.Is(err, distlock.ErrUnavailable), "%s: %v", name, err)
				})
			}
			calls.Wait()
			require.Less(t, time.Since(start), 5*time.Second, name)
		})
	}
}
