package lease_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/lease"
)

func TestALeaseEndsWithItsTermWithoutATimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hold()
		time.Sleep(validity - time.Nanosecond)
		require.NoError(t, h.Err())
		require.True(t, h.IsHeld())
		time.Sleep(time.Nanosecond)
		require.False(t, h.IsHeld())
		require.Zero(t, h.losses.Load(), "IsHeld has called the hook")
		for range 2 {
			require.Same(t, errExpired, h.Err())
			require.EqualValues(t, 1, h.losses.Load())
		}
	})
}

func TestAllContextsHaveEndedWhenDoneIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hold()
		done := h.Done()
		var causes []error
		for range 3 {
			h.OnEnd(func(cause error) {
				select {
				case <-done:
					t.Error("Done was closed first")
				default:
					causes = append(causes, cause)
				}
			})
		}
		forget := h.OnEnd(func(error) { t.Error("a forgotten function was called") })
		forget()
		<-done
		require.Equal(t, []error{errExpired, errExpired, errExpired}, causes)
	})
}

func TestAnEndedLeaseSignalsItsEndAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		forDone, forContext := hold(), hold()
		time.Sleep(validity)
		select {
		case <-forDone.Done():
		default:
			t.Fatal("Done is open")
		}
		ctx, cancel := context.WithCancelCause(t.Context())
		forContext.OnEnd(cancel)()
		require.Same(t, errExpired, context.Cause(ctx))
	})
}

func TestTheLostHookMayReleaseTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l lease.Lease
		release := make(chan lease.Release)
		l.Init(lease.NewTerm(ttl, margin), margin, lease.Hooks{
			Expired: func(lease.Expiry, time.Duration, time.Duration) error { return errExpired },
			Lost:    func() { release <- l.BeginRelease() },
		})
		l.StartTimer()
		require.Equal(t, lease.Release{Needed: true, Lost: true, MaxTTL: ttl}, <-release)
	})
}
