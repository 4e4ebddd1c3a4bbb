package lease_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/lease"
)

func TestTheFirstEndDecidesAndPrecedesAnyRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hold()
		h.StartTimer()
		require.True(t, h.End(errReleased, time.Hour))
		require.Same(t, errReleased, h.Err())
		require.False(t, h.End(errRefused, 0))
		require.False(t, h.EndedWithoutPeriod())
		time.Sleep(ttl)
		require.Equal(t, lease.Release{Needed: true, Period: time.Hour, MaxTTL: ttl}, h.BeginRelease())
		require.Same(t, errReleased, h.Err())
		require.Zero(t, h.losses.Load())
	})
}

func TestAReleaseAfterTheTermFindsTheLeaseLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hold()
		time.Sleep(validity)
		require.False(t, h.End(errReleased, time.Hour))
		require.Equal(t, lease.Release{Needed: true, Lost: true, JustLost: true, MaxTTL: ttl}, h.BeginRelease())
		require.False(t, h.EndedWithoutPeriod())
		require.Same(t, errExpired, h.Err())
		require.Zero(t, h.losses.Load(), "the caller of BeginRelease reports the loss")
	})
}

func TestASecondReleaseWaitsForTheFirstAndRepeatsOnlyAFailedOne(t *testing.T) {
	for outcome, want := range map[lease.ReleaseState]lease.Release{
		lease.Failed:    {Needed: true, Repeated: true, MaxTTL: ttl},
		lease.Succeeded: {},
		lease.AfterLoss: {Lost: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := hold()
			h.End(errReleased, 0)
			require.True(t, h.BeginRelease().Needed)
			time.AfterFunc(time.Second, func() { h.FinishRelease(outcome) })
			<-h.BeginRelease().InFlight
			require.Equal(t, want, h.BeginRelease())
			require.Equal(t, time.Second, h.age())
		})
	}
}

func TestAReleaseWaitsForAllExtensionsAndCoversTheirTTLs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hold()
		go h.extend(time.Hour, time.Second, lease.Unknown)
		go h.extend(ttl, 2*time.Second, lease.Confirmed)
		synctest.Wait()
		h.End(errReleased, 0)
		require.Equal(t, time.Hour, h.BeginRelease().MaxTTL)
		require.Equal(t, 2*time.Second, h.age())
	})
}

func TestOnlyAHeldLeaseIsDetachedAndNeedsNoRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, expired := hold(), hold()
		require.NoError(t, h.Detach(errReleased))
		require.Same(t, errReleased, h.Err())
		require.True(t, h.EndedWithoutPeriod())
		require.False(t, h.BeginRelease().Needed)
		require.Same(t, errReleased, h.Detach(errRefused))

		time.Sleep(validity)
		require.Same(t, errExpired, expired.Detach(errReleased))
		require.True(t, expired.BeginRelease().Needed)
	})
}
