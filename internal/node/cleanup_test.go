package node_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

func abandon(n *node.Node, key, token string) {
	n.Abandon(background, &distlock.Request{Key: key, Token: token, TTL: time.Hour})
}

// awaitTombstone waits until the clean-up has released the lock of a token.
func awaitTombstone(server *redistest.Server, key, token string) {
	server.Await(func() bool { return server.Do("EXISTS", scripts.TombstoneKey(key, token)) == int64(1) })
}

func TestAnAbandonedLockStaysReleased(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	n := newNode(t, server.Client())
	requireGranted(t, n.Do(background, node.Acquire(request("mine"))))
	abandon(n, key, "mine")
	awaitTombstone(server, key, "mine")
	require.Nil(t, server.Do("GET", key))
	late := newNode(t, server.Client()) // n would not write the request any more
	require.Equal(t, distlock.Refused, late.Do(background, node.Acquire(request("mine"))).Outcome, "a late copy")
	requireGranted(t, n.Do(background, node.Acquire(request("theirs"))))

	abandon(n, key, "another")
	awaitTombstone(server, key, "another")
	require.Equal(t, "theirs", server.Do("GET", key))
}

// A frozen server executes pending requests when it resumes.
func TestAnAbandonedLockIsReleasedOnceAFrozenServerGoesOn(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	n := newNode(t, server.Client())
	requireGranted(t, n.Do(background, node.Inspect(request(""))))
	server.Freeze()
	require.Equal(t, distlock.Unreachable, n.Do(background, node.Acquire(shortRequest("mine"))).Outcome)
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
}

func TestAnAbandonedLockIsReleasedOnceAServerIsBack(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	var dials atomic.Int64
	n := newNode(t, closing(t, redis.NewClient(&redis.Options{
		Addr: server.Addr(), DialerRetries: 1, MaxRetries: -1,
		Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
			defer dials.Add(1)
			return new(net.Dialer).DialContext(ctx, network, addr)
		},
	})))
	server.Kill()
	abandon(n, key, "mine")
	eventually(t, func() bool { return dials.Load() >= 3 }, "the clean-up does not retry")
	server.Restart()
	awaitTombstone(server, key, "mine")
}

func TestAFailedReleaseIsRetried(t *testing.T) {
	t.Parallel()
	for name, release := range map[string]func(*node.Node, *redistest.Server){
		"the server refuses for a while": func(n *node.Node, s *redistest.Server) {
			s.Do("CONFIG", "SET", "min-replicas-to-write", 1)
			require.ErrorContains(t, n.Do(background, node.Release(request("mine"))).Err, "NOREPLICAS")
			s.Do("CONFIG", "SET", "min-replicas-to-write", 0)
		},
		"the server hangs": func(n *node.Node, s *redistest.Server) {
			s.Freeze()
			require.Equal(t, distlock.Unreachable, n.Do(background, node.Release(shortRequest("mine"))).Outcome)
			s.Thaw()
		},
		"the server hangs, and a successor waits": func(n *node.Node, s *redistest.Server) {
			s.Freeze()
			req := shortRequest("mine")
			req.Successor = shortRequest("next")
			r := n.Do(background, node.HandOver(req))
			require.Equal(t, distlock.Unreachable, r.Released.Outcome)
			if r.MaySet {
				abandon(n, key, "next") // as its store does
			}
			s.Thaw()
		},
		"the context has ended": func(n *node.Node, _ *redistest.Server) {
			ctx, cancel := context.WithCancel(background)
			cancel()
			require.ErrorIs(t, n.Do(ctx, node.Release(request("mine"))).Err, context.Canceled)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			n := newNode(t, server.Client())
			requireGranted(t, n.Do(background, node.Acquire(request("mine"))))
			release(n, server)
			server.Await(func() bool { return server.Do("EXISTS", key) == int64(0) })
		})
	}
}

// countDials returns a client that counts how often it connects. Each attempt fails at once.
func countDials(t *testing.T) (*redis.Client, *atomic.Int64) {
	dials := new(atomic.Int64)
	return closing(t, redis.NewClient(&redis.Options{
		Dialer: func(context.Context, string, string) (net.Conn, error) {
			dials.Add(1)
			return nil, errors.New("no route to host")
		},
		DialerRetries: 1,
		PoolSize:      10_000, // go-redis stops dialing after this many failures
	})), dials
}

func TestCleanUpPausesBetweenAttemptsThatFailAtOnce(t *testing.T) {
	t.Parallel()
	client, dials := countDials(t)
	n := newNode(t, client)
	abandon(n, key, "mine")
	eventually(t, func() bool { return dials.Load() >= 3 })
	began, first := time.Now(), dials.Load()
	eventually(t, func() bool { return time.Since(began) > 500*time.Millisecond })
	// A pause is 20 ms at least, and go-redis may try again on its own.
	require.Less(t, dials.Load()-first, 5*int64(time.Since(began)/(20*time.Millisecond)))
}

func TestCleanUpEndsWithItsClient(t *testing.T) {
	t.Parallel()
	client := redistest.Start(t).Client()
	n := open(client)
	require.NoError(t, client.Close())
	abandon(n, key, "mine")
	require.ErrorIs(t, n.Do(background, node.Acquire(request("mine"))).Err, redis.ErrClosed)
	// TestMain fails if the goroutine is still running.
}

func TestCloseMakesOneMoreAttempt(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	n := open(server.Client())
	requireGranted(t, n.Do(background, node.Acquire(request("mine"))))
	for i := range 100 {
		abandon(n, fmt.Sprint("key ", i), "mine")
	}
	abandon(n, key, "mine")
	began := time.Now()
	require.NoError(t, n.Close())
	if time.Since(began) < 500*time.Millisecond { // the attempt has not timed out, so Close waited for it
		require.Nil(t, server.Do("GET", key))
	}
	awaitTombstone(server, key, "mine")

	// A handle stays usable.
	requireGranted(t, n.Do(background, node.Acquire(request("next"))))
	requireGranted(t, n.Do(background, node.Release(request("next"))))
	abandon(n, key, "after close")
	awaitTombstone(server, key, "after close")
}

// Locker.Close promises to end within two seconds.
func TestCloseIsBoundedWhileTheServerHangs(t *testing.T) {
	t.Parallel()
	for name, newClient := range clientsOf {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			n := open(newClient(t, server))
			requireGranted(t, n.Do(background, node.Inspect(request(""))))
			server.Freeze()
			for i := range 500 {
				abandon(n, fmt.Sprint("key ", i), "mine")
			}
			n.Subscribe(request(""), func(string) {})
			n.Start(background, node.Acquire(request("mine")), func(node.Reply) {})
			began := time.Now()
			_ = n.Close()                                             // returns an error if a request is in flight
			require.Less(t, time.Since(began), 3500*time.Millisecond) // its own limit is 1.8 s; go-redis's are longer
			server.Thaw()
		})
	}
}

func TestAnAcquisitionRemovesOnlyTokensThatWereGivenUp(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	n := newNode(t, server.Client())
	requireGranted(t, n.Do(background, node.Acquire(request("old"))))
	require.Equal(t, distlock.Refused, n.Do(background, node.Acquire(request("new"))).Outcome)
	n.NoteFailure("old")
	requireGranted(t, n.Do(background, node.Acquire(request("new"))))
	require.Equal(t, "new", server.Do("GET", key))
}

// In their order, the leftovers of the hung master would take more than a minute.
func TestCleanUpDoesNotWaitBehindAHungMaster(t *testing.T) {
	redistest.Slow(t)
	t.Parallel()
	cluster := redistest.StartCluster(t, 2, 0, "--cluster-node-timeout", "60000")
	healthy, hung := cluster.Nodes[0], cluster.Nodes[1]
	cluster.StartMove("hung", healthy, hung).Finish()
	n := newNode(t, cluster.Client(t))
	requireGranted(t, n.Do(background, node.Acquire(request("token"))))

	hung.Freeze()
	defer hung.Thaw()
	for i := range 8000 {
		abandon(n, "{hung}", strconv.Itoa(i))
	}
	healthy.Do("PEXPIRE", key, time.Hour.Milliseconds())
	abandon(n, key, "token")
	healthy.Await(func() bool { return healthy.Do("EXISTS", key) == int64(0) })
}
