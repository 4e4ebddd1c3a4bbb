package locker_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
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

func TestHooksAreCalledInOrder(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var mu sync.Mutex
		var got []string
		note := func(what string) func(distlock.Event) {
			return func(e distlock.Event) {
				mu.Lock()
				defer mu.Unlock()
				require.Equal(t, "k", e.Key)
				if e.Vote.Node != "" {
					what = fmt.Sprintf("vote on %s: %v", e.Op, e.Vote.Outcome)
				}
				got = append(got, fmt.Sprintf("%s err=%t", what, e.Err != nil))
			}
		}
		l, store := newLocker(t, distlock.Config{KeyPrefix: "p:", MaxRetries: 1, TTL: 3 * time.Second, Trace: &distlock.Trace{
			Waiting: note("waiting"), Attempt: note("attempt"), Vote: note("vote"), Acquired: note("acquired"),
			Extended: note("extended"), Lost: note("lost"), Released: note("released"),
		}})
		store.lockAsOther("p:k", 20*time.Millisecond)
		h := acquire(t, l)
		require.NoError(t, h.Extend(context.Background(), 0))
		store.deleteKey("p:k")
		require.ErrorIs(t, h.Extend(context.Background(), 0), distlock.ErrLost)
		require.ErrorIs(t, h.Release(context.Background()), distlock.ErrLost)
		require.NoError(t, acquire(t, l).Release(context.Background()))
		require.Equal(t, []string{
			"vote on acquire: refused err=false",
			"attempt err=true", "waiting err=true",
			"vote on acquire: granted err=false", "attempt err=false", "acquired err=false",
			"vote on extend: granted err=false", "extended err=false",
			"vote on extend: refused err=false", "lost err=true", "extended err=true",
			"vote on release: refused err=false", "released err=true",
			"vote on acquire: granted err=false", "attempt err=false", "acquired err=false",
			"vote on release: granted err=false", "released err=false",
		}, got)
	})
}

func TestTheElapsedTimeOfAnAcquisitionIncludesTheWait(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var took []time.Duration
		l, _ := newLocker(t, distlock.Config{MaxRetries: distlock.RetryForever, Trace: &distlock.Trace{
			Acquired: func(e distlock.Event) { took = append(took, e.Elapsed) },
		}})
		h := acquire(t, l)
		c := newWaiters(t, l)
		c.join(background, 0, time.Second)
		c.join(background, 1, 0)
		time.Sleep(time.Second)
		require.NoError(t, h.Release(background))
		c.done.Wait()
		require.Equal(t, []time.Duration{0, time.Second, 2 * time.Second}, took)
	})
}

func TestLostIsCalledForAnUnusedHandle(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		lost := make(chan distlock.Event, 1)
		l, _ := newLocker(t, distlock.Config{TTL: time.Second, Trace: &distlock.Trace{Lost: func(e distlock.Event) { lost <- e }}})
		h := acquire(t, l)
		e := <-lost
		require.Equal(t, h.Token(), e.Token)
		require.ErrorIs(t, e.Err, distlock.ErrLost)
		require.False(t, e.ValidUntil.IsZero())
	})
}

func TestReleasedHasTheEndOfTheLease(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var got []time.Time
		l, _ := newLocker(t, distlock.Config{TTL: 3 * time.Second, Trace: &distlock.Trace{
			Released: func(e distlock.Event) { got = append(got, e.ValidUntil) },
		}})
		h := acquire(t, l)
		time.Sleep(time.Second)
		releasedAt := time.Now()
		require.NoError(t, h.Release(context.Background()))
		expired := acquire(t, l)
		time.Sleep(4 * time.Second)
		require.ErrorIs(t, expired.Release(context.Background()), distlock.ErrLost)
		require.Len(t, got, 2)
		require.True(t, got[0].Equal(releasedAt), "%v, and released at %v", got[0], releasedAt)
		require.True(t, got[1].Equal(expired.ValidUntil()), "%v, and over at %v", got[1], expired.ValidUntil())
	})
}

func TestAHookMayReleaseTheLock(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var h *distlock.Handle
		got := make(map[string]int)
		release := func(what string) func(distlock.Event) {
			return func(distlock.Event) {
				got[what]++
				_ = h.Release(context.Background())
			}
		}
		l, _ := newLocker(t, distlock.Config{TTL: time.Second, Trace: &distlock.Trace{
			Lost: release("lost"), Released: release("released"),
		}})
		h = acquire(t, l)
		clock.SimulateSuspend(time.Second)
		require.ErrorIs(t, h.Release(context.Background()), distlock.ErrLost) // it notices the expiry
		require.Equal(t, map[string]int{"lost": 1, "released": 1}, got)
	})
}

func TestAHookThatPanicsDoesNotBlockRelease(t *testing.T) {
	for _, op := range []string{"extend", "release"} {
		tier.Seeded(t, func(t *testing.T) {
			l, store := newLocker(t, distlock.Config{Trace: &distlock.Trace{Vote: func(e distlock.Event) {
				if e.Op == op {
					op = "" // once
					panic("boom")
				}
			}}})
			h := acquire(t, l)
			require.PanicsWithValue(t, "boom", func() {
				_ = h.Extend(context.Background(), 0)
				_ = h.Release(context.Background())
			})
			_ = h.Release(context.Background())
			require.Empty(t, store.owner("k"))
		})
	}
}

func TestAHookThatPanicsDoesNotBlockTheNextWaiter(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		panics := true
		l, _ := newLocker(t, distlock.Config{MaxRetries: distlock.RetryForever, Trace: &distlock.Trace{Vote: func(e distlock.Event) {
			if e.Op == "release" && panics {
				panics = false
				panic("boom")
			}
		}}})
		h := acquire(t, l)
		c := newWaiters(t, l)
		c.join(background, 0, 0)
		require.PanicsWithValue(t, "boom", func() { _ = h.Release(background) })
		c.done.Wait()
		require.Equal(t, []int{0}, c.served)
	})
}

func TestAHookThatPanicsDoesNotBlockOtherLocks(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, _ := newLocker(t, distlock.Config{Trace: &distlock.Trace{Acquired: func(e distlock.Event) {
			if e.Key == "k" {
				panic("boom")
			}
		}}})
		require.PanicsWithValue(t, "boom", func() { _, _ = l.Acquire(background, "k") })
		_, err := l.Acquire(background, "another")
		require.NoError(t, err)
	})
}

func TestAHookMayCallTheHandle(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var h *distlock.Handle
		l, store := newLocker(t, distlock.Config{TTL: 3 * time.Second, Trace: &distlock.Trace{
			Extended: func(distlock.Event) { _ = h.Release(context.Background()) },
			Released: func(distlock.Event) { _ = h.Err() },
		}})
		h = acquire(t, l, distlock.WithAutoExtend())
		<-h.Done()
		synctest.Wait()
		require.ErrorIs(t, h.Err(), distlock.ErrReleased)
		require.Empty(t, store.owner("k"))
	})
}

// checksAfterSuspend is a Store that checks after a suspend whether the lease is still held.
type checksAfterSuspend struct{ *fakeStore }

func (s checksAfterSuspend) Extend(ctx context.Context, req backend.ExtendRequest) backend.ExtendResult {
	res := s.fakeStore.Extend(ctx, req)
	clock.SimulateSuspend(time.Minute)
	if req.Held() {
		res.Verdict = backend.Rejected
	}
	return res
}

func TestAHookMayReleaseALeaseThatEndsDuringItsExtension(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var h *distlock.Handle
		l, err := assemble.Locker(checksAfterSuspend{newFakeStore()}, distlock.Config{TTL: 30 * time.Second, Trace: &distlock.Trace{
			Lost: func(distlock.Event) { _ = h.Release(context.Background()) },
		}})
		require.NoError(t, err)
		h = acquire(t, l)
		require.ErrorIs(t, h.Extend(context.Background(), 0), distlock.ErrLost)
	})
}

// However a lease ends, Ended is called once, before the next lease of the key begins.
func TestEndedIsCalledOnceForEachLease(t *testing.T) {
	release := func(h *distlock.Handle) { _ = h.Release(background) }
	for name, c := range map[string]struct {
		end  func(h *distlock.Handle, store *fakeStore)
		held time.Duration
		err  error
	}{
		"released": {func(h *distlock.Handle, _ *fakeStore) { release(h) }, time.Second, nil},
		"released twice": {func(h *distlock.Handle, store *fakeStore) {
			store.setVerdict("release", backend.Unanswered)
			release(h)
			store.setVerdict("release", backend.Agreed)
			release(h)
		}, time.Second, nil},
		"left to expire": {func(*distlock.Handle, *fakeStore) {}, 3*time.Second - 35*time.Millisecond, distlock.ErrLost},
		"expired, then released": {func(h *distlock.Handle, _ *fakeStore) {
			time.Sleep(4 * time.Second)
			release(h)
		}, 3*time.Second - 35*time.Millisecond, distlock.ErrLost},
		"lost, then released": {func(h *distlock.Handle, store *fakeStore) {
			store.deleteKey("k")
			_ = h.Extend(background, 0)
			release(h)
		}, time.Second, distlock.ErrLost},
	} {
		t.Run(name, func(t *testing.T) {
			tier.Seeded(t, func(t *testing.T) {
				var ended []distlock.Event
				l, store := newLocker(t, distlock.Config{TTL: 3 * time.Second, Trace: &distlock.Trace{
					Ended: func(e distlock.Event) { ended = append(ended, e) },
				}})
				h := acquire(t, l)
				time.Sleep(time.Second)
				c.end(h, store)
				time.Sleep(time.Minute)
				synctest.Wait()
				require.Len(t, ended, 1)
				require.Equal(t, c.held, ended[0].Elapsed)
				require.ErrorIs(t, ended[0].Err, c.err)
				require.Equal(t, h.Token(), ended[0].Token)
			})
		})
	}
}

func TestAKeyIsNeverCountedAsHeldTwice(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var held, maxHeld atomic.Int64
		l, _ := newLocker(t, distlock.Config{MaxRetries: distlock.RetryForever, Trace: &distlock.Trace{
			Acquired: func(distlock.Event) { maxHeld.Store(max(maxHeld.Load(), held.Add(1))) },
			Ended:    func(distlock.Event) { held.Add(-1) },
		}})
		c := newWaiters(t, l)
		for i := range 20 {
			c.join(background, i, time.Millisecond)
		}
		c.done.Wait()
		require.EqualValues(t, 1, maxHeld.Load())
		require.Zero(t, held.Load())
	})
}

func TestGaveUpIsCalledForEachCallThatFails(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var events []distlock.Event
		l, store := newLocker(t, distlock.Config{KeyPrefix: "p:", Trace: &distlock.Trace{
			GaveUp: func(e distlock.Event) { events = append(events, e) },
		}})
		store.lockAsOther("p:k", time.Hour)
		_, held := l.TryAcquire(background, "k")
		_, late := l.WaitForLock(background, "k", time.Second)
		ended, cancel := context.WithCancel(background)
		cancel()
		_, cancelled := l.Acquire(ended, "k")
		do := l.Do(background, "k", func(context.Context) error { return nil })
		_, invalid := l.TryAcquire(background, "k", distlock.WithTTL(-1))
		_, empty := l.TryAcquire(background, "")
		require.NoError(t, l.Do(background, "free", func(context.Context) error { return nil }))
		require.NoError(t, l.Close())
		_, closed := l.TryAcquire(background, "k")

		require.ErrorIs(t, invalid, distlock.ErrInvalidArgument)
		require.ErrorIs(t, empty, distlock.ErrInvalidArgument)
		var got []error
		for _, e := range events {
			require.Equal(t, "k", e.Key)
			got = append(got, e.Err)
		}
		require.Equal(t, []error{held, late, cancelled, do, closed}, got)
		require.Equal(t, 1, events[0].Attempt)
		require.Equal(t, time.Second, events[1].Elapsed)
	})
}

type contextKey struct{}

// Each event has the values of the call that caused it, or of the acquisition.
func TestEventsHaveTheContextOfTheirCause(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		called := func(name string) context.Context { return context.WithValue(background, contextKey{}, name) }
		var mu sync.Mutex
		got := make(map[string]map[string]bool) // hook and cause, and whether the context had ended
		note := func(hook string) func(distlock.Event) {
			return func(e distlock.Event) {
				mu.Lock()
				defer mu.Unlock()
				if e.Op != "" {
					hook = "vote on " + e.Op
				}
				if got[hook] == nil {
					got[hook] = make(map[string]bool)
				}
				got[hook][e.Context.Value(contextKey{}).(string)] = e.Context.Err() != nil
			}
		}
		l, store := newLocker(t, distlock.Config{TTL: 3 * time.Second, Trace: &distlock.Trace{
			Waiting: note("waiting"), Attempt: note("attempt"), Vote: note("vote"), Acquired: note("acquired"), GaveUp: note("gave up"),
			Extended: note("extended"), Lost: note("lost"), Released: note("released"), Ended: note("ended"),
		}})
		ctx, cancel := context.WithCancel(called("acquire"))
		h, err := l.Acquire(ctx, "k", distlock.WithAutoExtend())
		require.NoError(t, err)
		cancel()
		time.Sleep(1500 * time.Millisecond) // for a renewal
		require.NoError(t, h.Extend(called("extend"), 0))
		require.NoError(t, h.Release(called("release")))
		_, err = l.Acquire(called("expiry"), "k")
		require.NoError(t, err)
		time.Sleep(4 * time.Second)
		store.lockAsOther("k", time.Hour)
		_, err = l.Acquire(called("refused"), "k")
		require.True(t, errors.Is(err, distlock.ErrHeld))

		synctest.Wait()
		never := func(names ...string) map[string]bool {
			m := make(map[string]bool)
			for _, name := range names {
				m[name] = false
			}
			return m
		}
		require.Equal(t, map[string]map[string]bool{
			"waiting": never("refused"), "attempt": never("acquire", "expiry", "refused"), "acquired": never("acquire", "expiry"),
			"gave up": never("refused"), "extended": never("acquire", "extend"), "lost": never("expiry"),
			"released": never("release"), "ended": never("release", "expiry"),
			"vote on acquire": never("acquire", "expiry", "refused"), "vote on extend": never("acquire", "extend"),
			"vote on release": never("release"),
		}, got)
	})
}
