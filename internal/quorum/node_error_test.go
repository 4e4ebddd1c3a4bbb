package quorum_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestErrorsOfNodesAreNamedAndAreNotOwners(t *testing.T) {
	redistest.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		args    []string
		corrupt func(s *redistest.Server)
		options redis.Options
		text    string
		verdict error
	}{
		"READONLY": {
			corrupt: (*redistest.Server).Demote,
			text:    "READONLY", verdict: distlock.ErrUnavailable,
		},
		"OOM": {
			corrupt: func(s *redistest.Server) { s.Do("config", "set", "maxmemory", "1") },
			text:    "OOM", verdict: distlock.ErrUnavailable,
		},
		"MISCONF": {
			args: []string{"--save", "3600 1", "--enable-protected-configs", "yes"},
			corrupt: func(s *redistest.Server) {
				s.Do("config", "set", "dir", "/proc") // snapshots cannot be written there
				s.Do("set", "any", "change")
				_ = s.Try("bgsave")
				s.Await(func() bool {
					return strings.Contains(fmt.Sprint(s.Do("info", "persistence")), "rdb_last_bgsave_status:err")
				})
			},
			text: "MISCONF", verdict: distlock.ErrUnavailable,
		},
		"NOAUTH":    {args: []string{"--requirepass", "secret"}, text: "NOAUTH", verdict: distlock.ErrRejected},
		"WRONGPASS": {args: []string{"--requirepass", "secret"}, options: redis.Options{Password: "guess"}, text: "WRONGPASS", verdict: distlock.ErrRejected},
		"NOPERM": {
			corrupt: func(s *redistest.Server) {
				s.Do("acl", "setuser", "weak", "on", ">pw", "~*", "+@connection", "+ping")
			},
			options: redis.Options{Username: "weak", Password: "pw"}, text: "NOPERM", verdict: distlock.ErrRejected,
		},
		"NOPERM inside a script": {
			corrupt: func(s *redistest.Server) {
				s.Do("acl", "setuser", "weak", "on", ">pw", "~*", "+@all", "-set")
			},
			options: redis.Options{Username: "weak", Password: "pw"}, text: "grant the permissions", verdict: distlock.ErrRejected,
		},
		"WRONGTYPE": {
			corrupt: func(s *redistest.Server) { s.Do("hset", "k", "f", "v") },
			text:    "WRONGTYPE", verdict: distlock.ErrRejected,
		},
		"TLS on a plain port": {
			options: redis.Options{TLSConfig: &tls.Config{ServerName: "redis"}},
			text:    "", verdict: distlock.ErrUnavailable,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &fixture{t: t, servers: redistest.StartN(t, 3, c.args...)}
			for _, s := range r.servers {
				options := c.options
				options.Addr = s.Addr()
				client := redis.NewClient(&options)
				t.Cleanup(func() { _ = client.Close() })
				r.clients = append(r.clients, client)
				if c.corrupt != nil {
					c.corrupt(s)
				}
			}
			for _, clients := range [][]redis.UniversalClient{r.clients, r.clients[:1]} {
				l := newLocker(r.t, clients, distlock.Config{MaxRetries: 1, RetryDelay: time.Millisecond, NodeTimeout: 2 * time.Second})
				_, err := l.Acquire(background, "k")
				require.ErrorIs(t, err, c.verdict)
				require.NotErrorIs(t, err, distlock.ErrHeld)
				require.NotErrorIs(t, err, context.DeadlineExceeded)
				require.ErrorContains(t, err, c.text)
				var failed *distlock.AcquisitionError
				require.ErrorAs(t, err, &failed)
				require.ErrorContains(t, err, failed.Votes[0].Node)
				if errors.Is(c.verdict, distlock.ErrRejected) {
					require.Equal(t, 1, failed.Attempts, "fails at once")
				}
			}
		})
	}
}

func TestAHalfOpenConnectionIsAHungNode(t *testing.T) {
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
}

func TestAnUnansweredExtensionOrReleaseNamesEachNode(t *testing.T) {
	t.Parallel()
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
