package recovery_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/recovery"
)

// saw returns s after a refusal at the time now, by a lease and beside a counter that end at the given times. All are in seconds.
func saw(s *recovery.Sighting, now, leaseEnd, counterEnd float64) *recovery.Sighting {
	counter := recovery.Counter{Value: 41, Expiry: int64(1000 * counterEnd)}
	return s.WithKey("leader", at(leaseEnd).Sub(at(now)), []recovery.Counter{counter}, at(now))
}

func TestAMasterWhoseClockIsBehindIsNoSnapshot(t *testing.T) {
	seen := saw(nil, 0, 30, 300)
	require.EqualValues(t, 298_000, saw(seen, 1, 30, 298).CounterOf(0).Expiry, "a moved slot keeps the time that is left")
	require.EqualValues(t, 300_000, saw(seen, 1, 22, 292).CounterOf(0).Expiry, "a snapshot lacks a renewal")
}

func TestALongLeaseIsRememberedThroughALongOutage(t *testing.T) {
	const ttl = 15 * time.Minute
	seen := saw(saw(nil, 0, 900, 1140), 1, 900, 1140)
	require.Equal(t, 10*time.Minute, seen.Left(ttl, at(300)))
	require.Zero(t, seen.Left(ttl, at(900)))
	require.Zero(t, seen.WithLoss(at(800)).Left(ttl, at(900)), "the counter may have expired")
}
