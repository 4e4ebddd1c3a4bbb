package locker_test

import (
	"context"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/test/tier"
)

func succeedAll(context.Context, *distlock.Group) error { return nil }

func TestTheContextOfAGroupEndsWithItsFirstLease(t *testing.T) {
	for _, key := range abc {
		tier.Seeded(t, func(t *testing.T) {
			l, store := newLocker(t, distlock.Config{})
			g := acquireAll(t, l, abc, distlock.WithAutoExtend())
			ctx, cancel := g.Context(background)
			defer cancel()
			store.deleteKey(key)
			<-ctx.Done()
			require.ErrorIs(t, context.Cause(ctx), distlock.ErrLost)
			require.Equal(t, g.Handle(key).Err(), context.Cause(ctx))

			late, cancel := g.Context(background)
			defer cancel()
			require.Equal(t, g.Handle(key).Err(), context.Cause(late))
			require.ErrorIs(t, g.Release(background), distlock.ErrLost)
			requireAllFree(t, store, abc...)
		})
	}
}

func TestCancellingTheContextOfAGroupKeepsTheLeases(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		g := acquireAll(t, l, abc)
		ctx, cancel := g.Context(background)
		cancel()
		require.ErrorIs(t, ctx.Err(), context.Canceled)
		requireAllHeld(t, store, g, abc...)
	})
}

func TestCallsInsideDoAllReenterOrFailAtOnce(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, forever)
		require.NoError(t, l.Do(background, "outer", func(ctx context.Context) error {
			return l.DoAll(ctx, abc, func(ctx context.Context, g *distlock.Group) error {
				require.Same(t, g.Handle("a"), distlock.FromContext(ctx))
				for _, key := range []string{"a", "b", "c", "outer"} {
					require.ErrorIs(t, l.Do(ctx, key, succeed), distlock.ErrHeld)
					require.NoError(t, l.Do(ctx, key, func(ctx context.Context) error {
						require.Equal(t, key, distlock.FromContext(ctx).Key())
						return nil
					}, distlock.WithReentry()))
				}
				requireAllHeld(t, store, g, abc...)
				return nil
			})
		}))
		require.Len(t, store.requests("acquire"), 4)
	})
}

func TestAGroupExtendsAndReleasesInOneRoundTrip(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		g := acquireAll(t, l, abc)
		store.setDelay("extend", 5*time.Millisecond)
		store.setDelay("release", 5*time.Millisecond)
		start := time.Now()
		require.NoError(t, g.Extend(background, time.Hour))
		require.Equal(t, 5*time.Millisecond, time.Since(start))
		time.Sleep(50 * time.Minute)
		requireAllHeld(t, store, g, abc...)

		start = time.Now()
		require.NoError(t, g.Release(background))
		require.Equal(t, 5*time.Millisecond, time.Since(start))
		requireAllFree(t, store, abc...)
		require.NoError(t, g.Release(background))
		require.Len(t, store.requests("release"), 3)
		require.ErrorIs(t, g.Extend(background, 0), distlock.ErrReleased)
	})
}

func TestAGroupJoinsTheErrorsOfItsLeases(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		g := acquireAll(t, l, abc)
		var noContext context.Context
		require.Equal(t, g.Handle("a").Extend(background, -1), g.Extend(background, -1))
		require.ErrorIs(t, g.Extend(noContext, 0), distlock.ErrInvalidArgument)
		require.ErrorIs(t, g.Release(noContext), distlock.ErrInvalidArgument)

		store.deleteKey("a")
		store.deleteKey("c")
		err := g.Extend(background, 0)
		require.ErrorIs(t, err, distlock.ErrLost)
		require.ErrorContains(t, err, `"a"`)
		require.ErrorContains(t, err, `"c"`)
		require.Equal(t, 1, g.Handle("b").Info().Extensions)

		store.setVerdict("release", backend.Unanswered)
		err = g.Release(background)
		require.ErrorIs(t, err, distlock.ErrLost)
		require.ErrorIs(t, err, distlock.ErrUnavailable)
		store.setVerdict("release", backend.Agreed)
		require.NoError(t, g.Release(background))
		require.Len(t, store.requests("release"), 4)
		requireAllFree(t, store, abc...)
	})
}

func TestDoAllRenewsTheLeasesAndReturnsTheErrorOfItsFunction(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		err := l.DoAll(background, abc, func(ctx context.Context, g *distlock.Group) error {
			time.Sleep(5 * time.Minute)
			require.NoError(t, ctx.Err())
			requireAllHeld(t, store, g, abc...)
			return errWork
		}, distlock.WithWait(time.Second))
		require.Same(t, errWork, err)
		requireAllFree(t, store, abc...)
	})
}

func TestDoAllReportsALostLease(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		err := l.DoAll(background, abc, func(ctx context.Context, _ *distlock.Group) error {
			store.deleteKey("b")
			<-ctx.Done()
			return errWork
		})
		require.ErrorIs(t, err, errWork)
		require.ErrorIs(t, err, distlock.ErrLost)
		requireAllFree(t, store, abc...)
	})
}

func TestDoAllReleasesAfterAPanicOrGoexit(t *testing.T) {
	for want, abort := range map[any]func(){"boom": func() { panic("boom") }, nil: runtime.Goexit} {
		l, store := newLocker(t, distlock.Config{})
		recovered := make(chan any)
		go func() {
			defer func() { recovered <- recover() }()
			_ = l.DoAll(background, abc, func(context.Context, *distlock.Group) error { abort(); return nil })
		}()
		require.Equal(t, want, <-recovered)
		requireAllFree(t, store, abc...)
	}
}

func TestTheErrorOfALargeGroupCountsWhatItDoesNotShow(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		keys := make([]string, 1000)
		for i := range keys {
			keys[i] = fmt.Sprintf("item:%03d", i)
		}
		g, err := l.AcquireAll(background, keys)
		require.NoError(t, err)
		store.deleteKey("item:777")
		require.ErrorIs(t, g.Extend(background, 0), distlock.ErrLost)
		store.setVerdict("extend", backend.Unanswered)
		store.setVerdict("release", backend.Unanswered)

		for _, err := range []error{g.Extend(background, 0), g.Release(background)} {
			require.Less(t, len(err.Error()), 1000)
			require.ErrorContains(t, err, "item:000")
			require.ErrorContains(t, err, "item:777", "the one key with another cause")
			require.ErrorContains(t, err, "997 more")
			var all interface{ Unwrap() []error }
			require.ErrorAs(t, err, &all)
			require.Len(t, all.Unwrap(), len(keys))
		}
	})
}
