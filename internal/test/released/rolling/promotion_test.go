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

func TestTheReleaseWorksBesideTheMarkerOfAPromotion(t *testing.T) {
	t.Parallel()
	require.NoError(t, buildWorkers())
	const prefix, key = "{0}:", "{0}:job" // The marker has that prefix too.
	s := startPromoted(t)
	old, latest := s.start(t, release, often), s.start(t, current, often)

	first := old.acquire(key, time.Minute, 0) // The release knows no pause.
	require.Nil(t, s.nodes[0].Do("GET", promotionMarker))
	latest.requireAnswer("held", "acquire", key, time.Minute, 0)
	old.requireAnswer("ok", "release", key)

	second := latest.acquire(key, time.Minute, 0)
	require.Greater(t, second.fence, first.fence)
	written := s.nodes[0].Do("GET", promotionMarker)
	require.Regexp(t, `^promotion [0-9a-f]{40} \d{13}$`, written)
	old.requireAnswer("held", "acquire", key, time.Minute, 0)
	for _, w := range []*worker{old, latest} {
		w.requireAnswer("ok "+key, "list", prefix)
	}

	latest.requireAnswer("ok", "release", key)
	require.Greater(t, old.acquire(key, time.Minute, 0).fence, second.fence)
	require.Equal(t, written, s.nodes[0].Do("GET", promotionMarker))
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
