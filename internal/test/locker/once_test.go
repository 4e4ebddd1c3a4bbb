package locker_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/test/tier"
)

// After a grant, Once checks whether another run has succeeded since the request.
func TestOnceDoesNotRunUnderALeaseThatEndedBeforeTheNodesAnswered(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{TTL: 3 * time.Second})
		store.setDelay("inspect", 2*time.Second)
		time.AfterFunc(500*time.Millisecond, func() { store.deleteKey("k") }) // the extension after 1 s detects it
		time.AfterFunc(1500*time.Millisecond, func() { store.setDelay("inspect", 0) })
		runs := 0
		ran, err := l.Once(background, "k", time.Hour, func(ctx context.Context) error {
			runs++
			require.True(t, distlock.FromContext(ctx).IsHeld())
			return nil
		})
		require.NoError(t, err)
		require.True(t, ran)
		require.Equal(t, 1, runs)
	})
}

// The lease is lost to another owner before the nodes answer, and the next extension would come later.
func TestOnceDoesNotRunWhileAnotherOwnerHasTheLock(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{TTL: 30 * time.Second})
		other, err := store.server.Locker(distlock.Config{})
		require.NoError(t, err)
		store.setDelay("inspect", time.Second)
		var held atomic.Bool
		time.AfterFunc(500*time.Millisecond, func() {
			store.deleteKey("k")
			h, err := other.Acquire(background, "k")
			require.NoError(t, err)
			held.Store(true)
			time.Sleep(15 * time.Second)
			held.Store(false)
			require.NoError(t, h.Release(background))
		})
		ran, err := l.Once(background, "k", time.Hour, func(context.Context) error {
			require.False(t, held.Load())
			return nil
		})
		require.NoError(t, err)
		require.True(t, ran)
	})
}

func TestAPeriodBeginsWhenTheRunGetsTheLock(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, _ := newLocker(t, distlock.Config{})
		start := time.Now()
		for _, at := range []time.Duration{0, 59 * time.Minute, 61 * time.Minute} {
			time.Sleep(time.Until(start.Add(at)))
			ran, err := l.Once(background, "k", time.Hour, func(context.Context) error {
				time.Sleep(40 * time.Minute)
				return nil
			})
			require.NoError(t, err)
			require.Equal(t, at != 59*time.Minute, ran, at)
		}
	})
}

func TestOnceRepeatsTheRecordOfASuccess(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{TTL: 30 * time.Second, NodeTimeout: time.Second})
		store.setVerdict("complete", backend.Unanswered)
		time.AfterFunc(10*time.Second, func() { store.setVerdict("complete", backend.Agreed) })
		ran, err := l.Once(background, "k", time.Hour, succeed)
		require.NoError(t, err)
		require.True(t, ran)
		ran, err = l.Once(background, "k", time.Hour, succeed)
		require.NoError(t, err)
		require.False(t, ran)
	})
}

// slowNodes is a Store that answers late that a success is recorded, and needs all nodes to know the owner.
type slowNodes struct {
	*fakeStore
	late time.Duration
}

func (s *slowNodes) Complete(ctx context.Context, req backend.CompleteRequest) backend.CompleteResult {
	res := s.fakeStore.Complete(ctx, req)
	time.Sleep(s.late)
	return res
}

func (s *slowNodes) Inspect(ctx context.Context, req backend.InspectRequest) backend.InspectResult {
	if req.OwnerOnly {
		return backend.InspectResult{Decision: failed(req.OnVote, backend.Unanswered, nil)}
	}
	return s.fakeStore.Inspect(context.WithoutCancel(ctx), req) // it answers nevertheless
}

func TestTheWaitOfOnceEndsWhileAnotherOwnerHasTheLock(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		store := &slowNodes{newFakeStore(), 0}
		store.setDelay("inspect", time.Second)
		l, err := assemble.Locker(store, distlock.Config{TTL: 30 * time.Second})
		require.NoError(t, err)
		time.AfterFunc(time.Second/2, func() { store.lockAsOther("k", time.Minute) })
		ctx, cancel := context.WithTimeout(background, 3*time.Second)
		defer cancel()
		ran, err := l.Once(ctx, "k", time.Hour, succeed)
		require.False(t, ran)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorIs(t, err, distlock.ErrHeld)
	})
}

func TestASuccessCountsOnlyIfTheNodesConfirmItDuringTheLease(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		for late, want := range map[time.Duration]error{29 * time.Second: nil, 31 * time.Second: distlock.ErrUnavailable} {
			l, err := assemble.Locker(&slowNodes{newFakeStore(), late}, distlock.Config{TTL: 30 * time.Second})
			require.NoError(t, err)
			ctx, cancel := context.WithTimeout(background, time.Minute)
			ran, err := l.Once(ctx, "k", time.Hour, succeed)
			cancel()
			require.True(t, ran)
			require.ErrorIs(t, err, want)
		}
	})
}

// completedThenHeld is a Store that first reports, after a second, that a run has succeeded. Afterwards another
// owner has the lock.
type completedThenHeld struct {
	*fakeStore
	called atomic.Bool
}

func (s *completedThenHeld) Acquire(_ context.Context, req backend.AcquireRequest) backend.AcquireResult {
	res := backend.AcquireResult{Decision: failed(req.OnVote, backend.Denied, nil)}
	if !s.called.Swap(true) {
		time.Sleep(time.Second)
		res.Owner = owner.Completed(uuid.NewString())
	}
	return res
}

func TestOnceFindsASuccessIfTheLockIsHeldAgain(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, err := assemble.Locker(&completedThenHeld{fakeStore: newFakeStore()}, distlock.Config{})
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(background, time.Minute)
		defer cancel()
		var all sync.WaitGroup
		once := func() {
			if ran, err := l.Once(ctx, "k", time.Hour, succeed); ran || err != nil {
				t.Errorf("ran: %t, %v", ran, err)
			}
		}
		all.Go(once)
		synctest.Wait()
		all.Go(func() { _, _ = l.WaitForLock(ctx, "k", time.Minute) }) // it retries at once
		synctest.Wait()
		for range 1000 {
			all.Go(once)
		}
		all.Wait()
	})
}
