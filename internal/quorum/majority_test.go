package quorum_test

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestLocksWorkWhileAMajorityIsUp(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 5)
		l := r.locker(generous)
		r.servers[0].Kill()
		r.servers[1].Kill()
		h, err := l.Acquire(background, "k")
		require.NoError(t, err)
		require.NoError(t, h.Extend(background, 0))
		require.NoError(t, h.Release(background))
		r.servers[2].Kill()
		_, err = l.TryAcquire(background, "k")
		require.ErrorIs(t, err, distlock.ErrUnavailable)
	})
}

func TestAllNodesGetTheSameTokenAndEachLeaseANewOne(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 5)
		l := r.locker(generous)
		seen := make(map[string]bool)
		for range 20 {
			h, err := l.Acquire(background, "k")
			require.NoError(t, err)
			for i, s := range r.servers {
				s.Await(func() bool { return r.value(i) == h.Token() })
			}
			_, err = uuid.Parse(h.Token())
			require.NoError(t, err)
			require.False(t, seen[h.Token()])
			seen[h.Token()] = true
			require.NoError(t, h.Release(background))
			r.requireGone()
		}
	})
}

func TestALockNeedsTheGrantsOfAMajority(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 5)
		l := r.locker(longTimeout)
		for i, s := range r.servers {
			h, err := l.Acquire(background, "k")
			if i < 3 { // i nodes have another owner
				require.NoError(t, err)
				for j := i; j < len(r.servers); j++ { // Acquire returns when a quorum has answered
					r.servers[j].Await(func() bool { return r.value(j) == h.Token() })
				}
				require.NoError(t, h.Release(background))
			} else {
				require.ErrorIs(t, err, distlock.ErrHeld)
			}
			for j := i; j < len(r.servers); j++ { // Release returns when a quorum has answered
				r.servers[j].Await(func() bool { return r.value(j) == "" })
			}
			s.Do("set", "k", "another", "px", 60000)
		}
	})
}

func TestAnExtensionNeedsAMajority(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 5)
		l := r.locker(generous)
		h, err := l.Acquire(background, "k")
		require.NoError(t, err)
		r.requireEverywhere(h)
		r.servers[0].Do("flushall")
		r.servers[1].Do("flushall")
		require.NoError(t, h.Extend(background, time.Minute))
		r.requireEverywhere(h)
		for _, s := range r.servers[:3] {
			s.Do("flushall")
		}
		require.ErrorIs(t, h.Extend(background, time.Minute), distlock.ErrLost)
		require.ErrorIs(t, h.Release(background), distlock.ErrLost)
	})
}
