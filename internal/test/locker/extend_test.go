package locker_test

import (
	"context"
	"errors"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/test/tier"
)

// suspendsInExtend is a Store that is suspended during Extend.
type suspendsInExtend struct {
	*fakeStore
	suspend time.Duration
}

func (d suspendsInExtend) Extend(ctx context.Context, req backend.ExtendRequest) backend.ExtendResult {
	res := d.fakeStore.Extend(ctx, req)
	clock.SimulateSuspend(d.suspend)
	return res
}

func TestAnExtensionAnsweredAfterTheOldEndIsLost(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, err := assemble.Locker(suspendsInExtend{newFakeStore(), time.Minute}, distlock.Config{TTL: 30 * time.Second})
		require.NoError(t, err)
		h := acquire(t, l)
		require.ErrorIs(t, h.Extend(context.Background(), time.Hour), distlock.ErrLost)
		requireOver(t, h, distlock.ErrLost)
	})
}

func TestExtendNeverShortensTheLease(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{TTL: 10 * time.Second})
		h := acquire(t, l)
		time.Sleep(5 * time.Second)
		require.NoError(t, h.Extend(context.Background(), 0))
		require.WithinDuration(t, time.Now().Add(9898*time.Millisecond), h.ValidUntil(), time.Millisecond)
		until := h.ValidUntil()
		require.NoError(t, h.Extend(context.Background(), time.Second))
		require.WithinDuration(t, until, h.ValidUntil(), time.Microsecond)
		require.NoError(t, h.Extend(context.Background(), time.Minute))
		require.Greater(t, time.Until(h.ValidUntil()), 59*time.Second)
		require.Equal(t, 3, h.Info().Extensions)
		require.Equal(t, 10*time.Second, h.Info().TTL)
		require.NoError(t, h.Release(context.Background()))
		require.Empty(t, store.owner("k"))
	})
}

func TestAnExtensionRefusedByAMajorityIsALoss(t *testing.T) {
	for _, taken := range []bool{false, true} {
		tier.Seeded(t, func(t *testing.T) {
			l, store := newLocker(t, distlock.Config{})
			h := acquire(t, l)
			if taken {
				store.lockAsOther("k", time.Hour)
			} else {
				store.deleteKey("k")
			}
			err := h.Extend(context.Background(), 0)
			require.ErrorIs(t, err, distlock.ErrLost)
			var invalid *distlock.InvalidLockError
			require.ErrorAs(t, err, &invalid)
			require.Equal(t, "extend", invalid.Op)
			requireOver(t, h, distlock.ErrLost)
			require.ErrorIs(t, h.Release(context.Background()), distlock.ErrLost)
		})
	}
}

func TestAnUnansweredExtensionKeepsTheOldEnd(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{TTL: 10 * time.Second})
		h := acquire(t, l)
		until := h.ValidUntil()
		store.setVerdict("extend", backend.Unanswered)
		err := h.Extend(context.Background(), time.Minute)
		require.ErrorIs(t, err, distlock.ErrUnavailable)
		require.ErrorContains(t, err, "memory: unreachable")
		var invalid *distlock.InvalidLockError
		require.False(t, errors.As(err, &invalid))
		require.True(t, h.IsHeld())
		require.WithinDuration(t, until, h.ValidUntil(), time.Microsecond)

		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Millisecond)
		defer cancel()
		err = h.Extend(ctx, 0)
		require.NotErrorIs(t, err, distlock.ErrUnavailable, "no answer is overdue yet")
		require.ErrorIs(t, err, context.DeadlineExceeded, "of the caller")
		store.setVerdict("extend", backend.Agreed)
		require.NoError(t, h.Extend(context.Background(), 0))
		require.NoError(t, h.Release(context.Background()))
	})
}

func TestARenewedLeaseIsHeldUntilItsRelease(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{TTL: 30 * time.Second})
		h := acquire(t, l, distlock.WithAutoExtend())
		time.Sleep(time.Hour + time.Second)
		require.True(t, h.IsHeld())
		require.Equal(t, 432, h.Info().Extensions, "every third of the TTL without its grace")
		require.NoError(t, h.Release(context.Background()))
		time.Sleep(time.Hour)
		require.Len(t, store.requests("extend"), 432, "none after the release")
	})
}

func TestUnansweredRenewalsAreRetriedAndTheLeaseEndsAtItsOldEnd(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{TTL: 6 * time.Second})
		h := acquire(t, l, distlock.WithAutoExtend())
		until := h.ValidUntil()
		ctx, cancel := h.Context(context.Background())
		defer cancel()
		store.setVerdict("extend", backend.Unanswered)
		<-h.Done()
		require.False(t, time.Now().After(until))
		require.WithinDuration(t, until, time.Now(), 10*time.Millisecond)
		require.ErrorIs(t, context.Cause(ctx), distlock.ErrLost)
		require.ErrorContains(t, h.Err(), "memory: unreachable", "the reason")
		require.Greater(t, len(store.requests("extend")), 5)
		require.Less(t, len(store.requests("extend")), 100, "no hot loop")
		require.ErrorIs(t, h.Release(context.Background()), distlock.ErrLost)
	})
}

func TestTheErrorOfAnExpiredLeaseOmitsAnExtensionThatSucceededLater(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{TTL: 6 * time.Second})
		h := acquire(t, l)
		store.setVerdict("extend", backend.Unanswered)
		require.ErrorIs(t, h.Extend(context.Background(), 0), distlock.ErrUnavailable)
		store.setVerdict("extend", backend.Agreed)
		require.NoError(t, h.Extend(context.Background(), 0))
		<-h.Done()
		var invalid *distlock.InvalidLockError
		require.ErrorAs(t, h.Err(), &invalid)
		require.Empty(t, invalid.Votes)
	})
}

func TestTheErrorOfAnExpiredLeaseOmitsAnOlderFailure(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{TTL: 6 * time.Second})
		h := acquire(t, l)
		store.setVerdict("extend", backend.Unanswered)
		store.setDelay("extend", 100*time.Millisecond)
		older := make(chan error)
		go func() { older <- h.Extend(context.Background(), 0) }()
		time.Sleep(50 * time.Millisecond)
		store.setVerdict("extend", backend.Agreed)
		store.setDelay("extend", 0)
		require.NoError(t, h.Extend(context.Background(), 0))
		require.ErrorIs(t, <-older, distlock.ErrUnavailable)
		<-h.Done()
		var invalid *distlock.InvalidLockError
		require.ErrorAs(t, h.Err(), &invalid)
		require.Empty(t, invalid.Votes)
	})
}

func TestARejectedRenewalDoesNotSpin(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{TTL: 6 * time.Second})
		h := acquire(t, l, distlock.WithAutoExtend())
		store.setVerdict("extend", backend.Rejected)
		store.setDelay("extend", time.Millisecond) // otherwise a hot loop would stop the virtual time
		<-h.Done()
		require.Less(t, len(store.requests("extend")), 200)
		require.ErrorIs(t, h.Release(context.Background()), distlock.ErrLost)
	})
}

func TestARetriedRenewalKeepsTheLease(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{TTL: 6 * time.Second, Grace: distlock.NoGrace})
		h := acquire(t, l, distlock.WithAutoExtend())
		time.Sleep(time.Second)
		store.setVerdict("extend", backend.Unanswered)
		time.Sleep(4 * time.Second)
		store.setVerdict("extend", backend.Agreed)
		time.Sleep(time.Minute)
		require.True(t, h.IsHeld())
		require.NoError(t, h.Release(context.Background()))
	})
}

func TestADeletedKeyIsNoticedByTheNextRenewal(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{TTL: 30 * time.Second})
		h := acquire(t, l, distlock.WithAutoExtend())
		done := h.Done()
		time.Sleep(time.Minute)
		store.deleteKey("k")
		start := time.Now()
		<-done
		require.LessOrEqual(t, time.Since(start), 10*time.Second)
		require.ErrorIs(t, h.Err(), distlock.ErrLost)
		require.ErrorIs(t, h.Release(context.Background()), distlock.ErrLost)
	})
}

func TestARenewalMissedDuringASuspendIsMadeAfterIt(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{TTL: 30 * time.Second, Grace: distlock.NoGrace})
		h := acquire(t, l, distlock.WithAutoExtend())
		time.Sleep(time.Second)
		clock.SimulateSuspend(25 * time.Second)
		time.Sleep(2 * time.Second) // the timers notice it within a second
		require.Len(t, store.requests("extend"), 1)
		time.Sleep(time.Minute)
		require.True(t, h.IsHeld())
		require.NoError(t, h.Release(context.Background()))
	})
}

func TestMaxHoldLetsTheLeaseExpire(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{TTL: 30 * time.Second})
		h := acquire(t, l, distlock.WithMaxHold(10*time.Minute))
		defer h.Release(context.Background()) // ends the extensions if the test fails
		start := time.Now()
		select {
		case <-h.Done():
		case <-time.After(time.Hour):
			require.Fail(t, "the lease is still extended")
		}
		require.Greater(t, time.Since(start), 10*time.Minute)
		require.LessOrEqual(t, time.Since(start), 10*time.Minute+30*time.Second)
		require.ErrorIs(t, h.Err(), distlock.ErrLost)
		time.Sleep(time.Minute)
		require.Empty(t, store.owner("k"))
	})
}

// It runs in real time, because virtual time begins before the origin of the clock.
func TestMaxHoldMayBeTheLongestDuration(t *testing.T) {
	l, store := newLocker(t, distlock.Config{TTL: 300 * time.Millisecond})
	h := acquire(t, l, distlock.WithMaxHold(math.MaxInt64))
	require.Eventually(t, func() bool { return len(store.requests("extend")) > 0 }, time.Minute, 10*time.Millisecond)
	_ = h.Release(background)
}

func TestMaxHoldAppliesToDo(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, _ := newLocker(t, distlock.Config{TTL: 30 * time.Second})
		err := l.Do(t.Context(), "k", func(ctx context.Context) error {
			select {
			case <-ctx.Done():
				return nil
			case <-time.After(time.Hour):
				return errWork
			}
		}, distlock.WithMaxHold(time.Minute))
		require.ErrorIs(t, err, distlock.ErrLost)
		require.NotErrorIs(t, err, errWork)
	})
}

func TestASuspendJustBeforeARenewalDoesNotRenewTwice(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{TTL: 30 * time.Second, Grace: distlock.NoGrace})
		h := acquire(t, l, distlock.WithAutoExtend())
		for n := 1; n <= 50; n++ {
			time.Sleep(9500 * time.Millisecond)
			clock.SimulateSuspend(2 * time.Millisecond) // the end of the suspend and the renewal coincide
			time.Sleep(500 * time.Millisecond)
			synctest.Wait()
			require.LessOrEqual(t, len(store.requests("extend")), n)
		}
		require.True(t, h.IsHeld())
		require.Greater(t, len(store.requests("extend")), 45)
		require.NoError(t, h.Release(context.Background()))
	})
}

func TestALateAnswerToARenewalCountsFromItsSendingWhileTheLeaseLasts(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{TTL: 30 * time.Second, Grace: distlock.NoGrace})
		store.setVerdict("extend", backend.Unanswered)
		h, err := l.Acquire(background, "k", distlock.WithAutoExtend())
		require.NoError(t, err)
		firstEnd := h.ValidUntil()
		time.Sleep(25 * time.Second)
		tries := store.requests("extend")
		require.Greater(t, len(tries), 5, "further tries go on meanwhile")

		tries[0].req.(backend.ExtendRequest).OnLate(backend.ExtendResult{Decision: backend.Decision{Verdict: backend.Agreed}})
		synctest.Wait()
		require.Equal(t, 10*time.Second, h.ValidUntil().Sub(firstEnd))

		<-h.Done()
		tries[len(tries)-1].req.(backend.ExtendRequest).OnLate(backend.ExtendResult{Decision: backend.Decision{Verdict: backend.Agreed}})
		synctest.Wait()
		require.ErrorIs(t, h.Err(), distlock.ErrLost)
		require.Equal(t, 10*time.Second, h.ValidUntil().Sub(firstEnd))
	})
}
