//go:build integration

package situations_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// A leaseTaker takes a lease on the key "k".
type leaseTaker func(*testing.T, *distlock.Locker) *distlock.Handle

func takesWith(options ...distlock.Option) leaseTaker {
	return func(t *testing.T, l *distlock.Locker) *distlock.Handle {
		h, err := l.WaitForLock(background, "k", testTimeout, options...)
		require.NoError(t, err)
		return h
	}
}

// resumesWithWrongToken has a fencing token that is below every counter.
func resumesWithWrongToken(t *testing.T, l *distlock.Locker) *distlock.Handle {
	info, err := takesWith()(t, l).Detach()
	require.NoError(t, err)
	info.FencingToken = 1
	h, err := l.Resume(background, info)
	require.NoError(t, err)
	return h
}

func completesARun(t *testing.T, l *distlock.Locker) *distlock.Handle {
	h := takesWith()(t, l)
	require.NoError(t, h.Complete(background, time.Hour))
	return h
}

func takesAndReleases(t *testing.T, l *distlock.Locker) *distlock.Handle {
	h := takesWith()(t, l)
	require.NoError(t, h.Release(background))
	return h
}

// A failover has lost a lease, and the holder's connections lead to a replica. If the replica shows a later
// owner, the lease ends. If it shows an earlier one, it may be stale, and the lease goes on.
func TestAReplicaEndsALeaseOnlyIfItShowsALaterGrant(t *testing.T) {
	t.Parallel()
	writer, reader, permit := takesWith(), takesWith(distlock.WithShared()), takesWith(distlock.WithPermits(1))
	for name, c := range map[string]struct {
		nodes      int
		own, other leaseTaker
		isProof    bool // if the other lease is the later one
	}{
		"a writer":                       {1, writer, writer, true},
		"a permit":                       {1, permit, permit, true},
		"a success":                      {1, writer, completesARun, true},
		"a released lock":                {1, writer, takesAndReleases, true},
		"a writer, for a reader":         {1, reader, writer, true},
		"a writer, for a resumed lease":  {1, resumesWithWrongToken, writer, true},
		"a reader, which has no counter": {1, writer, reader, false},
		"a writer on a quorum":           {3, writer, writer, true},
		"a released lock on a quorum":    {3, writer, takesAndReleases, false},
		"a released lock, for a resumed": {1, resumesWithWrongToken, takesAndReleases, false},
		"another reader, for a reader":   {1, reader, reader, false},
	} {
		for order, isLater := range map[string]bool{"later": true, "earlier": false} {
			t.Run(name+"/"+order, func(t *testing.T) {
				t.Parallel()
				former, others := redistest.StartN(t, c.nodes), redistest.StartN(t, c.nodes)
				cfg := distlock.Config{TTL: time.Hour, NodeTimeout: testTimeout}
				own, other := newLocker(t, cfg, redistest.Clients(former)...), newLocker(t, cfg, redistest.Clients(others)...)
				if !isLater {
					c.other(t, other)
				}
				h := c.own(t, own)
				if isLater {
					c.other(t, other)
				}
				for i, s := range former {
					s.Follow(others[i])
				}

				err := h.Extend(background, 0)
				if isLater && c.isProof {
					// The age of a lease proves nothing if the request takes longer than the time between the two grants.
					isProvenByAge := h.FencingToken() <= 1 // that of a reader, or the wrong one of a resumed lease
					for tries := 0; isProvenByAge && tries < 100 && h.IsHeld(); tries++ {
						err = h.Extend(background, 0)
					}
					require.ErrorIs(t, err, distlock.ErrLost)
					require.False(t, h.IsHeld())
				} else {
					require.ErrorContains(t, err, "READONLY")
					require.True(t, h.IsHeld())
				}
			})
		}
	}
}

func TestWorkStopsAtTheRenewalThatFindsALaterOwnerOnAReplica(t *testing.T) {
	t.Parallel()
	former, promoted := redistest.Start(t), redistest.Start(t)
	cfg := distlock.Config{TTL: 9 * time.Second}
	h := takesWith(distlock.WithAutoExtend())(t, newLocker(t, cfg, former.Client()))
	takesWith(distlock.WithTTL(time.Hour))(t, newLocker(t, cfg, promoted.Client()))
	former.Follow(promoted)

	<-h.Done()
	var lost *distlock.InvalidLockError
	require.ErrorAs(t, h.Err(), &lost)
	require.Equal(t, "extend", lost.Op, "the lease has run out: %v", lost)
}
