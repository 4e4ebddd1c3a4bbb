//go:build integration

package rolling_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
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

			held := first.acquire(key, time.Minute, 0)
			written := s.nodes[0].Do("GET", promotionMarker)
			require.Regexp(t, `^promotion [0-9a-f]{40} \d{13}$`, written)
			second.requireAnswer("held", "acquire", key, time.Minute, 0)
			first.requireAnswer("ok", "release", key)

			next := second.acquire(key, time.Minute, 0)
			require.Greater(t, next.fence, held.fence)
			first.requireAnswer("held", "acquire", key, time.Minute, 0)
			for _, w := range []*worker{first, second} {
				w.requireAnswer("ok "+key, "list", prefix)
			}

			second.requireAnswer("ok", "release", key)
			require.Greater(t, first.acquire(key, time.Minute, 0).fence, next.fence)
			require.Equal(t, written, s.nodes[0].Do("GET", promotionMarker), "the pause has started again")
		})
	}
}

// testStoredPromotion tests what format 5 adds.
func testStoredPromotion(t *testing.T) {
	t.Parallel()
	s := startPromoted(t)
	old := s.start(t, format5, often)
	old.acquire("job", time.Minute, 0)
	old.kill()
	written := s.nodes[0].Do("GET", promotionMarker)
	require.NotNil(t, written)

	s.nodes[0].Do("EXPIRE", promotionMarker, 3600)
	s.start(t, current, often).acquire("other", time.Minute, 0)
	require.Equal(t, written, s.nodes[0].Do("GET", promotionMarker), "the pause has started again")
	require.Greater(t, s.nodes[0].Do("TTL", promotionMarker), int64(3600), "the marker has not been read")
}
