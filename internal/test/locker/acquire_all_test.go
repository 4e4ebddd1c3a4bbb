package locker_test

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/memstore"
	"github.com/lilith/distlock/internal/test/tier"
)

var abc = []string{"c", "a", "b"}

// numberedKeys returns n keys in sorted order.
func numberedKeys(n int) []string {
	keys := make([]string, n)
	for i := range keys {
		keys[i] = fmt.Sprintf("k%04d", i)
	}
	return keys
}

func acquireAll(t *testing.T, l *distlock.Locker, keys []string, opts ...distlock.Option) *distlock.Group {
	t.Helper()
	g, err := l.AcquireAll(background, keys, opts...)
	require.NoError(t, err)
	return g
}

func requireAllHeld(t *testing.T, store *fakeStore, g *distlock.Group, keys ...string) {
	t.Helper()
	for _, key := range keys {
		require.NoError(t, g.Handle(key).Err())
		require.Equal(t, g.Handle(key).Token(), store.owner(key), key)
	}
}

func requireAllFree(t *testing.T, store *fakeStore, keys ...string) {
	t.Helper()
	for _, key := range keys {
		require.Empty(t, store.owner(key), key)
	}
}

func requireInTheWay(t *testing.T, err error, key string, why error) {
	t.Helper()
	var failed *distlock.AcquisitionError
	require.ErrorAs(t, err, &failed)
	require.Equal(t, key, failed.Key)
	require.ErrorIs(t, err, why)
}

func TestAcquireAllAsksForFreeKeysTogether(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		store.setDelay("acquire", 5*time.Millisecond)
		keys := numberedKeys(1024)
		given := slices.Concat(keys, keys)
		start := time.Now()
		g := acquireAll(t, l, given)
		require.Equal(t, 5*time.Millisecond, time.Since(start))
		require.Len(t, store.requests("acquire"), len(keys))
		require.Empty(t, store.requests("extend"))
		requireAllHeld(t, store, g, keys...)
		require.Equal(t, slices.Concat(keys, keys), given, "the caller's slice has changed")
		require.Nil(t, g.Handle("other"))
	})
}

func TestAcquireAllChecksAllArgumentsBeforeItSends(t *testing.T) {
	l, store := newLocker(t, distlock.Config{})
	for name, c := range map[string]struct {
		ctx  context.Context
		keys []string
		opts []distlock.Option
	}{
		"no keys":       {background, nil, nil},
		"too many keys": {background, numberedKeys(1025), nil},
		"an empty key":  {background, []string{"a", ""}, nil},
		"a huge key":    {background, []string{"a", "z" + string(make([]byte, 1<<20))}, nil},
		"no context":    {nil, abc, nil},
		"a nil option":  {background, abc, []distlock.Option{nil}},
		"a bad TTL":     {background, abc, []distlock.Option{distlock.WithTTL(1)}},
		"reentry":       {background, abc, []distlock.Option{distlock.WithReentry()}},
	} {
		_, err := l.AcquireAll(c.ctx, c.keys, c.opts...)
		require.ErrorIs(t, err, distlock.ErrInvalidArgument, name)
		require.ErrorIs(t, l.DoAll(c.ctx, c.keys, succeedAll, c.opts...), distlock.ErrInvalidArgument, name)
	}
	require.ErrorIs(t, l.DoAll(background, abc, nil), distlock.ErrInvalidArgument)
	require.Empty(t, store.calls)
}

func TestAcquireAllWaitsWithOnlySmallerKeys(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, forever)
		store.lockAsOther("b", time.Minute)
		time.AfterFunc(time.Second, func() {
			assert.NotEmpty(t, store.owner("a"))
			assert.Empty(t, store.owner("c"))
		})
		requireAllHeld(t, store, acquireAll(t, l, abc), abc...)
	})
}

func TestAFailedAcquireAllKeepsNoKeyAndGivesUpOnce(t *testing.T) {
	for name, c := range map[string]struct {
		retries  int
		opts     []distlock.Option
		end      func(*distlock.Locker, context.CancelFunc) // after a second
		want     error
		min, max time.Duration
	}{
		"NoRetries":   {retries: distlock.NoRetries, want: distlock.ErrHeld},
		"WithWait(0)": {opts: []distlock.Option{distlock.WithWait(0)}, want: distlock.ErrHeld},
		"MaxRetries":  {want: distlock.ErrHeld, min: 350 * time.Millisecond, max: 700 * time.Millisecond},
		"WithWait": {
			opts: []distlock.Option{distlock.WithWait(time.Minute)},
			want: context.DeadlineExceeded, min: time.Minute, max: time.Minute,
		},
		"cancelled": {
			retries: distlock.RetryForever, want: context.Canceled, min: time.Second, max: time.Second,
			end: func(_ *distlock.Locker, cancel context.CancelFunc) { cancel() },
		},
		"closed": {
			retries: distlock.RetryForever, want: distlock.ErrClosed, min: time.Second, max: time.Second,
			end: func(l *distlock.Locker, _ context.CancelFunc) { _ = l.Close() },
		},
	} {
		t.Run(name, func(t *testing.T) {
			tier.Seeded(t, func(t *testing.T) {
				var held atomic.Int32
				var gaveUp []error
				l, store := newLocker(t, distlock.Config{MaxRetries: c.retries, Trace: &distlock.Trace{
					Acquired: func(distlock.Event) { held.Add(1) },
					Ended:    func(distlock.Event) { held.Add(-1) },
					GaveUp:   func(e distlock.Event) { gaveUp = append(gaveUp, e.Err) },
				}})
				store.lockAsOther("b", time.Hour)
				ctx, cancel := context.WithCancel(background)
				defer cancel()
				if c.end != nil {
					time.AfterFunc(time.Second, func() { c.end(l, cancel) })
				}
				start := time.Now()
				g, err := l.AcquireAll(ctx, abc, c.opts...)
				require.Nil(t, g)
				requireInTheWay(t, err, "b", distlock.ErrHeld)
				require.ErrorIs(t, err, c.want)
				require.WithinRange(t, time.Now(), start.Add(c.min), start.Add(c.max))
				requireAllFree(t, store, "a", "c")
				require.Equal(t, []error{err}, gaveUp)
				require.Zero(t, held.Load())
				if c.max == 0 {
					require.Len(t, store.requests("acquire"), 3)
				}
			})
		})
	}
}

func TestAcquireAllSendsNothingAfterItsContextOrClose(t *testing.T) {
	gaveUp := 0
	l, store := newLocker(t, distlock.Config{Trace: &distlock.Trace{GaveUp: func(distlock.Event) { gaveUp++ }}})
	ctx, cancel := context.WithCancel(background)
	cancel()
	_, err := l.AcquireAll(ctx, abc)
	require.ErrorIs(t, err, context.Canceled)
	require.NoError(t, l.Close())
	_, err = l.AcquireAll(background, abc)
	require.ErrorIs(t, err, distlock.ErrClosed)
	require.Empty(t, store.calls)
	require.Equal(t, 2, gaveUp)
}

func TestWithWaitBoundsTheWaitForAllKeysTogether(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		store.lockAsOther("a", 8*time.Second)
		store.lockAsOther("c", 16*time.Second)
		start := time.Now()
		_, err := l.AcquireAll(background, abc, distlock.WithWait(10*time.Second))
		requireInTheWay(t, err, "c", context.DeadlineExceeded)
		require.Equal(t, 10*time.Second, time.Since(start))
		requireAllFree(t, store, "a", "b")
	})
}

func TestAShortWaitGetsFreeKeys(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		store.setDelay("acquire", 50*time.Millisecond)
		requireAllHeld(t, store, acquireAll(t, l, abc, distlock.WithWait(time.Nanosecond)), abc...)
	})
}

// A rejectingStore rejects the attempts for one key permanently.
type rejectingStore struct {
	*fakeStore
	key string
}

func (s rejectingStore) Acquire(ctx context.Context, req backend.AcquireRequest) backend.AcquireResult {
	if req.Key == s.key {
		return backend.AcquireResult{Decision: failed(req.OnVote, backend.Rejected, errWork)}
	}
	return s.fakeStore.Acquire(ctx, req)
}

func TestAPermanentErrorEndsAcquireAllBeforeAnyWait(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		store := newFakeStore()
		l, err := assemble.Locker(rejectingStore{store, "c"}, forever)
		require.NoError(t, err)
		store.lockAsOther("a", time.Hour)
		start := time.Now()
		_, err = l.AcquireAll(background, abc)
		requireInTheWay(t, err, "c", distlock.ErrRejected)
		require.Zero(t, time.Since(start))
		requireAllFree(t, store, "b")
	})
}

func TestAcquireAllFailsAtOnceForAKeyOfItsOwnContext(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, forever)
		store.lockAsOther("a", time.Hour)
		require.NoError(t, l.Do(background, "c", func(ctx context.Context) error {
			_, err := l.AcquireAll(ctx, abc, distlock.WithWait(time.Minute))
			requireInTheWay(t, err, "c", distlock.ErrHeld)
			require.ErrorContains(t, err, "held by the caller itself")
			return nil
		}))
		require.Len(t, store.requests("acquire"), 1)
	})
}

func TestLeasesAreFreshAfterALongWaitAndRenewedOnlyOnRequest(t *testing.T) {
	const ttl = 3 * time.Second
	for name, c := range map[string]struct {
		opts     []distlock.Option
		min, max time.Duration // of the leases, from the return
	}{
		"no option":      {nil, ttl * 9 / 10, ttl},
		"WithMaxHold":    {[]distlock.Option{distlock.WithMaxHold(10 * time.Second)}, 10 * time.Second, 10*time.Second + ttl},
		"WithAutoExtend": {[]distlock.Option{distlock.WithAutoExtend()}, time.Minute, 0},
	} {
		t.Run(name, func(t *testing.T) {
			tier.Seeded(t, func(t *testing.T) {
				l, store := newLocker(t, distlock.Config{TTL: ttl, MaxRetries: distlock.RetryForever})
				store.lockAsOther("b", time.Minute+900*time.Millisecond) // just before a renewal
				g := acquireAll(t, l, abc, c.opts...)
				require.Equal(t, store.requests("acquire")[0].at, g.Handle("a").Info().AcquiredAt)
				time.Sleep(c.min)
				requireAllHeld(t, store, g, abc...)
				if c.max == 0 {
					require.NoError(t, g.Release(background))
				} else {
					time.Sleep(c.max - c.min + time.Millisecond)
				}
				requireAllFree(t, store, abc...)
			})
		})
	}
}

func TestALeaseLostDuringTheWaitIsAcquiredAgainInOrder(t *testing.T) {
	// A renewal finds the early loss, and the extension after the wait finds the late one.
	for _, lostAfter := range []time.Duration{time.Second, 59 * time.Second} {
		tier.Seeded(t, func(t *testing.T) {
			l, store := newLocker(t, forever)
			store.lockAsOther("c", time.Minute-time.Second/2)
			time.AfterFunc(lostAfter, func() { store.lockAsOther("a", 2*time.Minute) })
			time.AfterFunc(90*time.Second, func() {
				assert.Empty(t, store.owner("b"))
				assert.Empty(t, store.owner("c"))
			})
			requireAllHeld(t, store, acquireAll(t, l, abc), abc...)
		})
	}
}

func TestALeaseThatCannotBeExtendedAfterTheWaitIsReplaced(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, forever)
		store.lockAsOther("c", 25*time.Second)
		store.setVerdict("extend", backend.Unanswered)
		g := acquireAll(t, l, abc)
		time.Sleep(25 * time.Second)
		requireAllHeld(t, store, g, abc...)
	})
}

func TestMaxRetriesBoundsHowOftenLostLeasesAreAcquiredAgain(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var store *fakeStore
		var losses int
		l, store := newLocker(t, distlock.Config{MaxRetries: 2, Trace: &distlock.Trace{
			Acquired: func(e distlock.Event) {
				if e.Key == "b" && e.Attempt > 1 { // after a wait: another owner takes a
					losses++
					store.lockAsOther("a", 10*time.Millisecond)
				} else if e.Key == "a" && e.Attempt > 1 {
					store.lockAsOther("b", 10*time.Millisecond)
				}
			},
		}})
		store.lockAsOther("b", 10*time.Millisecond)
		_, err := l.AcquireAll(background, []string{"a", "b"})
		requireInTheWay(t, err, "a", distlock.ErrUnavailable)
		require.Equal(t, 3, losses)
		requireAllFree(t, store, "b")
	})
}

func TestRequestsGrowLinearlyWithContendedKeys(t *testing.T) {
	for _, every := range []int{1, 2, 7} {
		tier.Seeded(t, func(t *testing.T) {
			l, store := newLocker(t, distlock.Config{MaxRetries: distlock.RetryForever})
			keys := numberedKeys(200)
			for i := 0; i < len(keys); i += every {
				store.lockAsOther(keys[i], time.Duration(i+1)*5*time.Millisecond)
			}
			g := acquireAll(t, l, keys)
			require.Less(t, len(store.calls), 12*len(keys))
			requireAllHeld(t, store, g, keys...)
		})
	}
}

func TestAHookThatPanicsOrExitsInAcquireAllReleasesTheOtherKeys(t *testing.T) {
	for want, abort := range map[any]func(){"boom": func() { panic("boom") }, nil: runtime.Goexit} {
		l, store := newLocker(t, distlock.Config{Trace: &distlock.Trace{Attempt: func(e distlock.Event) {
			if e.Key == "b" {
				abort()
			}
		}}})
		recovered := make(chan any)
		go func() {
			defer func() { recovered <- recover() }()
			_, _ = l.AcquireAll(background, abc)
			t.Error("AcquireAll has returned")
		}()
		require.Equal(t, want, <-recovered)
		requireAllFree(t, store, "a", "c")
	}
}

func TestAcquireAllDoesNotOvertakeWaitersOfItsProcess(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, longBackoff)
		store.lockAsOther("b", time.Hour)
		var served atomic.Bool
		go func() {
			assert.NoError(t, l.Do(background, "b", func(context.Context) error { served.Store(true); return nil }))
		}()
		synctest.Wait()
		store.deleteKey("b") // without a notification
		acquireAll(t, l, abc)
		require.True(t, served.Load())
	})
}

func TestALoopOfDoAllLetsOtherProcessesIn(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, forever)
		store.woken = true
		var idle time.Duration
		for range 100 {
			start := time.Now()
			require.NoError(t, l.DoAll(background, abc, func(context.Context, *distlock.Group) error {
				idle += time.Since(start)
				time.Sleep(10 * time.Millisecond)
				return nil
			}))
		}
		require.Greater(t, idle, 50*time.Millisecond)
		require.Less(t, idle, 400*time.Millisecond)
	})
}

func TestCallersWithOverlappingKeysFinishUnderLoad(t *testing.T) {
	for _, processes := range []int{1, 4} {
		tier.Seeded(t, func(t *testing.T) {
			server := new(memstore.Server)
			var lockers []*distlock.Locker
			for range processes {
				l, err := server.Locker(distlock.Config{})
				require.NoError(t, err)
				lockers = append(lockers, l)
			}
			keys := numberedKeys(6)
			var users [6]atomic.Int32
			var wg sync.WaitGroup
			for w := range 16 {
				own := []int{w % 6, (w + 5) % 6, (w + 3) % 6}
				work := func(context.Context, *distlock.Group) error {
					for _, i := range own {
						assert.EqualValues(t, 1, users[i].Add(1))
						defer users[i].Add(-1)
					}
					time.Sleep(10 * time.Millisecond)
					return nil
				}
				wg.Go(func() {
					for range 10 {
						assert.NoError(t, lockers[w%processes].DoAll(background,
							[]string{keys[own[0]], keys[own[1]], keys[own[2]]}, work, distlock.WithWait(10*time.Second)))
					}
				})
			}
			wg.Wait()
		})
	}
}
