package distlock_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

func TestAnOptionThatAMethodDoesNotTakeIsRefused(t *testing.T) {
	l, store := newLocker(t, distlock.Config{})
	wait, reentry := distlock.WithWait(time.Second), distlock.WithReentry()
	acquire := func(opts ...distlock.Option) error { return second(l.Acquire(background, "k", opts...)) }
	try := func(o distlock.Option) error { return second(l.TryAcquire(background, "k", o)) }
	waitFor := func(o distlock.Option) error { return second(l.WaitForLock(background, "k", time.Second, o)) }
	once := func(o distlock.Option) error { return second(l.Once(background, "k", time.Hour, succeed, o)) }
	lead := func(o distlock.Option) error { return l.Lead(background, "k", succeed, o) }
	for want, err := range map[string]error{
		"Acquire does not take WithReentry":     acquire(reentry),
		"TryAcquire does not take WithWait":     try(wait),
		"TryAcquire does not take WithReentry":  try(reentry),
		"WaitForLock does not take WithWait":    waitFor(wait),
		"WaitForLock does not take WithReentry": waitFor(reentry),
		"Once does not take WithReentry":        once(reentry),
		"Lead does not take WithWait":           lead(wait),
		"Lead does not take WithReentry":        lead(reentry),
		"WithWait is -1ns":                      acquire(distlock.WithWait(-1)),
	} {
		require.ErrorIs(t, err, distlock.ErrInvalidArgument, want)
		require.ErrorContains(t, err, want)
	}
	require.Empty(t, store.calls)
}

func second[T any](_ T, err error) error { return err }
