package locker_test

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

const every = 250 * time.Millisecond

var often = distlock.WithRenewEvery(every)

func TestALostKeyIsNoticedWithinTheIntervalAlsoAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{RetryDelay: time.Second})
		h := acquire(t, l, often)
		time.Sleep(time.Second + time.Millisecond)
		require.Len(t, store.requests("extend"), 4)
		store.setVerdict("extend", distlock.Rejected)
		time.Sleep(25 * time.Second)
		require.Len(t, store.requests("extend"), 104, "a failing server gets as many as a healthy one")
		require.NoError(t, h.Err())

		store.deleteKey("k")
		store.setVerdict("extend", distlock.Agreed)
		back := time.Now()
		<-h.Done()
		require.LessOrEqual(t, time.Since(back), every)
		require.ErrorIs(t, h.Err(), distlock.ErrLost)
	})
}

func TestAnIntervalOnlyAddsRenewals(t *testing.T) {
	limit := distlock.WithMaxHold(time.Second + every/2)
	for name, c := range map[string]struct {
		opts     []distlock.Option
		renewals int // in a minute
	}{
		"0":                     {[]distlock.Option{distlock.WithRenewEvery(0)}, 6},
		"longer than the TTL":   {[]distlock.Option{distlock.WithRenewEvery(time.Hour)}, 6},
		"before WithAutoExtend": {[]distlock.Option{often, distlock.WithAutoExtend()}, 240},
		"before WithMaxHold":    {[]distlock.Option{often, limit}, 4},
		"after WithMaxHold":     {[]distlock.Option{limit, often}, 4},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, store := newLocker(t, distlock.Config{})
			h := acquire(t, l, c.opts...)
			time.Sleep(time.Minute + time.Millisecond)
			require.Len(t, store.requests("extend"), c.renewals, name)
			_ = h.Release(background)
		})
	}
}

func TestALeaseThatIsHandedOverHasTheIntervalOfItsOwnCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		first := acquire(t, l)
		time.AfterFunc(time.Millisecond, func() { _ = first.Release(background) })
		second := acquire(t, l, often)
		time.Sleep(time.Second + time.Millisecond)
		require.Len(t, store.requests("extend"), 4)
		require.NoError(t, second.Release(background))
	})
}

// holdMany acquires groups of a thousand keys each, and returns a function that releases them.
func holdMany(t *testing.T, l *distlock.Locker, groups int) (release func()) {
	var held []*distlock.Group
	for g := range groups {
		keys := make([]string, 1000)
		for i := range keys {
			keys[i] = strconv.Itoa(g*len(keys) + i)
		}
		group, err := l.AcquireAll(background, keys, often)
		require.NoError(t, err)
		held = append(held, group)
	}
	return func() {
		for _, group := range held {
			require.NoError(t, group.Release(background))
		}
	}
}

func TestManyLeasesShareARateAndGetAtLeastTheUsualRenewals(t *testing.T) {
	for groups, renewals := range map[int]int{1: 4000, 5: 5000} { // in ten seconds
		synctest.Test(t, func(t *testing.T) {
			l, store := newLocker(t, distlock.Config{})
			defer holdMany(t, l, groups)()
			time.Sleep(10*time.Second + time.Millisecond)
			require.Len(t, store.requests("extend"), renewals)
		})
	}
}

func TestALeaderHasItsIntervalBackWithinASecondOfABatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		leader, release := acquire(t, l, often), holdMany(t, l, 2)
		time.Sleep(time.Second)
		release()
		store.deleteKey("k")
		deleted := time.Now()
		<-leader.Done()
		require.LessOrEqual(t, time.Since(deleted), time.Second)
	})
}

func TestOnlyARenewalThatTheLeaseDoesNotNeedYetIsEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		early := make(map[string][]bool)
		l, store := newLocker(t, distlock.Config{Trace: &distlock.Trace{Extended: func(e distlock.Event) {
			mu.Lock()
			defer mu.Unlock()
			early[e.Key] = append(early[e.Key], e.Early)
		}}})
		h := acquire(t, l, distlock.WithRenewEvery(4*time.Second))
		require.NoError(t, h.Extend(background, 0))
		time.AfterFunc(5*time.Second, func() { store.setVerdict("extend", distlock.Rejected) })
		require.NoError(t, l.Do(background, "plain", func(context.Context) error {
			time.Sleep(14*time.Second + time.Millisecond)
			return nil
		}))
		require.NoError(t, h.Release(background))
		mu.Lock()
		defer mu.Unlock()
		require.Equal(t, []bool{false, true, true, true, false}, early["k"], "by hand, and after 4, 8, 12 and 14 s")
		require.NotEmpty(t, early["plain"])
		require.NotContains(t, early["plain"], true)
	})
}
