package node_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/transport"
)

func TestCheckRejectsUnsupportedClients(t *testing.T) {
	t.Parallel()
	plain := redistest.NewClient(t, redistest.ClosedAddr(t))
	cluster := closing(t, redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{redistest.ClosedAddr(t)}}))
	guarded := distlock.Config{RestartGuard: time.Minute}
	for _, client := range []redis.UniversalClient{plain, cluster, newRing(t)} {
		require.NoError(t, node.Validate(transport.Of(client), "client", distlock.Config{}))
	}
	require.NoError(t, node.Validate(transport.Of(plain), "client", guarded))
	for text, c := range map[string]struct {
		client redis.UniversalClient
		cfg    distlock.Config
	}{
		"clients[1] is nil":                {nil, distlock.Config{}},
		"clients[1] is nil: give":          {(*redis.Client)(nil), distlock.Config{}},
		"clients[1] is a *redis.MultiDB":   {new(redis.MultiDBClient), distlock.Config{}},
		"clients[1] is a *redis.Cluster":   {cluster, guarded},
		"clients[1] is a *redis.Ring: the": {newRing(t), guarded},
	} {
		err := node.Validate(transport.Of(c.client), "clients[1]", c.cfg)
		require.ErrorIs(t, err, distlock.ErrInvalidArgument, text)
		require.ErrorContains(t, err, text)
	}
}

func TestANodeIsNamedByItsAddress(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		addr := redistest.ClosedAddr(t)
		require.Equal(t, addr, newNode(t, redistest.NewClient(t, addr)).Name())
		require.Equal(t, "node 2", node.New(transport.OfAll(newRing(t), newRing(t)), distlock.Config{})[1].Vote(node.Reply{}).Node)
	})
}

// requireLocks acquires, extends and releases locks whose names are hard to route.
func requireLocks(t *testing.T, n *node.Node, client redis.UniversalClient) {
	t.Helper()
	for _, name := range []string{"job", "{a}b", "a}b", "{}x", "x{y", "}{", "{{a}}", "schlüssel"} {
		mine, theirs := request("mine"), request("theirs")
		mine.Key, theirs.Key = name, name
		requireGranted(t, n.Do(background, node.Acquire(mine)))
		require.Equal(t, "mine", client.Get(background, name).Val(), name)
		require.Equal(t, backend.Refused, n.Do(background, node.Acquire(theirs)).Outcome, name)
		requireGranted(t, n.Do(background, extend(mine)))
		require.Equal(t, "mine", n.Do(background, inspect(theirs)).Owner, name)
		require.Equal(t, backend.Refused, n.Do(background, release(theirs)).Outcome, name)
		requireGranted(t, n.Do(background, release(mine)))
		require.Zero(t, client.Exists(background, name).Val(), name)
	}
}

func TestARingLocksOnTheShardOfTheKey(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers := redistest.StartN(t, 3)
		ring := newRing(t, servers...)
		requireLocks(t, newNode(t, ring), ring)
	})
}

// go-redis moves the keys of a shard that it cannot reach to another one. Another process may still reach it.
func TestARingWithoutTheShardOfAKeyHasNoVote(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers := redistest.StartN(t, 2)
		ring := closing(t, redistest.NewRing(&redis.RingOptions{
			Addrs:              map[string]string{"a": servers[0].Addr(), "b": servers[1].Addr()},
			HeartbeatFrequency: 20 * time.Millisecond,
		}))
		n := newNode(t, ring)
		acquire := func(name string) node.Reply {
			req := request("mine")
			req.Key, req.NodeTimeout = name, time.Second
			return n.Do(background, node.Acquire(req))
		}
		onFirst := make(map[string]bool)
		for i := range 20 {
			name := fmt.Sprint("job ", i)
			requireGranted(t, acquire(name))
			onFirst[name] = servers[0].Do("EXISTS", name) == int64(1)
		}
		servers[0].Kill()
		eventually(t, func() bool { return ring.Len() == 1 })
		for name, lost := range onFirst {
			if lost {
				requireNoVote(t, acquire(name), "is down")
			} else {
				requireGranted(t, acquire(name))
			}
		}
		for name, lost := range onFirst {
			require.Equal(t, !lost, servers[1].Do("EXISTS", name) == int64(1), name)
		}
	})
}

// The settings of a client belong to its owner.
func TestTheClientKeepsItsSettings(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		client := server.Client()
		before := *client.Options()
		n := newNode(t, client)
		requireGranted(t, n.Do(background, node.Acquire(request("mine"))))
		server.Freeze()
		require.Equal(t, backend.Unreachable, n.Do(background, extend(shortRequest("mine"))).Outcome)
		answered := make(chan error, 1)
		var slow sync.WaitGroup
		slow.Go(func() { answered <- client.Ping(background).Err() })
		require.Equal(t, backend.Unreachable, n.Do(background, extend(shortRequest("mine"))).Outcome)
		server.Thaw() // far later than the node timeout
		slow.Wait()
		require.NoError(t, <-answered)
		after := client.Options()
		require.Equal(t, before.ReadTimeout, after.ReadTimeout)
		require.Equal(t, before.WriteTimeout, after.WriteTimeout)
		require.Equal(t, before.DialTimeout, after.DialTimeout)
		require.Equal(t, before.MaxRetries, after.MaxRetries)
	})
}
