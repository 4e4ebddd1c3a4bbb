//go:build integration

package situations_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

// startPromoted returns a master that has been a replica.
func startPromoted(t *testing.T, args ...string) *redistest.Server {
	servers := redistest.StartN(t, 2, args...)
	servers[1].Follow(servers[0])
	servers[1].Do("REPLICAOF", "NO", "ONE")
	return servers[1]
}

// pausesForAPromotion takes a lock in a new process, and reports whether that has met the pause of a promoted master.
func pausesForAPromotion(t *testing.T, client redis.UniversalClient, prefix, key string) bool {
	var hasPaused atomic.Bool
	l := newLocker(t, distlock.Config{KeyPrefix: prefix, Trace: &distlock.Trace{Vote: func(e distlock.Event) {
		if e.Vote.Outcome == distlock.Abstained && strings.Contains(e.Err.Error(), "has just become the master") {
			hasPaused.Store(true)
		}
	}}}, client)
	require.NoError(t, mustLock(t, l, key).Release(background))
	return hasPaused.Load()
}

func promotionMarkers(s *redistest.Server) []any { return s.Do("KEYS", "*:distlock:promotion").([]any) }

// The long run waits until the promotion is a minute old.
func TestOnlyTheFirstProcessPausesAfterAPromotion(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ prefix, keys string }{
		"all keys":               {"", "~*"},
		"keys under a prefix":    {"job:", "~job:* ~{job:*"},
		"keys without KeyPrefix": {"", "~job:* ~{job:*"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startPromoted(t, strings.Fields("--user app on >secret &* +@all "+c.keys)...)
			time.Sleep(tier.Size(0, time.Minute))
			for i, key := range []string{"job:a", "job:b", "job:report:7", "job:{user}:1"} {
				client := redistest.Connect(t, &redis.Options{Addr: s.Addr(), Username: "app", Password: "secret"})
				require.Equal(t, i == 0, pausesForAPromotion(t, client, c.prefix, key), key)
			}
			markers := promotionMarkers(s)
			require.Len(t, markers, 1)
			require.Positive(t, s.Do("PTTL", markers[0]), "the marker must expire")

			l := newLocker(t, distlock.Config{KeyPrefix: c.prefix}, s.Client())
			start, _, _ := strings.Cut(strings.TrimPrefix(markers[0].(string), c.prefix), "distlock:")
			mustLock(t, l, start+"held")
			entries, err := l.List(background, start)
			require.NoError(t, err)
			require.Len(t, entries, 1, "only the lock is listed")
		})
	}
}

func TestOnlyTheFirstProcessPausesAfterAPromotionInACluster(t *testing.T) {
	inParallel(t, []string{"app:", trialPrefix}, func(t *testing.T, prefix string) {
		c := redistest.StartCluster(t, 1, 1, clusterArgs...)
		c.Replicate(c.Nodes[1], c.Nodes[0])
		c.AwaitReplication()
		c.Nodes[1].Do("CLUSTER", "FAILOVER", "TAKEOVER")
		c.AwaitFailover(c.Nodes[1])
		c.Nodes[0].Await(func() bool { return c.Nodes[0].Reports("replication", "role:slave") })
		for i := range 4 {
			require.Equal(t, i == 0, pausesForAPromotion(t, c.Client(t), prefix, fmt.Sprint("job:", i)), i)
		}
		require.Len(t, promotionMarkers(c.Nodes[1]), 1)
	})
}
