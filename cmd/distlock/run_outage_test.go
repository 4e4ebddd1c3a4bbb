package main

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/health"
)

func TestOnlyOnceWithoutAWaitLimitsAnOutage(t *testing.T) {
	require.Equal(t, 24*time.Hour, (&job{once: 12 * time.Hour}).outageLimit())
	require.Equal(t, 30*time.Second, (&job{once: time.Second}).outageLimit())
	require.Zero(t, (&job{once: time.Second, waitSet: true}).outageLimit())
	require.Zero(t, (&job{}).outageLimit())
}

func TestNeitherAnOwnerNorAPauseCountsAsAnOutage(t *testing.T) {
	var (
		dead     = distlock.Vote{Outcome: distlock.Unreachable}
		granted  = distlock.Vote{Outcome: distlock.Granted}
		unneeded = distlock.Vote{Outcome: distlock.Unreachable, Err: health.ErrNotAwaited}
	)
	abstains := func(why error) distlock.Vote { return distlock.Vote{Outcome: distlock.Abstained, Err: why} }
	failed := func(votes ...distlock.Vote) error { return &distlock.AcquisitionError{Votes: votes} }
	down, guarded := failed(dead), failed(abstains(health.ErrFailoverGuard))
	for name, c := range map[string]struct {
		attempts []error // in turn, each of a second
		givesUp  int     // at this attempt, or 0
	}{
		"a server that is down":        {[]error{down}, 60},
		"a majority that is down":      {[]error{failed(dead, dead, abstains(nil))}, 60},
		"grants that come too late":    {[]error{failed(granted)}, 60},
		"a guard that lacks replicas":  {[]error{failed(abstains(health.ErrGuardLacksReplicas))}, 60},
		"a master that is replaced":    {[]error{failed(abstains(health.ErrMayBeReplaced))}, 60},
		"a server that keeps crashing": {[]error{guarded, down}, 120},
		"an owner":                     {[]error{distlock.ErrHeld}, 0},
		"an owner between outages":     {[]error{down, down, distlock.ErrHeld}, 0},
		"a guard":                      {[]error{guarded}, 0},
		"the recovery":                 {[]error{failed(abstains(health.ErrJustStarted))}, 0},
		"a guard on a needed node":     {[]error{failed(dead, abstains(nil), granted), failed(dead, abstains(nil), unneeded)}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			attempt, stoppedAt := 0, 0
			j := &job{stopWaiting: func() { stoppedAt = attempt }}
			hook := j.limitOutage(time.Minute)
			for stoppedAt == 0 && attempt < 1000 {
				time.Sleep(time.Second)
				attempt++
				hook(distlock.Event{Err: c.attempts[(attempt-1)%len(c.attempts)], Elapsed: time.Second})
			}
			require.Equal(t, c.givesUp, stoppedAt, name)
			require.Equal(t, c.givesUp > 0, exit.Code(j.gaveUp) == exit.Unavailable, name)
		})
	}
}
