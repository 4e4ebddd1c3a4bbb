package locker_test

import (
	"strings"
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
	longKey := strings.Repeat("k", 8193)
	for want, err := range map[string]error{
		"Acquire does not take WithReentry":          acquire(reentry),
		"TryAcquire does not take WithWait":          try(wait),
		"TryAcquire does not take WithReentry":       try(reentry),
		"WaitForLock does not take WithWait":         waitFor(wait),
		"WaitForLock does not take WithReentry":      waitFor(reentry),
		"Once does not take WithReentry":             once(reentry),
		"Lead does not take WithWait":                lead(wait),
		"Lead does not take WithReentry":             lead(reentry),
		"Once does not take WithPermits":             once(distlock.WithPermits(2)),
		"Once does not take WithShared":              once(distlock.WithShared()),
		"Lead does not take WithShared":              lead(distlock.WithShared()),
		"WithPermits is 0":                           acquire(distlock.WithPermits(0)),
		"WithPermits is 1025":                        acquire(distlock.WithPermits(1025)),
		"do not go together":                         acquire(distlock.WithPermits(2), distlock.WithShared()),
		"with 1024 permits it may have at most 8192": second(l.Acquire(background, longKey, distlock.WithPermits(1024))),
		"WithWait is -1ns":                           acquire(distlock.WithWait(-1)),
	} {
		require.ErrorIs(t, err, distlock.ErrInvalidArgument, want)
		require.ErrorContains(t, err, want)
	}
	require.Empty(t, store.calls)
}

func second[T any](_ T, err error) error { return err }
