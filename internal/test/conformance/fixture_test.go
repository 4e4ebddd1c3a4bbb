package conformance_test

import (
	"cmp"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/memory"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
)

// A fixture is a kind of Locker with its nodes.
type fixture struct {
	nodes   []node
	clients []redis.UniversalClient // of the nodes; none for package memory
	minis   []*miniredis.Miniredis  // behind the clients, if they are no real servers
	server  *memory.Server          // nil for Redis
}

func onRedis(clients []redis.UniversalClient) fixture {
	f := fixture{clients: clients}
	for _, c := range clients {
		f.nodes = append(f.nodes, redisNode{c})
	}
	return f
}

func inMemory() fixture {
	server := new(memory.Server)
	return fixture{nodes: []node{memoryNode{server}}, server: server}
}

// locker returns a Locker with a long NodeTimeout, because the machine may be slow.
func (f fixture) locker(t *testing.T, cfg distlock.Config) *distlock.Locker {
	t.Helper()
	cfg.NodeTimeout = cmp.Or(cfg.TTL, 30*time.Second) / 2
	var l *distlock.Locker
	var err error
	switch len(f.clients) {
	case 0:
		l, err = f.server.Locker(cfg)
	case 1:
		l, err = single.New(f.clients[0], cfg)
	default:
		l, err = redlock.New(f.clients, cfg)
	}
	require.NoError(t, err)
	t.Cleanup(func() { redistest.Close(t, l) })
	return l
}

// requireWaiters waits until so many callers sleep in l. Each must have called redistest.MarkCaller.
func requireWaiters(t *testing.T, l *distlock.Locker, count int) {
	t.Helper()
	require.Eventually(t, func() bool { return redistest.Waiters(l) == count }, 10*time.Second, 3*time.Millisecond)
}

// values returns the value of key on each node, or "".
func (f fixture) values(t *testing.T, key string) []string {
	t.Helper()
	values := make([]string, len(f.nodes))
	for i, n := range f.nodes {
		values[i] = n.get(t, key)
	}
	return values
}

func (f fixture) requireFree(t *testing.T, key string) { f.requireEverywhere(t, key, "") }

// requireEverywhere waits until key has the value on every node.
func (f fixture) requireEverywhere(t *testing.T, key, value string) {
	t.Helper()
	require.Eventually(t, func() bool {
		for _, v := range f.values(t, key) {
			if v != value {
				return false
			}
		}
		return true
	}, 10*time.Second, time.Millisecond, "a node does not have %q at %q", value, key)
}

// letKeysExpire makes time pass on miniredis until the test ends, as it does on a real server.
func (f fixture) letKeysExpire(t *testing.T) {
	const step = 20 * time.Millisecond
	var clock sync.WaitGroup
	t.Cleanup(clock.Wait)
	clock.Go(func() {
		for {
			select {
			case <-time.After(step):
			case <-t.Context().Done():
				return
			}
			for _, m := range f.minis {
				m.FastForward(step)
			}
		}
	})
}

func (f fixture) majority() int { return len(f.nodes)/2 + 1 }

func fixtures() map[string]func(t *testing.T) fixture {
	all := map[string]func(t *testing.T) fixture{"memory": func(*testing.T) fixture { return inMemory() }}
	for _, n := range []int{1, 3, 5} {
		name := fmt.Sprintf("redlock x %d", n)
		if n == 1 {
			name = "single"
		}
		all[name+" on miniredis"] = func(t *testing.T) fixture {
			minis, clients := redistest.Minis(t, n)
			f := onRedis(clients)
			f.minis = minis
			return f
		}
		all[name+" on Redis"] = func(t *testing.T) fixture {
			return onRedis(redistest.Clients(redistest.StartN(t, n)))
		}
	}
	return all
}
