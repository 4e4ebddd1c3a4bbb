package chaos_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/internal/test/redistest"
)

// Scenarios with wrong clocks. A node ends a lease by its own clock. If two quorums have only one
// node in common, one wrong clock suffices for two holders.

// S3: N=5, C1 on A, B, C; C's clock jumps forward; C2 on C, D, E.
func TestS3AClockThatJumpsForwardMakesTwoHolders(t *testing.T) {
	redistest.Slow(t)
	onEachCluster(t, func(t *testing.T, s *fixture) {
		second := s.locker(longLease)
		reconnect := s.partition(3, 4)
		_, a := s.first(longLease)
		s.requireOwned(a, 0, 1, 2)
		reconnect()
		_, err := second.TryAcquire(t.Context(), "k")
		require.ErrorIs(t, err, distlock.ErrHeld, "with correct clocks there is only one holder")

		s.jump(2, longLease.TTL+time.Second)
		b := obtain(t, second)
		requireTwoHolders(t, a, b)
		s.requireOwned(a, 0, 1)
		s.requireOwned(b, 2, 3, 4)
		requireFenced(t, a, b)
	}, 5)
}

// S3 on servers whose own clocks jump, not only the TTLs of their keys. TIME jumps too, which
// limits the fencing counter.
func TestS3AServersOwnClockThatJumpsForwardMakesTwoHolders(t *testing.T) {
	s := ownClocks(t, 3)
	second := s.locker(longLease)
	reconnect := s.partition(2)
	_, a := s.first(longLease)
	s.requireOwned(a, 0, 1)
	reconnect()
	_, err := second.TryAcquire(t.Context(), "k")
	require.ErrorIs(t, err, distlock.ErrHeld, "with correct clocks there is only one holder")

	s.jump(1, longLease.TTL+time.Second)
	b := obtain(t, second)
	requireTwoHolders(t, a, b)
	s.requireOwned(a, 0)
	s.requireOwned(b, 1, 2)
	requireFenced(t, a, b)
}

// S10: a node's clock runs faster than DriftFactor allows for.
func TestS10AClockFasterThanDriftFactorMakesTwoHolders(t *testing.T) {
	redistest.Slow(t)
	onEachCluster(t, func(t *testing.T, s *fixture) {
		second := s.locker(longLease)
		reconnect := s.partition(2)
		_, a := s.first(longLease)
		s.requireOwned(a, 0, 1)
		reconnect()
		_, err := second.TryAcquire(t.Context(), "k")
		require.ErrorIs(t, err, distlock.ErrHeld, "with correct clocks there is only one holder")

		// So much faster that most of the lease remains for its holder when the key expires on the
		// node, even on a slow machine.
		fast := chaos.SkewClock{Node: 1, Rate: 200}
		heal, err := fast.Inject(t.Context(), s.Cluster)
		require.NoError(t, err)
		b := obtain(t, second)
		require.NoError(t, heal(t.Context()))
		requireTwoHolders(t, a, b)
		s.requireOwned(a, 0)
		s.requireOwned(b, 2)
		requireFenced(t, a, b)
	}, 3)
}
