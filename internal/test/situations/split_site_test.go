//go:build integration

package situations_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/test/redistest"
)

// A splitSite is a trialSite whose network can fail around its first master. That master and the clients of connectNear are
// on the near side. All others are on the far side, and reach the master by a relay.
type splitSite struct {
	*trialSite
	first *redistest.Server
	route *redistest.Proxy            // from the far side to first
	back  map[string]*redistest.Proxy // from the near side to each other address
	buses []*redistest.Proxy          // to the bus of each of the servers of a Cluster

	nearSentinel *redistest.Server // or nil
}

// A siteShape describes a splitSite.
type siteShape struct {
	topology     string // "Sentinel" or "Cluster"
	replicas     int
	nodeTimeout  time.Duration // of a Cluster
	roundTrip    time.Duration // between the sides
	nearSentinel bool          // one of the three Sentinels is on the near side
	args         []string      // of the servers
}

func startSplitSite(t *testing.T, shape siteShape) *splitSite {
	s := &splitSite{trialSite: &trialSite{t: t, downAfter: 2 * time.Second}, back: map[string]*redistest.Proxy{}}
	s.topology = shape.topology
	args := slices.Concat(shape.args, []string{"--repl-diskless-sync-delay", "0"})
	var cluster *redistest.Cluster
	if shape.topology == "Cluster" {
		cluster = redistest.StartCluster(t, 3, shape.replicas, slices.Concat(trialClusterArgs, args)...)
		s.servers = cluster.Nodes
	} else {
		s.servers = redistest.StartN(t, 1+shape.replicas, args...)
	}
	s.first = s.servers[0]
	s.masters, s.replicas = []*redistest.Server{s.first}, slices.Clone(s.servers[len(s.servers)-shape.replicas:])
	s.route = redistest.NewLink(t, s.first.Addr(), shape.roundTrip)
	s.announced = map[string]string{s.first.Addr(): s.route.Addr()}
	if cluster != nil {
		s.relayCluster(cluster, shape.nodeTimeout)
	} else {
		s.relaySentinels(shape.nearSentinel)
	}
	for _, far := range slices.Concat(s.servers[1:], s.sentinels) {
		if far != s.nearSentinel {
			s.back[far.Addr()] = redistest.NewProxy(t, far.Addr())
		}
	}
	s.awaitReplicas()
	return s
}

func portOf(addr string) string { return addr[strings.LastIndex(addr, ":")+1:] }

// follow makes a server outside a Cluster a replica of the first master.
func (s *splitSite) follow(replica *redistest.Server) {
	replica.Do("REPLICAOF", "127.0.0.1", portOf(s.route.Addr()))
}

// nearUser is the login of the near Sentinel, by which relays and servers know it.
const nearUser = "near-sentinel"

func (s *splitSite) relaySentinels(hasNearSentinel bool) {
	s.first.Configure("replica-announce-port", portOf(s.route.Addr()))
	for i, replica := range s.replicas {
		replica.Configure("replica-priority", fmt.Sprint(100*max(1-i, 0))) // Only the first one is promoted.
		s.follow(replica)
	}
	s.awaitReplicas()
	s.sentinels = redistest.StartSentinelsAt(s.t, 3, s.route.Addr(), never)
	s.sentinels[0].Do("SENTINEL", "SET", redistest.MasterName, "failover-timeout", 10000)
	if hasNearSentinel {
		for _, server := range s.servers {
			server.Do("ACL", "SETUSER", nearUser, "on", ">secret", "&*", "+@all")
		}
		s.nearSentinel = s.sentinels[2]
		s.nearSentinel.Do("SENTINEL", "SET", redistest.MasterName, "auth-user", nearUser, "auth-pass", "secret")
		for _, server := range s.servers {
			s.await("the near Sentinel logs in", func() bool {
				return strings.Count(fmt.Sprint(server.Do("CLIENT", "LIST")), "user="+nearUser) == 2
			})
		}
	}
	s.awaitSentinels(fmt.Sprint("slaves=", len(s.replicas)))
	s.preferFirstReplica()
	s.sentinels.KeepUsualPace()
}

func (s *splitSite) relayCluster(c *redistest.Cluster, nodeTimeout time.Duration) {
	s.first.Configure("cluster-announce-port", portOf(s.route.Addr()))
	var buses []string
	for _, node := range c.Nodes {
		var port int
		_, _ = fmt.Sscan(portOf(node.Addr()), &port)
		bus := redistest.NewProxy(s.t, fmt.Sprint("127.0.0.1:", port+10000))
		s.buses, buses = append(s.buses, bus), append(buses, "@"+portOf(bus.Addr()))
		node.Configure("cluster-replica-no-failover", "yes")
		node.Configure("cluster-announce-bus-port", portOf(bus.Addr()))
	}
	for _, node := range c.Nodes {
		s.await("each node uses the relays", func() bool {
			nodes := fmt.Sprint(node.Do("CLUSTER", "NODES"))
			isUnknown := func(bus string) bool { return !strings.Contains(nodes, bus) }
			return !slices.ContainsFunc(buses, isUnknown) && !strings.Contains(nodes, "disconnected")
		})
	}
	for _, replica := range s.replicas {
		c.Replicate(replica, s.first)
	}
	for _, node := range c.Nodes { // With the short timeout so far, the nodes have told each other everything quickly.
		node.Configure("cluster-node-timeout", fmt.Sprint(nodeTimeout.Milliseconds()))
	}
}

// connectNear returns a client on the near side, in go-redis's default settings unless o has others.
func (s *splitSite) connectNear(o clientOptions) redis.UniversalClient {
	o.Dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if relay, isFar := s.back[addr]; isFar {
			addr = relay.Addr()
		} else if addr == s.route.Addr() {
			addr = s.first.Addr()
		}
		return redistest.Dial(ctx, network, addr)
	}
	return s.clients(s.t, o)[0]
}

// connectFar returns a client on the far side that first asks server.
func (s *splitSite) connectFar(server *redistest.Server) redis.UniversalClient {
	d := s.deployment
	d.masters = []*redistest.Server{server}
	return d.clients(s.t, clientOptions{})[0]
}

// stopReplication holds back the writes of the first master. The replicas stay connected.
func (s *splitSite) stopReplication() {
	s.route.Sever(func(greeting string) bool { return strings.Contains(greeting, "listening-port") })
}

// split separates the sides for the rest of the test.
func (s *splitSite) split() {
	s.route.Sever(func(greeting string) bool { return !strings.Contains(greeting, nearUser) })
	for _, relay := range s.back {
		relay.SeverAll()
	}
	if s.nearSentinel != nil { // It must not hear of the successor, from a server or from another Sentinel.
		s.nearSentinel.Do("ACL", "SETUSER", "default", "-publish", "-sentinel|is-master-down-by-addr")
		for _, replica := range s.replicas {
			replica.Do("ACL", "DELUSER", nearUser)
		}
		s.sentinels = s.sentinels[:2]
	}
	if s.topology == "Cluster" {
		const senderAt = 40 // in the header of a message: see clusterMsg in Redis's source
		id := fmt.Sprint(s.first.Do("CLUSTER", "MYID"))
		s.buses[0].SeverAll()
		for _, bus := range s.buses[1:] {
			bus.Sever(func(greeting string) bool { return strings.HasPrefix(greeting[min(senderAt, len(greeting)):], id) })
		}
	}
}
