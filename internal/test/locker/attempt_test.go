package locker_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/memstore"
	"github.com/lilith/distlock/internal/test/tier"
)

func TestEachAttemptHasATokenOfItsOwn(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{MaxRetries: 20})
		store.lockAsOther("k", 24*time.Hour)
		_, err := l.Acquire(context.Background(), "k")
		require.ErrorIs(t, err, distlock.ErrHeld)
		seen := make(map[string]bool)
		for _, req := range sent[backend.AcquireRequest](store) {
			require.False(t, seen[req.Token])
			seen[req.Token] = true
		}
	})
}

func TestALateGrantIsReleased(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		store := newFakeStore()
		l, err := assemble.Locker(store, distlock.Config{TTL: time.Second, NodeTimeout: 990 * time.Millisecond, MaxRetries: distlock.NoRetries})
		require.NoError(t, err)
		store.setDelay("acquire", 989*time.Millisecond) // of a validity of 988 ms
		_, err = l.Acquire(context.Background(), "k")
		require.ErrorIs(t, err, distlock.ErrUnavailable)
		require.ErrorContains(t, err, "too late")
		require.Empty(t, store.owner("k"), "it is released")
		require.True(t, sent[backend.ReleaseRequest](store)[0].Abandon)
	})
}

func TestTheLeaseCountsFromBeforeTheFirstRequest(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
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

func TestFencingTokensRiseFromHolderToHolder(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		var last int64
		for range 100 {
			h, err := l.Acquire(context.Background(), "k")
			require.NoError(t, err)
			require.Greater(t, h.FencingToken(), last)
			last = h.FencingToken()
			require.NoError(t, h.Release(context.Background()))
			store.store = new(memstore.Server).Store() // the node loses its data
		}
		h, err := l.Acquire(context.Background(), "another key")
		require.NoError(t, err)
		require.Greater(t, h.FencingToken(), int64(0))
		require.NoError(t, h.Release(context.Background()))
	})
}

func TestACorruptCounterOfOneKeyDoesNotAffectOthers(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		for _, c := range []struct {
			ahead    time.Duration // counter of the key minus the clock
			accepted bool
		}{
			{-time.Hour, false},
			{900 * time.Millisecond, true},
			{1100 * time.Millisecond, false},
			{1000 * time.Hour, false},
		} {
			counter := time.Now().Add(c.ahead).UnixMicro()
			store.store.Acquire(background, backend.AcquireRequest{Key: "corrupt", TTL: time.Second, FencingHint: counter})
			var tokens [2]int64
			for i, key := range []string{"first", "second"} {
				h, err := l.Acquire(context.Background(), key)
				require.NoError(t, err)
				tokens[i] = h.FencingToken()
				require.NoError(t, h.Release(context.Background()))
			}
			attempts := sent[backend.AcquireRequest](store)
			hint := attempts[len(attempts)-1].FencingHint
			require.Equal(t, c.accepted, hint > time.Now().Add(time.Millisecond).UnixMicro(), "%v", c.ahead)
			require.True(t, !c.accepted || hint > tokens[0], "%v", c.ahead)
			l, store = newLocker(t, distlock.Config{})
		}
	})
}

func TestNoFencingDisablesTheToken(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{NoFencing: true})
		h, err := l.Acquire(context.Background(), "k")
		require.NoError(t, err)
		require.Zero(t, h.FencingToken())
		require.Zero(t, sent[backend.AcquireRequest](store)[0].FencingHint)
		require.NoError(t, h.Release(context.Background()))
	})
}

func TestAnInterruptedAttemptDoesNotHideTheResultBeforeIt(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{MaxRetries: distlock.RetryForever, NodeTimeout: time.Second})
		store.lockAsOther("k", time.Hour)
		ctx, cancel := context.WithCancel(context.Background())
		time.AfterFunc(60*time.Second, func() { store.setDelay("acquire", 900*time.Millisecond) })
		time.AfterFunc(64*time.Second, cancel)
		_, err := l.Acquire(ctx, "k")
		require.ErrorIs(t, err, distlock.ErrHeld)
		require.ErrorIs(t, err, context.Canceled)
		require.NotErrorIs(t, err, distlock.ErrUnavailable)
	})
}

func TestAGrantAfterTheEndOfTheContextIsReleased(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		store := newFakeStore()
		l, err := assemble.Locker(ignoresContext{store}, distlock.Config{NodeTimeout: time.Second})
		require.NoError(t, err)
		store.setDelay("acquire", 100*time.Millisecond)
		ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
		defer cancel()
		_, err = l.Acquire(ctx, "k")
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Empty(t, store.owner("k"))
	})
}

// ignoresContext is a Store whose Acquire ignores the end of its context.
type ignoresContext struct{ *fakeStore }

func (d ignoresContext) Acquire(ctx context.Context, req backend.AcquireRequest) backend.AcquireResult {
	return d.fakeStore.Acquire(context.WithoutCancel(ctx), req)
}

func TestTheReleaseOfALateGrantIgnoresTheContext(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		store := newFakeStore()
		l, err := assemble.Locker(ignoresContext{store}, distlock.Config{NodeTimeout: time.Second})
		require.NoError(t, err)
		store.setDelay("acquire", 100*time.Millisecond)
		store.setDelay("release", 50*time.Millisecond)
		ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
		defer cancel()
		_, err = l.Acquire(ctx, "k")
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Empty(t, store.owner("k"), "it was released before Acquire returned")
	})
}

func TestTheReleaseOfALateGrantDelaysTheCallerOnlyBriefly(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{TTL: 10 * time.Second, NodeTimeout: 9 * time.Second, MaxRetries: distlock.NoRetries})
		store.setDelay("acquire", 9900*time.Millisecond)
		store.setVerdict("release", backend.Unanswered)
		start := time.Now()
		_, err := l.Acquire(t.Context(), "k")
		require.ErrorContains(t, err, "too late")
		require.LessOrEqual(t, time.Since(start), 10*time.Second)
	})
}

func TestATokenBeginsWithTheOwner(t *testing.T) {
	l, _ := newLocker(t, distlock.Config{Owner: "ns/web-7"})
	h := acquire(t, l)
	id, named := strings.CutPrefix(h.Token(), "ns/web-7/")
	require.True(t, named, h.Token())
	require.NoError(t, uuid.Validate(id))
	status, err := l.Inspect(t.Context(), "k")
	require.NoError(t, err)
	require.Equal(t, "ns/web-7", status.Owner)
	require.Equal(t, h.Token(), status.Token)

	l, _ = newLocker(t, distlock.Config{})
	require.NoError(t, uuid.Validate(acquire(t, l).Token()))
}

func TestAnInterruptedAttemptDoesNotHideASplitVote(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		store := &hookedStore{fakeStore: newFakeStore()}
		l, err := assemble.Locker(store, distlock.Config{})
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		store.split = true
		store.during = func() { // the second attempt gets no answer, and the context ends
			store.setVerdict("acquire", backend.Unanswered)
			store.during = cancel
		}
		_, err = l.TryAcquire(ctx, "k")
		require.ErrorIs(t, err, distlock.ErrHeld)
		require.ErrorIs(t, err, context.Canceled)
		require.NotErrorIs(t, err, distlock.ErrUnavailable)
	})
}
