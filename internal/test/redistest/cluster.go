package redistest

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/rig/redisserver"
)

// A Cluster is a Redis Cluster of redis-server processes.
type Cluster struct {
	Nodes []*Server // the masters with slots first
}

// StartCluster starts a Cluster. The first master has all slots but one for each further
// master, so that it has nearly every key. The spare nodes are masters without slots.
func StartCluster(tb testing.TB, masters, spares int, args ...string) *Cluster {
	tb.Helper()
	c := &Cluster{Nodes: StartN(tb, masters+spares, append([]string{"--cluster-enabled", "yes"}, args...)...)}
	var processes []*redisserver.Server
	for _, n := range c.Nodes {
		processes = append(processes, n.process.(*redisserver.Server))
	}
	owner := func(slot int) int { return max(0, slot-(redisserver.Slots-masters)) }
	require.NoError(tb, redisserver.FormCluster(context.Background(), processes, owner))
	return c
}

// Client returns a client in go-redis's default settings that knows all nodes. It is
// closed with the test.
func (c *Cluster) Client(tb testing.TB) *redis.ClusterClient {
	tb.Helper()
	var addrs []string
	for _, n := range c.Nodes {
		addrs = append(addrs, n.Addr())
	}
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: addrs})
	tb.Cleanup(func() { _ = client.Close() })
	return client
}

// Add starts a master without slots, and waits until it and all nodes know each other.
func (c *Cluster) Add(args ...string) *Server {
	node := Start(c.Nodes[0].tb, append([]string{"--cluster-enabled", "yes"}, args...)...)
	for _, n := range c.Nodes {
		n.Do("CLUSTER", "MEET", "127.0.0.1", node.process.Port())
	}
	knows := func(a, b *Server) bool {
		return strings.Contains(fmt.Sprint(a.Do("CLUSTER", "NODES")), fmt.Sprint(b.Do("CLUSTER", "MYID"), " 127.0.0.1"))
	}
	for _, n := range c.Nodes {
		node.Await(func() bool { return knows(n, node) && knows(node, n) })
	}
	c.Nodes = append(c.Nodes, node)
	return node
}

// Replicate makes one node a replica of another and waits until it is in sync and known
// to all nodes.
func (c *Cluster) Replicate(replica, master *Server) {
	id := master.Do("CLUSTER", "MYID")
	replica.Do("CLUSTER", "REPLICATE", id)
	isReplica := regexp.MustCompile(fmt.Sprintf(`%s \S+ \S*slave\S* %s`, replica.Do("CLUSTER", "MYID"), id)).MatchString
	master.Await(func() bool {
		for _, n := range c.Nodes {
			if !isReplica(fmt.Sprint(n.Do("CLUSTER", "NODES"))) {
				return false
			}
		}
		return strings.Contains(fmt.Sprint(master.Do("INFO", "replication")), "state=online")
	})
}

// AwaitReplication waits until a replica of the first master has all that was written before.
func (c *Cluster) AwaitReplication() {
	client := redis.NewClient(&redis.Options{Addr: c.Nodes[0].Addr()})
	defer client.Close()
	conn := client.Conn() // WAIT counts the writes of its own connection only
	defer conn.Close()
	ctx := context.Background()
	require.NoError(c.Nodes[0].tb, conn.Set(ctx, "replicated", "", time.Second).Err())
	replicas, err := conn.Wait(ctx, 1, 10*time.Second).Result()
	require.NoError(c.Nodes[0].tb, err)
	require.Positive(c.Nodes[0].tb, replicas)
}

// AwaitFailover waits until replica is a master of a complete Cluster.
func (c *Cluster) AwaitFailover(replica *Server) {
	replica.Await(func() bool {
		return strings.Contains(fmt.Sprint(replica.Do("INFO", "replication")), "role:master") &&
			strings.Contains(replica.clusterInfo(), "cluster_state:ok")
	})
}

// A SlotMove is a slot on its way from one master to another, as redis-cli --cluster
// reshard moves it.
type SlotMove struct {
	Source, Target *Server
	slot           any
}

// StartMove starts to move the slot of key.
func (c *Cluster) StartMove(key string, source, target *Server) *SlotMove {
	m := &SlotMove{Source: source, Target: target, slot: source.Do("CLUSTER", "KEYSLOT", key)}
	target.Do("CLUSTER", "SETSLOT", m.slot, "IMPORTING", source.Do("CLUSTER", "MYID"))
	source.Do("CLUSTER", "SETSLOT", m.slot, "MIGRATING", target.Do("CLUSTER", "MYID"))
	return m
}

// Keys returns the keys of the slot that have not moved.
func (m *SlotMove) Keys() []string {
	var keys []string
	for _, key := range m.Source.Do("CLUSTER", "GETKEYSINSLOT", m.slot, 1000).([]any) {
		keys = append(keys, key.(string))
	}
	return keys
}

// MoveKeys moves keys of the slot. A key that does not exist is left out.
func (m *SlotMove) MoveKeys(keys ...string) {
	for _, key := range keys {
		m.Source.Do("MIGRATE", "127.0.0.1", m.Target.process.Port(), key, 0, 5000)
	}
}

// Finish moves the rest of the keys and gives the slot to the target.
func (m *SlotMove) Finish() {
	for keys := m.Keys(); len(keys) > 0; keys = m.Keys() {
		m.MoveKeys(keys...)
	}
	id := m.Target.Do("CLUSTER", "MYID")
	m.Target.Do("CLUSTER", "SETSLOT", m.slot, "NODE", id)
	m.Source.Do("CLUSTER", "SETSLOT", m.slot, "NODE", id)
}

func (s *Server) clusterInfo() string {
	c := redis.NewClient(&redis.Options{Addr: s.Addr()})
	defer c.Close()
	return c.ClusterInfo(context.Background()).Val()
}
