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

// pauses takes a lock with a new Locker, and reports whether that has met the pause of a server.
func pauses(t *testing.T, client redis.UniversalClient, cfg distlock.Config, key string) bool {
	var hasPaused atomic.Bool
	cfg.Trace = &distlock.Trace{Vote: func(e distlock.Event) {
		if e.Vote.Outcome == distlock.Abstained && strings.Contains(e.Err.Error(), "may still be re-creating") {
			hasPaused.Store(true)
		}
	}}
	_ = mustLock(t, newLocker(t, cfg, client), key).Release(background) // A short TTL may be over on a busy machine.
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
				require.Equal(t, i == 0, pauses(t, client, distlock.Config{KeyPrefix: c.prefix}, key), key)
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
			require.Equal(t, i == 0, pauses(t, c.Client(t), distlock.Config{KeyPrefix: prefix}, fmt.Sprint("job:", i)), i)
		}
		require.Len(t, promotionMarkers(c.Nodes[1]), 1)
	})
}

func TestKeysWithAHashTagShareOneMarker(t *testing.T) {
	inParallel(t, []string{"{myapp}:", "{my-own-app-v2}:", "eu:{myapp}:"}, func(t *testing.T, tag string) {
		s := startPromoted(t, "--user", "app", "on", ">secret", "&*", "+@all", "~"+tag+"*")
		for i, key := range []string{"import:1", "import:2", "export"} {
			client := redistest.Connect(t, &redis.Options{Addr: s.Addr(), Username: "app", Password: "secret"})
			require.Equal(t, i == 0, pauses(t, client, distlock.Config{}, tag+key), key)
		}
		require.Len(t, promotionMarkers(s), 1)
	})
}

func TestEachPrefixOfAClientLeavesItsMarker(t *testing.T) {
	t.Parallel()
	s := startPromoted(t)
	client := s.Client()
	require.True(t, pauses(t, client, distlock.Config{KeyPrefix: "a:"}, "k"))
	require.False(t, pauses(t, client, distlock.Config{KeyPrefix: "b:"}, "k"))
	s.Await(func() bool { return len(promotionMarkers(s)) == 2 })
}

func TestALockerThatMayWriteNoMarkerLeavesThePauseToAnother(t *testing.T) {
	t.Parallel()
	s := startPromoted(t, "--user", "app", "on", ">secret", "&*", "+@all", "~*[^n]", "~b:*") // Only a marker's name ends in n.
	client := redistest.Connect(t, &redis.Options{Addr: s.Addr(), Username: "app", Password: "secret"})
	require.False(t, pauses(t, client, distlock.Config{KeyPrefix: "a:"}, "k"))
	require.True(t, pauses(t, client, distlock.Config{KeyPrefix: "b:"}, "k"))
}

func TestALockerThatMayWriteNoMarkerEndsNoLeaseOfAnother(t *testing.T) {
	t.Parallel()
	servers := redistest.StartN(t, 2, "--user", "app", "on", ">secret", "&*", "+@all", "~*[^n]", "~b:*")
	servers[1].Follow(servers[0])
	front := redistest.NewFront(t, servers[0].Addr())
	client := redistest.Connect(t, &redis.Options{Addr: front.Addr(), Username: "app", Password: "secret"})
	servers[1].CutReplication(servers[0])
	for i := range 20 { // The poll that finds the promotion is most likely one of theirs.
		mustLock(t, newLocker(t, distlock.Config{KeyPrefix: fmt.Sprint("a", i, ":"), TTL: time.Hour}, client), "k")
	}
	h := mustLock(t, newLocker(t, distlock.Config{KeyPrefix: "b:", TTL: time.Hour}, client), "k")
	time.Sleep(time.Second)
	moveOpenConnections(front, servers[0], servers[1])
	servers[1].Await(func() bool { return !h.IsHeld() || servers[1].Do("GET", "b:k") == h.Token() })
	require.NoError(t, h.Err())
}
