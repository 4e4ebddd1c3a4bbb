package conformance_test

import (
	"cmp"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/memstore"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
)

// A fixture is a kind of Locker with its nodes.
type fixture struct {
	nodes   []node
	clients []redis.UniversalClient // of the nodes; none for package memory
	server  *memstore.Server        // nil for Redis
}

// sizes has the number of nodes for each kind of Locker on Redis.
var sizes = map[string]int{"single": 1, "redlock x 3": 3, "redlock x 5": 5}

func onRedis(t *testing.T, nodes int) fixture {
	f := fixture{clients: redistest.Clients(redistest.StartN(t, nodes))}
	for _, c := range f.clients {
		f.nodes = append(f.nodes, redisNode{c})
	}
	return f
}

func inMemory() fixture {
	server := new(memstore.Server)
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

func (f fixture) majority() int { return len(f.nodes)/2 + 1 }
