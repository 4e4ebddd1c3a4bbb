package locker_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/test/tier"
	"github.com/lilith/distlock/memory"
)

const (
	grace        = 10 * time.Second
	defaultGrace = 5 * time.Second // of a renewed lease with the default TTL

	// graceLease is what the default TTL of 30 s leaves after the grace and the allowance for drift.
	graceLease = 20*time.Second - 302*time.Millisecond
)

// A recipe runs fn under a lock on "k".
type recipe func(ctx context.Context, l *distlock.Locker, fn func(context.Context) error, opts ...distlock.Option) error

// recipes has each call that runs a function under an exclusive lock.
var recipes = map[string]recipe{
	"Do": func(ctx context.Context, l *distlock.Locker, fn func(context.Context) error, opts ...distlock.Option) error {
		return l.Do(ctx, "k", fn, opts...)
	},
	"Once": func(ctx context.Context, l *distlock.Locker, fn func(context.Context) error, opts ...distlock.Option) error {
		_, err := l.Once(ctx, "k", time.Hour, fn, opts...)
		return err
	},
	"Lead": func(ctx context.Context, l *distlock.Locker, fn func(context.Context) error, opts ...distlock.Option) error {
		ctx, resign := context.WithCancel(ctx)
		defer resign()
		return l.Lead(ctx, "k", func(ctx context.Context) error {
			defer resign()
			return fn(ctx)
		}, opts...)
	},
	"DoAll": func(ctx context.Context, l *distlock.Locker, fn func(context.Context) error, opts ...distlock.Option) error {
		return l.DoAll(ctx, []string{"j", "k"}, func(ctx context.Context, _ *distlock.Group) error { return fn(ctx) }, opts...)
	},
}

func TestAHolderThatIsCutOffHasItsGraceBeforeTheNextOwnerStarts(t *testing.T) {
	check := func(t *testing.T, run recipe, opts ...distlock.Option) {
		tier.Seeded(t, func(t *testing.T) {
			l, store := newLocker(t, distlock.Config{})
			next, err := store.server.Locker(forever)
			require.NoError(t, err)
			started := make(chan time.Time, 1)
			err = run(background, l, func(ctx context.Context) error {
				time.Sleep(time.Minute) // the grace must also hold after renewals
				store.setVerdict("extend", backend.Unanswered)
				go func() {
					if _, err := next.Acquire(background, "k"); err == nil {
						started <- time.Now()
					}
				}()
				<-ctx.Done()
				told := time.Now()
				require.ErrorIs(t, context.Cause(ctx), distlock.ErrLost)
				require.InDelta(t, grace+time.Second, (<-started).Sub(told), float64(time.Second))
				return context.Cause(ctx)
			}, append(opts, distlock.WithGrace(grace))...)
			require.ErrorIs(t, err, distlock.ErrLost)
		})
	}
	for name, run := range recipes {
		t.Run(name, func(t *testing.T) { check(t, run) })
	}
	t.Run("reader", func(t *testing.T) { check(t, recipes["Do"], distlock.WithShared()) })
	t.Run("permit", func(t *testing.T) { check(t, recipes["Do"], distlock.WithPermits(2)) })
}

func TestEverySignOfALeaseEndsWithItsGrace(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{})
		h := acquire(t, l, distlock.WithGrace(grace))
		require.Equal(t, graceLease, time.Until(h.ValidUntil()))

		time.Sleep(5 * time.Second)
		require.NoError(t, h.Extend(background, 0))
		require.NoError(t, h.Extend(background, time.Second), "a TTL below the grace changes nothing")
		require.Equal(t, graceLease, time.Until(h.ValidUntil()))
		require.InDelta(t, 30*time.Second, sent[backend.ExtendRequest](store)[1].RepairTTL, float64(time.Millisecond))

		time.Sleep(graceLease)
		requireOver(t, h, distlock.ErrLost)
		require.ErrorIs(t, h.Extend(background, 0), distlock.ErrLost)
		require.Equal(t, h.Token(), store.owner("k"))

		require.ErrorIs(t, h.Release(background), distlock.ErrLost)
		require.Empty(t, store.owner("k"), "work that has stopped does not use up its grace")
	})
}

func TestAWaiterThatGetsAHandOverHasItsOwnGrace(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, forever)
		first := acquire(t, l)
		go func() {
			time.Sleep(time.Millisecond)
			_ = first.Release(background)
		}()
		h := acquire(t, l, distlock.WithGrace(grace))
		require.Len(t, store.requests("handover"), 1)
		require.Equal(t, graceLease, time.Until(h.ValidUntil()))
	})
}

func TestTheGraceOfResumeIsBoundedByTheTTLOfTheInfo(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, _ := newLocker(t, distlock.Config{TTL: time.Second})
		info, err := acquire(t, l, distlock.WithTTL(30*time.Second)).Detach()
		require.NoError(t, err)
		_, err = l.Resume(background, info, distlock.WithGrace(16*time.Second))
		require.ErrorIs(t, err, distlock.ErrInvalidArgument)
		h, err := l.Resume(background, info, distlock.WithGrace(grace))
		require.NoError(t, err)
		require.Equal(t, graceLease, time.Until(h.ValidUntil()))
	})
}

func TestTheLongestGraceLeavesRenewalsSeveralTries(t *testing.T) {
	for _, ttl := range []time.Duration{100 * time.Millisecond, 400 * time.Millisecond, 30 * time.Second} {
		tier.Seeded(t, func(t *testing.T) {
			l, store := newLocker(t, distlock.Config{TTL: ttl})
			store.setVerdict("extend", backend.Unanswered)
			store.setDelay("extend", time.Millisecond)
			h := acquire(t, l, distlock.WithGrace(ttl/2), distlock.WithAutoExtend())
			<-h.Done()
			tries := store.requests("extend")
			require.GreaterOrEqual(t, len(tries), 3)
			require.Equal(t, ttl/6, tries[0].at.Sub(h.Info().AcquiredAt))
			require.LessOrEqual(t, tries[0].NodeTimeout, ttl/4)
		})
	}
}

func TestAGraceOutOfBoundsSendsNothing(t *testing.T) {
	for name, c := range map[string]struct {
		cfg  distlock.Config
		opts []distlock.Option
	}{
		"negative":              {opts: []distlock.Option{distlock.WithGrace(-time.Second)}},
		"above half of the TTL": {opts: []distlock.Option{distlock.WithGrace(15*time.Second + 1)}},
		"before a short TTL":    {opts: []distlock.Option{distlock.WithGrace(time.Second), distlock.WithTTL(time.Second)}},
		"with a high drift":     {distlock.Config{DriftFactor: 0.7}, []distlock.Option{distlock.WithGrace(grace)}},
	} {
		l, store := newLocker(t, c.cfg)
		errs := make(map[string]error)
		_, errs["Acquire"] = l.Acquire(background, "k", c.opts...)
		_, errs["TryAcquire"] = l.TryAcquire(background, "k", c.opts...)
		_, errs["WaitForLock"] = l.WaitForLock(background, "k", time.Second, c.opts...)
		_, errs["AcquireAll"] = l.AcquireAll(background, []string{"k"}, c.opts...)
		_, errs["Resume"] = l.Resume(background, distlock.Info{Key: "k", Token: "t"}, c.opts...)
		for method, run := range recipes {
			errs[method] = run(background, l, succeed, c.opts...)
		}
		for method, err := range errs {
			require.ErrorIs(t, err, distlock.ErrInvalidArgument, "%s: %s", name, method)
			require.ErrorContains(t, err, "WithGrace")
		}
		require.Empty(t, store.calls)
	}
}

// graceOf returns the grace that a Locker with cfg gives to the lease of Acquire.
func graceOf(t *testing.T, cfg distlock.Config, opts ...distlock.Option) (given time.Duration) {
	t.Helper()
	cfg.Trace = &distlock.Trace{Acquired: func(e distlock.Event) { given = e.Grace }}
	cfg, err := cfg.Validate() // The result must behave like the original.
	require.NoError(t, err)
	l, _ := newLocker(t, cfg)
	require.NoError(t, acquire(t, l, opts...).Release(background))
	return given
}

func TestOnlyARenewedLeaseHasAGraceByDefault(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var empty distlock.Config
		renewed := distlock.WithAutoExtend()
		require.Zero(t, graceOf(t, empty))
		require.Equal(t, defaultGrace, graceOf(t, empty, renewed))
		require.Equal(t, defaultGrace, graceOf(t, empty, distlock.WithMaxHold(time.Hour)))
		require.Equal(t, defaultGrace, graceOf(t, empty, renewed, distlock.WithTTL(time.Hour)))
		require.Equal(t, time.Second, graceOf(t, empty, renewed, distlock.WithTTL(6*time.Second)))
		require.Equal(t, 999*time.Millisecond, graceOf(t, distlock.Config{DriftFactor: 0.9}, renewed))

		require.Zero(t, graceOf(t, distlock.Config{Grace: distlock.NoGrace}, renewed))
		require.Zero(t, graceOf(t, distlock.Config{Grace: distlock.NoGrace}, renewed, distlock.WithTTL(time.Second)))
		require.Zero(t, graceOf(t, empty, renewed, distlock.WithGrace(0)))
		require.Zero(t, graceOf(t, empty, renewed, distlock.WithGrace(distlock.NoGrace)))
		require.Equal(t, grace, graceOf(t, distlock.Config{Grace: distlock.NoGrace}, distlock.WithGrace(grace)))
	})
}

func TestWithAnEmptyConfigWorkOutlasts15SecondsAndHasFiveToStop(t *testing.T) {
	for name, run := range recipes {
		tier.Seeded(t, func(t *testing.T) {
			var server memory.Server
			l, err := server.Locker(distlock.Config{})
			require.NoError(t, err)
			next, err := server.Locker(forever)
			require.NoError(t, err)
			err = run(background, l, func(ctx context.Context) error {
				for before := 50 * time.Millisecond; before < 8*time.Second; before += time.Second {
					require.NoError(t, distlock.FromContext(ctx).Err(), name)
					time.Sleep(time.Minute)
					renewal := distlock.FromContext(ctx).ValidUntil().Add(-16365 * time.Millisecond) // the next one
					time.Sleep(time.Until(renewal.Add(25*time.Second/3 - before)))
					server.SetDown(true)
					time.Sleep(15 * time.Second)
					server.SetDown(false)
				}
				time.Sleep(time.Minute)
				require.NoError(t, ctx.Err(), name)

				server.SetDown(true)
				<-ctx.Done()
				told := time.Now()
				server.SetDown(false)
				_, err := next.Acquire(background, "k")
				require.NoError(t, err)
				require.GreaterOrEqual(t, time.Since(told), defaultGrace, name)
				return context.Cause(ctx)
			})
			require.ErrorIs(t, err, distlock.ErrLost, name)
		})
	}
}

func TestASuccessIsRecordedDuringTheGrace(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memory.Server
		l, err := server.Locker(distlock.Config{})
		require.NoError(t, err)
		_, err = l.Once(background, "k", time.Hour, func(context.Context) error {
			server.SetDown(true)
			time.AfterFunc(26*time.Second, func() { server.SetDown(false) })
			return nil
		})
		require.NoError(t, err)
		time.Sleep(time.Minute)
		ran, err := l.Once(background, "k", time.Hour, succeed)
		require.NoError(t, err)
		require.False(t, ran)
	})
}
