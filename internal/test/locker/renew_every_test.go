package locker_test

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/test/tier"
)

const every = 250 * time.Millisecond

var often = distlock.WithRenewEvery(every)

func TestALostKeyIsNoticedWithinTheIntervalAlsoAfterAnOutage(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{Grace: distlock.NoGrace, RetryDelay: time.Second})
		h := acquire(t, l, often)
		time.Sleep(time.Second + time.Millisecond)
		require.Len(t, store.requests("extend"), 4)
		store.setVerdict("extend", backend.Rejected)
		time.Sleep(25 * time.Second)
		require.Len(t, store.requests("extend"), 104, "a failing server gets as many as a healthy one")
		require.NoError(t, h.Err())

		store.deleteKey("k")
		store.setVerdict("extend", backend.Agreed)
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
		"0":                     {[]distlock.Option{distlock.WithRenewEvery(0)}, 7},
		"longer than the TTL":   {[]distlock.Option{distlock.WithRenewEvery(time.Hour)}, 7},
		"before WithAutoExtend": {[]distlock.Option{often, distlock.WithAutoExtend()}, 240},
		"before WithMaxHold":    {[]distlock.Option{often, limit}, 4},
		"after WithMaxHold":     {[]distlock.Option{limit, often}, 4},
	} {
		tier.Seeded(t, func(t *testing.T) {
			l, store := newLocker(t, distlock.Config{})
			h := acquire(t, l, c.opts...)
			time.Sleep(time.Minute + time.Millisecond)
			require.Len(t, store.requests("extend"), c.renewals, name)
			_ = h.Release(background)
		})
	}
}

func TestALeaseThatIsHandedOverHasTheIntervalOfItsOwnCall(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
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
		tier.Seeded(t, func(t *testing.T) {
			l, store := newLocker(t, distlock.Config{})
			defer holdMany(t, l, groups)()
			time.Sleep(10*time.Second + time.Millisecond)
			require.Len(t, store.requests("extend"), renewals)
		})
	}
}

func TestALeaderHasItsIntervalBackWithinASecondOfABatch(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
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

func TestTheRenewalsThatAreNotEarlyAreAsFewAsWithoutTheOption(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var mu sync.Mutex
		began, usual := time.Now(), make(map[string][]float64)
		l, store := newLocker(t, distlock.Config{Grace: distlock.NoGrace, Trace: &distlock.Trace{Extended: func(e distlock.Event) {
			mu.Lock()
			defer mu.Unlock()
			if !e.Early {
				usual[e.Key] = append(usual[e.Key], time.Since(began).Seconds())
			}
		}}})
		h := acquire(t, l, often)
		require.NoError(t, h.Extend(background, 0))
		time.AfterFunc(17100*time.Millisecond, func() { store.setVerdict("extend", backend.Rejected) })
		time.AfterFunc(22100*time.Millisecond, func() { store.setVerdict("extend", backend.Agreed) })
		require.NoError(t, l.Do(background, "plain", func(context.Context) error {
			time.Sleep(35 * time.Second)
			return nil
		}))
		require.NoError(t, h.Release(background))
		mu.Lock()
		defer mu.Unlock()
		require.Equal(t, []float64{0, 10, 20, 21, 22, 23, 33}, usual["k"])
		isOfK := func(r backend.ExtendRequest) bool { return r.Key == "k" }
		require.Len(t, usual["plain"], len(slices.DeleteFunc(sent[backend.ExtendRequest](store), isOfK)))
	})
}
