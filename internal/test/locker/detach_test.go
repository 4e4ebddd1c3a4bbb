package locker_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/test/tier"
)

func TestDetachEndsTheHandleAndLeavesTheKey(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{TTL: time.Minute})
		h := acquire(t, l, distlock.WithAutoExtend())
		info, err := h.Detach()
		require.NoError(t, err)
		require.Equal(t, h.Info(), info)
		requireOver(t, h, distlock.ErrReleased)
		require.NoError(t, h.Release(background))
		require.ErrorIs(t, h.Extend(background, 0), distlock.ErrReleased)
		require.ErrorIs(t, h.Complete(background, time.Hour), distlock.ErrReleased)
		require.ErrorIs(t, second(h.Detach()), distlock.ErrReleased)
		require.Equal(t, info.Token, store.owner("k"))

		time.Sleep(time.Minute)
		require.Len(t, store.calls, 1)
		require.ErrorIs(t, second(l.Resume(background, info)), distlock.ErrLost)
		require.Empty(t, store.owner("k"))
	})
}

func TestALostLeaseIsNotDetached(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, _ := newLocker(t, distlock.Config{})
		h := acquire(t, l)
		time.Sleep(time.Hour)
		require.ErrorIs(t, second(h.Detach()), distlock.ErrLost)
		require.ErrorIs(t, h.Release(background), distlock.ErrLost)
	})
}

func TestDoLeavesADetachedKey(t *testing.T) {
	l, store := newLocker(t, distlock.Config{})
	detach := func(ctx context.Context) error { return second(distlock.FromContext(ctx).Detach()) }
	require.NoError(t, l.Do(background, "k", detach))
	require.NotEmpty(t, store.owner("k"))
}

func TestAWaiterBehindADetachedLeaseIsNotified(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, longBackoff)
		store.setDelay("acquire", time.Millisecond) // the second caller joins during the attempt of the first
		got := make(chan *distlock.Handle)
		for range 2 {
			go func() { got <- acquire(t, l) }()
		}
		require.NoError(t, second((<-got).Detach()))
		time.Sleep(soon)
		store.deleteKey("k")
		require.True(t, store.notifyRelease())
		<-got
	})
}

func TestAResumedLeaseCountsFromTheRequestAndIsRenewed(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		info, err := acquire(t, l, distlock.WithTTL(time.Minute)).Detach()
		require.NoError(t, err)
		time.Sleep(time.Second)
		store.setDelay("extend", 100*time.Millisecond)
		h, err := l.Resume(background, info, distlock.WithAutoExtend())
		require.NoError(t, err)
		want := info
		want.ValidUntil, want.Extensions = info.ValidUntil.Add(time.Second-defaultGrace), 1
		require.Equal(t, want, h.Info())
		time.Sleep(time.Hour)
		require.NoError(t, h.Release(background))
	})
}

func TestTheTTLOfAResumedLease(t *testing.T) {
	l, store := newLocker(t, distlock.Config{TTL: time.Hour})
	store.lockAsOther("k", time.Hour)
	ttl := func(info time.Duration, opts ...distlock.Option) time.Duration {
		h, err := l.Resume(background, distlock.Info{Key: "k", Token: another, TTL: info}, opts...)
		require.NoError(t, err)
		return h.Info().TTL
	}
	require.Equal(t, time.Hour, ttl(0))
	require.Equal(t, 2*time.Hour, ttl(2*time.Hour))
	require.Equal(t, 3*time.Hour, ttl(-1, distlock.WithTTL(3*time.Hour)))
}

func TestAnUnansweredOrLateResumeLeavesTheLease(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		store.lockAsOther("k", time.Hour)
		info := distlock.Info{Key: "k", Token: another}
		ended, cancel := context.WithCancel(background)
		cancel()
		require.ErrorIs(t, second(l.Resume(ended, info)), context.Canceled)
		store.setDelay("extend", time.Minute)
		require.ErrorIs(t, second(l.Resume(background, info)), distlock.ErrUnavailable)
		store.setVerdict("extend", backend.Unanswered)
		require.ErrorIs(t, second(l.Resume(background, info)), distlock.ErrUnavailable)
		require.Equal(t, another, store.owner("k"))
	})
}

func TestASuccessIsNotResumed(t *testing.T) {
	l, store := newLocker(t, distlock.Config{})
	h := acquire(t, l)
	require.NoError(t, h.Complete(background, time.Hour))
	for _, token := range []string{h.Token(), store.owner("k")} {
		require.ErrorIs(t, second(l.Resume(background, distlock.Info{Key: "k", Token: token})), distlock.ErrLost)
	}
}

func TestResumeRefusesInvalidArguments(t *testing.T) {
	l, store := newLocker(t, distlock.Config{RestartGuard: time.Minute})
	for _, info := range []distlock.Info{
		{Key: "k"},
		{Token: "t"},
		{Key: "k", Token: strings.Repeat("t", 1<<20+1)},
		{Key: "k", Token: "t", FencingToken: -1},
		{Key: "k", Token: "t", TTL: time.Nanosecond},
		{Key: "k", Token: "t", TTL: time.Hour},
	} {
		require.ErrorIs(t, second(l.Resume(background, info)), distlock.ErrInvalidArgument)
	}
	valid := distlock.Info{Key: "k", Token: "t"}
	require.ErrorIs(t, second(l.Resume(background, valid, distlock.WithWait(0))), distlock.ErrInvalidArgument)
	require.NoError(t, l.Close())
	require.ErrorIs(t, second(l.Resume(background, valid)), distlock.ErrClosed)
	require.Empty(t, store.calls)
}

func TestTheHooksOfALeaseThatMovesAreBalanced(t *testing.T) {
	var events []string
	hook := func(name string) func(distlock.Event) {
		return func(e distlock.Event) { events = append(events, strings.TrimSpace(name+" "+e.Op)) }
	}
	l, _ := newLocker(t, distlock.Config{Trace: &distlock.Trace{
		Acquired: hook("acquired"), Ended: hook("ended"), Released: hook("released"), GaveUp: hook("gave up"),
	}})
	info, err := acquire(t, l).Detach()
	require.NoError(t, err)
	h, err := l.Resume(background, info)
	require.NoError(t, err)
	require.NoError(t, h.Release(background))
	require.Error(t, second(l.Resume(background, info)))
	require.Equal(t, []string{"acquired", "ended detach", "acquired resume", "ended", "released", "gave up"}, events)

	events = nil
	require.NoError(t, l.Close())
	require.ErrorIs(t, second(l.Resume(background, info)), distlock.ErrClosed)
	require.Equal(t, []string{"gave up"}, events)
}
