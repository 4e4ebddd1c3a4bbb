package node_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

func guarded(token string, guard time.Duration) *backend.AcquireRequest {
	req := request(token)
	req.RestartGuard = guard
	return req
}

// startNew returns a server whose uptime is 0.
func startNew(t *testing.T) *redistest.Server {
	server := redistest.Start(t)
	server.Kill()
	server.Restart()
	return server
}

func TestAServerThatStartedRecentlyAbstains(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		server := startNew(t)
		n := newNode(t, server.Client())
		r := n.Do(background, node.Acquire(guarded("mine", time.Hour)))
		require.Equal(t, backend.Abstained, r.Outcome)
		require.ErrorContains(t, r.Err, "restart guard of 1h0m0s")
		require.False(t, r.Rejected)
		require.False(t, r.MaySet)
		require.Greater(t, r.VotesIn, 50*time.Minute)
		require.LessOrEqual(t, r.VotesIn, time.Hour)
		require.Nil(t, server.Do("GET", key))

		// Only votes for a new owner need the guard.
		requireGranted(t, n.Do(background, node.Acquire(request("mine"))))
		requireGranted(t, n.Do(background, extend(guarded("mine", time.Hour))))
		require.Equal(t, "mine", n.Do(background, inspect(guarded("", time.Hour))).Owner)
		r = n.Do(background, handOver(guarded("mine", time.Hour), guarded("next", time.Hour)))
		require.Equal(t, backend.Granted, r.Released.Outcome)
		require.Equal(t, backend.Abstained, r.Outcome)
		require.Nil(t, server.Do("GET", key))
	})
}

// A server whose clock has jumped forward claims to be old after a restart.
func TestANewRunIsTrustedByTheClientsClockAlone(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		var run, known, uptime atomic.Value
		run.Store("first")
		n := newMockNode(t, func(request []string) string {
			known.Store(request[len(request)-2])
			uptime.Store(request[len(request)-1])
			return fmt.Sprintf("*4\r\n$7\r\ngranted\r\n:1000\r\n$%d\r\n%s\r\n:1000000\r\n", len(run.Load().(string)), run.Load())
		})
		requireGranted(t, n.Do(background, node.Acquire(guarded("mine", time.Hour))))
		require.Equal(t, scripts.None, known.Load())
		require.Equal(t, "3601", uptime.Load(), "the uptime may run a second ahead")
		requireGranted(t, n.Do(background, node.Acquire(guarded("mine", time.Hour))))
		require.Equal(t, "first", known.Load())

		run.Store("second")
		for range 3 {
			r := n.Do(background, node.Acquire(guarded("mine", time.Hour)))
			require.Equal(t, backend.Abstained, r.Outcome)
			require.True(t, r.MaySet, "the server has set the key")
			require.ErrorContains(t, r.Err, "in a restart (run_id second,")
			clock.SimulateSuspend(2 * time.Hour) // the client did not watch the server meanwhile
		}
		require.Equal(t, scripts.None, known.Load())
		require.Equal(t, scripts.Never, uptime.Load(), "no uptime is evidence")
		eventually(t, func() bool {
			return n.Do(background, node.Acquire(guarded("mine", 50*time.Millisecond))).Outcome == backend.Granted
		})
		require.Equal(t, "second", known.Load())
	})
}

func TestAHandOverHasTwoReplies(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		n := newNode(t, server.Client())
		handOver := func() (released, acquired node.Reply) {
			acquired = n.Do(background, handOver(request("mine"), request("next")))
			return *acquired.Released, acquired
		}
		requireGranted(t, n.Do(background, node.Acquire(request("mine"))))
		released, acquired := handOver()
		requireGranted(t, released)
		requireGranted(t, acquired)
		require.Positive(t, acquired.Counter)
		require.Equal(t, "next", server.Do("GET", key))

		released, acquired = handOver()
		require.Equal(t, backend.Refused, released.Outcome, "it has another owner")
		require.Equal(t, "next", released.Owner)
		requireGranted(t, acquired)

		server.Do("SET", key, "theirs", "PX", 60_000)
		released, acquired = handOver()
		require.Equal(t, backend.Refused, released.Outcome)
		require.Equal(t, backend.Refused, acquired.Outcome)
		require.Equal(t, "theirs", acquired.Owner)
		require.Positive(t, acquired.Remaining)

		server.Do("SET", key, "mine", "PX", 60_000)
		server.Do("SET", scripts.FenceKey(key), "no number")
		released, acquired = handOver()
		requireGranted(t, released)
		require.Equal(t, backend.Unreachable, acquired.Outcome)
		require.True(t, acquired.Rejected)
		require.ErrorContains(t, acquired.Err, "holds no fencing counter")
		require.Nil(t, server.Do("GET", key))
	})
}

func TestAShortGuardEarnsNoTrustUnderALongerOne(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		n := newNode(t, startNew(t).Client())
		eventually(t, func() bool {
			return n.Do(background, node.Acquire(guarded("mine", time.Millisecond))).Outcome == backend.Granted
		})
		require.Equal(t, backend.Abstained, n.Do(background, node.Acquire(guarded("mine", time.Hour))).Outcome)
	})
}
