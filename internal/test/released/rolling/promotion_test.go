//go:build integration && long

package rolling_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/released/worker"
)

// promotionMarker is what format 5 adds.
const promotionMarker = "{0}:distlock:promotion"

// startPromoted starts a master that has been a replica.
func startPromoted(t *testing.T) *servers {
	master := redistest.Start(t)
	master.Follow(redistest.Start(t))
	master.Do("REPLICAOF", "NO", "ONE")
	return &servers{nodes: []*redistest.Server{master}}
}

func TestBothVersionsShareTheMarkerOfAPromotion(t *testing.T) {
	t.Parallel()
	require.NoError(t, buildWorkers())
	const prefix, key = "{0}:", "{0}:job" // The marker has that prefix too.
	for _, order := range [][2]string{{release, current}, {current, release}} {
		t.Run(order[0]+", then "+order[1], func(t *testing.T) {
			t.Parallel()
			s := startPromoted(t)
			first, second := s.start(t, order[0], often), s.start(t, order[1], often)

			held := first.Acquire(key, time.Minute, 0)
			written := s.nodes[0].Do("GET", promotionMarker)
			require.Regexp(t, `^promotion [0-9a-f]{40} \d{13}$`, written)
			second.RequireAnswer("held", "acquire", key, time.Minute, 0)
			first.RequireAnswer("ok", "release", key)

			next := second.Acquire(key, time.Minute, 0)
			require.Greater(t, next.Fence, held.Fence)
			first.RequireAnswer("held", "acquire", key, time.Minute, 0)
			for _, w := range []*worker.Process{first, second} {
				w.RequireAnswer("ok "+key, "list", prefix)
			}

			second.RequireAnswer("ok", "release", key)
			require.Greater(t, first.Acquire(key, time.Minute, 0).Fence, next.Fence)
			require.Equal(t, written, s.nodes[0].Do("GET", promotionMarker), "the pause has started again")
		})
	}
}
