package node_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

func abandon(n *node.Node, key, token string) {
	n.Abandon(background, &backend.ReleaseRequest{Key: key, Token: token, TTL: time.Hour})
}

// awaitTombstone waits until the clean-up has released the lock of a token.
func awaitTombstone(server *redistest.Server, key, token string) {
	server.Await(func() bool { return server.Do("EXISTS", scripts.TombstoneKey(key, token)) == int64(1) })
}

// A frozen server executes pending requests when it resumes.
func TestAnAbandonedLockIsReleasedOnceAFrozenServerGoesOn(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		n := newNode(t, server.Client())
		requireGranted(t, n.Do(background, inspect(request(""))))
		server.Do("SCRIPT", "LOAD", scripts.Acquire.Source())
		server.Freeze()
		require.Equal(t, backend.Unreachable, n.Do(background, node.Acquire(shortRequest("mine"))).Outcome)
		for i := range 200 {
			abandon(n, fmt.Sprint("key ", i), "mine")
		}
		abandon(n, key, "mine")
		server.Thaw()
		awaitTombstone(server, key, "mine")
		for i := range 200 {
			awaitTombstone(server, fmt.Sprint("key ", i), "mine")
		}
		require.Nil(t, server.Do("GET", key))
	})
}

// countDials returns a client that counts how often it connects. Each attempt fails at once.
func countDials(t *testing.T) (*redis.Client, *atomic.Int64) {
	dials := new(atomic.Int64)
	return redistest.Connect(t, &redis.Options{
		Dialer: func(context.Context, string, string) (net.Conn, error) {
			dials.Add(1)
			time.Sleep(time.Microsecond) // so that time passes also in a loop without pauses
			return nil, errors.New("no route to host")
		},
		DialerRetries: 1,
		PoolSize:      10_000, // go-redis stops dialing after this many failures
	}), dials
}

func TestCleanUpPausesBetweenAttemptsThatFailAtOnce(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		client, dials := countDials(t)
		n := newNode(t, client)
		abandon(n, key, "mine")
		eventually(t, func() bool { return dials.Load() >= 3 })
		first := dials.Load()
		time.Sleep(500 * time.Millisecond)
		// A pause is 20 ms at least, and go-redis may try again on its own.
		require.Less(t, dials.Load()-first, int64(5*500/20))
	})
}

func TestCleanUpEndsWithItsClient(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		client := redistest.Start(t).Client()
		n := open(client)
		require.NoError(t, client.Close())
		abandon(n, key, "mine")
		require.ErrorIs(t, n.Do(background, node.Acquire(request("mine"))).Err, redis.ErrClosed)
		// Virtual fails if the goroutine is still running.
	})
}

func TestCloseMakesOneMoreAttempt(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		n := open(server.Client())
		requireGranted(t, n.Do(background, node.Acquire(request("mine"))))
		for i := range 100 {
			abandon(n, fmt.Sprint("key ", i), "mine")
		}
		abandon(n, key, "mine")
		require.NoError(t, n.Close())
		require.Nil(t, server.Do("GET", key))
		awaitTombstone(server, key, "mine")

		// A handle stays usable.
		requireGranted(t, n.Do(background, node.Acquire(request("next"))))
		requireGranted(t, n.Do(background, release(request("next"))))
		abandon(n, key, "after close")
		awaitTombstone(server, key, "after close")
	})
}

// Locker.Close promises to end within two seconds.
func TestCloseIsBoundedWhileTheServerHangs(t *testing.T) {
	for name, newClient := range clientsOf {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			server := redistest.Start(t)
			n := open(newClient(t, server))
			requireGranted(t, n.Do(background, inspect(request(""))))
			server.Freeze()
			for i := range 500 {
				abandon(n, fmt.Sprint("key ", i), "mine")
			}
			n.Subscribe(awaiting(key), func(string) {})
			n.Start(background, node.Acquire(request("mine")), func(node.Reply) {})
			took := redistest.Took(t, func() { _ = n.Close() }) // it fails if a request is in flight
			require.LessOrEqual(t, took, 2*time.Second)
			server.Thaw()
		})
	}
}

func TestAnAcquisitionRemovesOnlyTokensThatWereGivenUp(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		n := newNode(t, server.Client())
		requireGranted(t, n.Do(background, node.Acquire(request("old"))))
		require.Equal(t, backend.Refused, n.Do(background, node.Acquire(request("new"))).Outcome)
		n.NoteFailure("old")
		requireGranted(t, n.Do(background, node.Acquire(request("new"))))
		require.Equal(t, "new", server.Do("GET", key))
	})
}
