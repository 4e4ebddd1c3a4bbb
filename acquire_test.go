package distlock_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/memory"
)

func TestAcquireMakesExactlyOneAndMaxRetriesAttempts(t *testing.T) {
	for retries, attempts := range map[int]int{0: 4, 1: 2, 7: 8, distlock.NoRetries: 1} {
		synctest.Test(t, func(t *testing.T) {
			l, store := newLocker(t, distlock.Config{MaxRetries: retries})
			store.lockAsOther("k", 24*time.Hour)
			_, err := l.Acquire(context.Background(), "k")
			require.ErrorIs(t, err, distlock.ErrHeld)
			var failed *distlock.AcquisitionError
			require.ErrorAs(t, err, &failed)
			require.Equal(t, attempts, failed.Attempts)
			require.Equal(t, "k", failed.Key)
			require.Len(t, store.requests("acquire"), attempts)
			require.Len(t, failed.Votes, 1)
		})
	}
}

func TestEachAttemptHasATokenOfItsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{MaxRetries: 20})
		store.lockAsOther("k", 24*time.Hour)
		_, err := l.Acquire(context.Background(), "k")
		require.ErrorIs(t, err, distlock.ErrHeld)
		seen := make(map[string]bool)
		for _, c := range store.requests("acquire") {
			require.False(t, seen[c.req.Token])
			seen[c.req.Token] = true
		}
	})
}

func TestTryAcquireMakesOneAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{MaxRetries: distlock.RetryForever})
		store.lockAsOther("k", time.Hour)
		start := time.Now()
		_, err := l.TryAcquire(context.Background(), "k")
		require.ErrorIs(t, err, distlock.ErrHeld)
		require.Zero(t, time.Since(start))
		require.Len(t, store.requests("acquire"), 1)
	})
}

func TestAPermanentRefusalFailsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{MaxRetries: distlock.RetryForever})
		store.err = errors.New("NOAUTH Authentication required.")
		store.setVerdict("acquire", distlock.Rejected)
		start := time.Now()
		ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
		defer cancel()
		_, err := l.Acquire(ctx, "k")
		require.ErrorIs(t, err, distlock.ErrRejected)
		require.ErrorContains(t, err, "NOAUTH")
		require.Zero(t, time.Since(start))
		require.Len(t, store.requests("acquire"), 1)
	})
}

func TestErrorsOfNodesDoNotUnwrap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{MaxRetries: 1})
		store.err = context.DeadlineExceeded
		store.setVerdict("acquire", distlock.Unanswered)
		_, err := l.Acquire(context.Background(), "k")
		require.ErrorIs(t, err, distlock.ErrUnavailable)
		require.NotErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorContains(t, err, "memory: ")
	})
}

func TestALateGrantIsReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newFakeStore()
		l, err := distlock.New(store, distlock.Config{TTL: time.Second, NodeTimeout: 990 * time.Millisecond, MaxRetries: distlock.NoRetries})
		require.NoError(t, err)
		store.setDelay("acquire", 989*time.Millisecond) // of a validity of 988 ms
		_, err = l.Acquire(context.Background(), "k")
		require.ErrorIs(t, err, distlock.ErrUnavailable)
		require.ErrorContains(t, err, "too late")
		require.Empty(t, store.owner("k"), "it is released")
		require.True(t, store.requests("release")[0].req.Abandon)
	})
}

func TestTheLeaseCountsFromBeforeTheFirstRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{TTL: 10 * time.Second})
		store.setDelay("acquire", 150*time.Millisecond)
		start := time.Now()
		h, err := l.Acquire(context.Background(), "k")
		require.NoError(t, err)
		// 10 s minus the drift allowance: 1 % and 2 ms.
		require.WithinDuration(t, start.Add(9898*time.Millisecond), h.ValidUntil(), time.Millisecond)
		require.Equal(t, h.ValidUntil(), h.Info().ValidUntil)
		require.NoError(t, h.Release(context.Background()))
	})
}

func TestAShortTTLCapsTheNodeTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		h, err := l.Acquire(context.Background(), "k", distlock.WithTTL(100*time.Millisecond))
		require.NoError(t, err)
		require.Equal(t, 50*time.Millisecond, store.requests("acquire")[0].req.NodeTimeout)
		require.NoError(t, h.Release(context.Background()))
		require.Equal(t, 50*time.Millisecond, store.requests("release")[0].req.NodeTimeout)

		h = acquire(t, l)
		require.NoError(t, h.Extend(context.Background(), 20*time.Millisecond))
		require.Equal(t, 200*time.Millisecond, store.requests("extend")[0].req.NodeTimeout, "a short extension has the full timeout")
		require.NoError(t, h.Release(context.Background()))
	})
}

func TestOnlyTheNodesSeeTheKeyPrefix(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{KeyPrefix: "app:"})
		h, err := l.Acquire(context.Background(), "k")
		require.NoError(t, err)
		require.Equal(t, "k", h.Key())
		require.Equal(t, h.Token(), store.owner("app:k"))
		_, err = l.TryAcquire(context.Background(), "k")
		require.ErrorContains(t, err, `"k"`)
		locked, err := l.IsLocked(context.Background(), "k")
		require.NoError(t, err)
		require.True(t, locked)
		require.NoError(t, h.Release(context.Background()))
	})
}

func TestFencingTokensRiseFromHolderToHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		var last int64
		for range 100 {
			h, err := l.Acquire(context.Background(), "k")
			require.NoError(t, err)
			require.Greater(t, h.FencingToken(), last)
			last = h.FencingToken()
			require.NoError(t, h.Release(context.Background()))
			store.store = new(memory.Server).Store() // the node loses its data
		}
		h, err := l.Acquire(context.Background(), "another key")
		require.NoError(t, err)
		require.Greater(t, h.FencingToken(), int64(0))
		require.NoError(t, h.Release(context.Background()))
	})
}

func TestACorruptCounterOfOneKeyDoesNotAffectOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		for _, c := range []struct {
			ahead    time.Duration // counter of the key minus the clock
			accepted bool
		}{
			{-time.Hour, false},
			{time.Hour - time.Minute, true},
			{time.Hour + time.Minute, false},
			{1000 * time.Hour, false},
		} {
			counter := time.Now().Add(c.ahead).UnixMicro()
			store.store.Acquire(background, distlock.Request{Key: "corrupt", TTL: time.Second, FencingToken: counter})
			var tokens [2]int64
			for i, key := range []string{"first", "second"} {
				h, err := l.Acquire(context.Background(), key)
				require.NoError(t, err)
				tokens[i] = h.FencingToken()
				require.NoError(t, h.Release(context.Background()))
			}
			calls := store.requests("acquire")
			hint := calls[len(calls)-1].req.FencingToken
			require.Equal(t, c.accepted, hint > time.Now().Add(time.Minute).UnixMicro(), "%v", c.ahead)
			require.True(t, !c.accepted || hint > tokens[0], "%v", c.ahead)
			l, store = newLocker(t, distlock.Config{})
		}
	})
}

func TestNoFencingDisablesTheToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{NoFencing: true})
		h, err := l.Acquire(context.Background(), "k")
		require.NoError(t, err)
		require.Zero(t, h.FencingToken())
		require.Zero(t, store.requests("acquire")[0].req.FencingToken)
		require.NoError(t, h.Release(context.Background()))
	})
}

func TestCloseEndsAWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{MaxRetries: distlock.RetryForever})
		store.lockAsOther("k", time.Hour)
		time.AfterFunc(time.Minute, func() { _ = l.Close() })
		start := time.Now()
		_, err := l.Acquire(context.Background(), "k")
		require.Equal(t, time.Minute, time.Since(start))
		require.ErrorIs(t, err, distlock.ErrClosed)
		require.ErrorIs(t, err, distlock.ErrHeld)
		require.ErrorContains(t, err, "; locker closed (attempts ")
	})
}

func TestHandlesStayUsableAfterClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		h, err := l.Acquire(context.Background(), "k", distlock.WithAutoExtend())
		require.NoError(t, err)
		require.NoError(t, l.Close())
		require.NoError(t, l.Close())
		_, err = l.Acquire(context.Background(), "other")
		require.ErrorIs(t, err, distlock.ErrClosed)
		time.Sleep(time.Hour)
		require.True(t, h.IsHeld())
		require.NoError(t, h.Release(context.Background()))
		require.Empty(t, store.owner("k"))
	})
}

func TestAKeyHasAtMostOneMiBAndErrorsShortenIt(t *testing.T) {
	l, store := newLocker(t, distlock.Config{KeyPrefix: "shop:"})
	longest := strings.Repeat("k", 1<<20-len("shop:"))
	requireShort := func(err, want error) {
		t.Helper()
		require.ErrorIs(t, err, want)
		require.Less(t, len(err.Error()), 2000)
	}
	_, err := l.TryAcquire(background, longest+"k")
	requireShort(err, distlock.ErrInvalidArgument)
	_, err = l.Inspect(background, longest+"k")
	requireShort(err, distlock.ErrInvalidArgument)
	require.Empty(t, store.calls)

	h, err := l.TryAcquire(background, longest)
	require.NoError(t, err)
	_, err = l.TryAcquire(background, longest)
	requireShort(err, distlock.ErrHeld)
	store.err = errors.New("WRONGTYPE " + longest)
	store.setVerdict("extend", distlock.Rejected)
	requireShort(h.Extend(background, 0), distlock.ErrRejected)
	require.NoError(t, h.Release(background))
	requireShort(h.Extend(background, 0), distlock.ErrReleased)
}
