package quorum_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestAHalfOpenConnectionIsAHungNode(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 3)
		l := r.locker(longTimeout)
		r.warmUp(l)
		r.proxies[0].HoldAll()
		requirePrompt(t, func() {
			h, err := l.Acquire(background, "k")
			require.NoError(t, err)
			require.NoError(t, h.Release(background))
		})
		quick := r.locker(distlock.Config{MaxRetries: distlock.NoRetries})
		r.proxies[1].HoldAll()
		_, err := quick.Acquire(background, "k")
		require.ErrorIs(t, err, distlock.ErrUnavailable)
		for _, p := range r.proxies {
			p.Heal()
			p.Reset()
		}
		r.requireGone()
	})
}

func TestAnUnansweredExtensionOrReleaseNamesEachNode(t *testing.T) {
	onEachSize(t, func(t *testing.T, r *fixture) {
		h, err := r.locker(distlock.Config{TTL: time.Hour}).WaitForLock(background, "k", time.Minute)
		require.NoError(t, err)
		r.requireEverywhere(h)
		for _, s := range r.servers[:len(r.servers)/2+1] {
			s.Kill()
		}
		for _, err := range []error{h.Extend(background, 0), h.Release(background)} { // in this order
			require.ErrorIs(t, err, distlock.ErrUnavailable)
			require.NotErrorIs(t, err, context.DeadlineExceeded)
			for _, p := range r.proxies {
				require.ErrorContains(t, err, p.Addr())
			}
		}
	})
}
