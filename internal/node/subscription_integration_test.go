//go:build integration

package node_test

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestAReleaseNotifiesTheProcessThatHasWaitedLongest(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 1, 0)
	plain := redistest.Start(t)
	for name, c := range map[string]struct {
		server    *redistest.Server
		newClient func() redis.UniversalClient
	}{
		"a server":  {plain, func() redis.UniversalClient { return plain.Client() }},
		"a Cluster": {cluster.Nodes[0], func() redis.UniversalClient { return cluster.Client(t) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			owner := newNode(t, c.newClient())
			requireGranted(t, owner.Do(background, node.Acquire(request("mine"))))
			first, firstNotified := subscribe(t, c.server, newNode(t, c.newClient()))
			second, secondNotified := subscribe(t, c.server, newNode(t, c.newClient()))
			third, thirdNotified := subscribe(t, c.server, newNode(t, c.newClient()))

			r := owner.Do(background, release(request("mine")))
			requireGranted(t, r)
			require.True(t, r.Notified)
			require.Equal(t, "mine", receive(t, firstNotified))
			require.Empty(t, secondNotified)

			// The second process waits no longer when it is notified, so it notifies the third.
			second.Stop()
			requireGranted(t, owner.Do(background, node.Acquire(request("again"))))
			require.True(t, owner.Do(background, release(request("again"))).Notified)
			require.Equal(t, "again", receive(t, thirdNotified))
			require.Empty(t, secondNotified)
			first.Stop()
			third.Stop()
		})
	}
}

func TestABrokenSubscriptionIsRenewed(t *testing.T) {
	t.Parallel()
	for name, breakIt := range map[string]func(*redistest.Server){
		"the connection ends": func(s *redistest.Server) { s.Do("CLIENT", "KILL", "TYPE", "pubsub") },
		"the server restarts": func(s *redistest.Server) { s.Kill(); s.Restart() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			owner := newNode(t, server.Client())
			requireGranted(t, owner.Do(background, node.Acquire(request("mine"))))
			sub, notified := subscribe(t, server, newNode(t, server.Client()))
			defer sub.Stop()
			breakIt(server)
			requireGranted(t, owner.Do(background, node.Acquire(request("mine")))) // the restart has deleted it
			server.Await(func() bool {
				return len(server.Do("PUBSUB", "CHANNELS").([]any)) == 1
			})
			server.Await(func() bool { return server.Do("ZCARD", scripts.QueueKey(key)) == int64(1) })
			requireGranted(t, owner.Do(background, release(request("mine"))))
			receive(t, notified)
		})
	}
}

func TestOneConnectionServesThousandsOfKeys(t *testing.T) {
	t.Parallel()
	const keys = 2000
	server := redistest.Start(t)
	client := server.Client()
	owner, waiting := newNode(t, client), newNode(t, server.Client())
	name := func(i int) string { return fmt.Sprint("job ", i) }
	acquired := make(chan node.Reply, keys)
	for i := range keys {
		req := request("mine")
		req.Key = name(i)
		owner.Start(background, node.Acquire(req), func(r node.Reply) { acquired <- r })
	}
	for range keys {
		requireGranted(t, <-acquired)
	}
	var notified atomic.Int64
	for i := range keys {
		sub := waiting.Subscribe(awaiting(name(i)), func(token string) {
			if token == "mine" {
				notified.Add(1)
			}
		})
		defer sub.Stop()
		sub.Enqueue()
	}
	last := func() bool { return len(server.Do("KEYS", "*:queue").([]any)) == keys }
	server.Await(last)
	require.Len(t, server.Do("PUBSUB", "CHANNELS"), 1)
	for i := range keys {
		req := request("mine")
		req.Key = name(i)
		owner.Start(background, release(req), func(node.Reply) {})
	}
	eventually(t, func() bool { return notified.Load() == keys })
}

func TestLocksWorkWithoutTheRightToNotify(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Do("ACL", "SETUSER", "worker", "on", ">secret", "~*", "resetchannels", "-@all",
		"+evalsha", "+eval", "+get", "+set", "+del", "+exists", "+pttl", "+pexpire", "+time", "+hello", "+client", "+auth", "+ping")
	client := redistest.Connect(t, &redis.Options{Addr: server.Addr(), Username: "worker", Password: "secret"})
	n := newNode(t, client)
	requireGranted(t, n.Do(background, node.Acquire(request("mine"))))
	sub := newNode(t, client).Subscribe(awaiting(key), func(string) {})
	defer sub.Stop()
	sub.Enqueue()
	requireGranted(t, n.Do(background, release(request("mine"))))
	requireGranted(t, n.Do(background, node.Acquire(request("next"))))
}

// The clients have no timeout, so a Close that waits for go-redis never returns.
func TestCloseEndsASubscriptionToAServerThatHangs(t *testing.T) {
	t.Parallel()
	for name, server := range map[string]*redistest.Server{
		"a server": redistest.Start(t), "a Cluster": redistest.StartCluster(t, 1, 0).Nodes[0],
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			client := closing(t, redis.NewUniversalClient(&redis.UniversalOptions{
				Addrs: []string{server.Addr()}, IsClusterMode: name == "a Cluster", ReadTimeout: -1,
			}))
			n := open(client)
			requireGranted(t, n.Do(background, inspect(request(""))))
			server.Freeze()
			defer server.Thaw()
			n.Subscribe(awaiting(key), func(string) {}) // needs a new connection
			eventually(t, func() bool { return client.PoolStats().PubSubStats.Created > 0 }, "it does not connect")
			closed := make(chan error, 1)
			go func() { closed <- n.Close() }()
			eventually(t, func() bool { return len(closed) > 0 }, "Close does not return")
			require.NoError(t, <-closed)
			require.Nil(t, n.Subscribe(awaiting(key), func(string) {}))
		})
	}
}
