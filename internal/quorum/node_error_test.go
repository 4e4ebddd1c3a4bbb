package quorum_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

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
