package locker_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/tier"
)

// gracesOf returns a Locker, and the grace of its latest lease.
func gracesOf(t *testing.T, cfg distlock.Config) (*distlock.Locker, *time.Duration) {
	grace := new(time.Duration)
	cfg.Trace = &distlock.Trace{Acquired: func(e distlock.Event) { *grace = e.Grace }}
	l, _ := newLocker(t, cfg)
	return l, grace
}

func TestALeaseHasTheGraceOfItsOptionOrElseOfTheConfig(t *testing.T) {
	for name, c := range map[string]struct {
		opts []distlock.Option
		want time.Duration
	}{
		"no option":       {nil, 5 * time.Second},
		"another option":  {[]distlock.Option{distlock.WithAutoExtend()}, 5 * time.Second},
		"a longer grace":  {[]distlock.Option{distlock.WithGrace(15 * time.Second)}, 15 * time.Second},
		"a grace of 0":    {[]distlock.Option{distlock.WithGrace(0)}, 0},
		"a longer TTL":    {[]distlock.Option{distlock.WithTTL(time.Hour)}, 5 * time.Second},
		"a TTL that fits": {[]distlock.Option{distlock.WithTTL(10 * time.Second)}, 5 * time.Second},
		"a short TTL":     {[]distlock.Option{distlock.WithTTL(2 * time.Second)}, time.Second},
		"the least TTL":   {[]distlock.Option{distlock.WithTTL(10 * time.Millisecond)}, 5 * time.Millisecond},
	} {
		tier.Seeded(t, func(t *testing.T) {
			l, grace := gracesOf(t, distlock.Config{Grace: 5 * time.Second})
			h := acquire(t, l, c.opts...)
			require.Equal(t, c.want, *grace, name)
			ttl := h.Info().TTL
			require.Equal(t, ttl-ttl/100-2*time.Millisecond-c.want, time.Until(h.ValidUntil()), name)
			require.NoError(t, h.Release(background))
		})
	}
}

func TestAResumedLeaseGetsAtMostHalfOfTheTTLOfItsInfoAsGrace(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, grace := gracesOf(t, distlock.Config{Grace: 5 * time.Second})
		info, err := acquire(t, l, distlock.WithTTL(4*time.Second), distlock.WithGrace(0)).Detach()
		require.NoError(t, err)
		h, err := l.Resume(background, info)
		require.NoError(t, err)
		require.Equal(t, 2*time.Second, *grace)
		require.NoError(t, h.Release(background))
	})
}

func TestTheGraceOfTheConfigFailsNoCallWhateverTheDrift(t *testing.T) {
	for _, drift := range []float64{0.01, 0.3, 0.49, 0.5, 0.7} {
		for _, ttl := range []time.Duration{10 * time.Millisecond, time.Second, 10 * time.Second, 29 * time.Second} {
			tier.Seeded(t, func(t *testing.T) {
				name := fmt.Sprint(drift, " ", ttl)
				l, grace := gracesOf(t, distlock.Config{Grace: 5 * time.Second, DriftFactor: drift})
				h, err := l.Acquire(background, "k", distlock.WithTTL(ttl))
				require.NoError(t, err, name)
				require.Positive(t, *grace, name)
				require.LessOrEqual(t, *grace, ttl/2, name)
				require.Greater(t, time.Until(h.ValidUntil()), *grace/3, "%s: the work has next to no time", name)
				_ = h.Release(background)
			})
		}
	}
}

func TestWithGraceIsStillRefusedIfItDoesNotFitTheTTL(t *testing.T) {
	l, _ := newLocker(t, distlock.Config{Grace: 5 * time.Second})
	_, err := l.Acquire(background, "k", distlock.WithTTL(time.Second), distlock.WithGrace(5*time.Second))
	require.ErrorIs(t, err, distlock.ErrInvalidArgument)
}

func TestTheIntervalOfTheConfigIsOnlyForLeasesThatAreRenewed(t *testing.T) {
	for name, c := range map[string]struct {
		opts     []distlock.Option
		renewals int // in 25 seconds
	}{
		"no option":        {nil, 0},
		"another option":   {[]distlock.Option{distlock.WithTTL(time.Minute)}, 0},
		"WithAutoExtend":   {[]distlock.Option{distlock.WithAutoExtend()}, 100},
		"WithMaxHold":      {[]distlock.Option{distlock.WithMaxHold(time.Second + every/2)}, 4},
		"another interval": {[]distlock.Option{distlock.WithRenewEvery(time.Second)}, 25},
		"an interval of 0": {[]distlock.Option{distlock.WithRenewEvery(0)}, 3},
	} {
		tier.Seeded(t, func(t *testing.T) {
			l, store := newLocker(t, distlock.Config{RenewEvery: every})
			h := acquire(t, l, c.opts...)
			time.Sleep(25*time.Second + time.Millisecond)
			require.Len(t, store.requests("extend"), c.renewals, name)
			require.NoError(t, h.Release(background))
		})
	}
}

func TestAGroupThatIsNotRenewedTakesNoEarlyRenewalsFromALeader(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newLocker(t, distlock.Config{RenewEvery: every})
		keys := make([]string, 1000)
		for i := range keys {
			keys[i] = fmt.Sprint(i)
		}
		group, err := l.AcquireAll(background, keys, distlock.WithWait(time.Second))
		require.NoError(t, err)
		require.NoError(t, l.Do(background, "leader", func(context.Context) error {
			time.Sleep(5*time.Second + time.Millisecond)
			return nil
		}))
		require.Len(t, store.requests("extend"), 20)
		require.NoError(t, group.Release(background))
	})
}
