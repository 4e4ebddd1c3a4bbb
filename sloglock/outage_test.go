package sloglock_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/test/tier"
)

func TestAStandbyLogsTheBeginningTheCourseAndTheEndOfAnOutage(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		f := newFixture(t)
		_, err := f.Acquire(t.Context(), "leader", distlock.WithTTL(time.Hour))
		require.NoError(t, err)
		go func() { _ = f.Lead(t.Context(), "leader", func(context.Context) error { return nil }) }()
		time.Sleep(time.Minute)
		require.Empty(t, f.lines())
		f.server.SetDown(true)
		time.Sleep(77 * time.Second)
		f.server.SetDown(false)
		time.Sleep(10 * time.Second)
		const still = "WARN locks are still failing: no answer"
		require.Equal(t, []string{"WARN locks are failing: no answer", still, still, "INFO locks work again"}, f.summary())
		require.Equal(t, "myapp:leader", f.lines()[0].Key)
		require.Regexp(t, `^1m1\d`, f.lines()[3].Duration)
		require.Greater(t, f.lines()[3].Failures, 30)
	})
}

// failure returns the event of an attempt that has failed with the vote v.
func failure(v distlock.Vote) distlock.Event {
	return distlock.Event{Key: "job", Err: errors.Join(distlock.ErrUnavailable, &distlock.AcquisitionError{Votes: []distlock.Vote{v}})}
}

var (
	unanswered  = failure(distlock.Vote{Err: errors.New("connection refused")})
	guarded     = failure(distlock.Vote{Outcome: distlock.Abstained, Err: health.ErrFailoverGuard})
	unconfirmed = failure(distlock.Vote{Err: health.ErrUnconfirmed})
)

func TestEachNewCauseIsLoggedAtOnce(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		f := newFixture(t)
		for range 3 {
			f.hooks.GaveUp(distlock.Event{Err: distlock.ErrUnavailable})
			f.hooks.Released(unanswered)
			f.hooks.Attempt(guarded)
			f.hooks.Extended(unconfirmed)
			f.hooks.Attempt(distlock.Event{Err: distlock.ErrRejected})
		}
		const still = "WARN locks are still failing: "
		require.Equal(t, []string{
			"WARN locks are failing: too slow", still + "no answer", still + "guard", still + "replicas missing", still + "rejected",
		}, f.summary())
	})
}

func TestAnAnswerThatTheCauseAllowsEndsNoOutage(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		f := newFixture(t)
		f.hooks.Attempt(guarded)
		f.hooks.Extended(distlock.Event{Key: "leader"})
		time.Sleep(time.Minute)
		f.hooks.Attempt(unconfirmed)
		f.hooks.Attempt(distlock.Event{Key: "leader", Err: distlock.ErrHeld})
		f.hooks.Released(distlock.Event{Key: "leader"})
		time.Sleep(time.Minute)
		require.NotContains(t, f.summary(), "INFO locks work again")
		f.hooks.Attempt(distlock.Event{Key: "job", Err: distlock.ErrHeld})
		time.Sleep(time.Minute)
		require.Contains(t, f.summary(), "INFO locks work again")
	})
}

func TestFailuresBetweenSuccessesWriteFewLines(t *testing.T) {
	for apart, most := range map[time.Duration]int{10 * time.Millisecond: 3, 2 * time.Second: 3, 4 * time.Second: 8} {
		tier.Seeded(t, func(t *testing.T) {
			f := newFixture(t)
			for range time.Minute / apart {
				f.hooks.Attempt(unanswered)
				f.hooks.Attempt(distlock.Event{Key: "other"})
				time.Sleep(apart)
			}
			time.Sleep(time.Minute)
			lines := f.summary()
			require.LessOrEqual(t, len(lines), most)
			require.Equal(t, "INFO locks work again", lines[len(lines)-1])
		})
	}
}

func TestFrequentRenewalsLogTheOutagesThatTheUsualOnesMeet(t *testing.T) {
	for name, c := range map[string]struct {
		up, down time.Duration // in turns
		want     []string
	}{
		"between the usual renewals": {4 * time.Second, time.Second, nil},
		"nearly all the time":        {1100 * time.Millisecond, 8 * time.Second, []string{"WARN locks are failing: no answer"}},
	} {
		tier.Seeded(t, func(t *testing.T) {
			f := newFixture(t)
			h, err := f.Acquire(t.Context(), "leader", distlock.WithRenewEvery(250*time.Millisecond), distlock.WithGrace(0))
			require.NoError(t, err)
			time.Sleep(2 * time.Second)
			for range 20 {
				f.server.SetDown(true)
				time.Sleep(c.down)
				f.server.SetDown(false)
				time.Sleep(c.up)
			}
			require.NoError(t, h.Release(t.Context()))
			logged := f.summary()
			require.Equal(t, c.want, logged[:min(len(logged), 1)], name)
		})
	}
}
