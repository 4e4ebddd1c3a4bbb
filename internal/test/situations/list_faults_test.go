//go:build integration

package situations_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// hastyConfig is for tests that wait until the time of a request is over.
func hastyConfig() distlock.Config {
	return distlock.Config{TTL: time.Hour, NodeTimeout: 500 * time.Millisecond}
}

func requireNoList(t *testing.T, l *distlock.Locker) {
	t.Helper()
	keys, err := listJobs(boundedContext(t), l)
	require.Empty(t, keys)
	require.ErrorIs(t, err, distlock.ErrUnavailable)
	require.NotErrorIs(t, err, context.DeadlineExceeded)
}

// awaitJobs is requireJobs for a Locker whose NodeTimeout a loaded machine may reach.
func awaitJobs(t *testing.T, l *distlock.Locker, want int) {
	t.Helper()
	var keys []string
	require.NoError(t, whenAvailable(func() (err error) {
		keys, err = listJobs(t.Context(), l) // thousands of keys take long on such a machine
		return err
	}))
	require.Len(t, keys, want)
}

func stopServer(t *testing.T, server *redistest.Server, fault string) {
	if fault == "dead" {
		server.Kill()
	} else {
		freeze(t, server)
	}
}

func TestListNeedsAMajorityOfNodes(t *testing.T) {
	inParallel(t, []string{"dead", "hung"}, func(t *testing.T, fault string) {
		d := startDeployment(t, "redlock", false)
		fillWithLocks(3000, d.masters...)
		l := d.locker(t, hastyConfig(), clientOptions{ReadTimeout: -1})
		stopServer(t, d.masters[0], fault)
		awaitJobs(t, l, 3000)

		d.masters[1].Do("DEL", "job:7") // now the third node would decide
		require.ErrorContains(t, second(listJobs(background, l)), "too few nodes answered")

		stopServer(t, d.masters[1], fault)
		requireNoList(t, l)
	})
}

func TestListFindsALockThatOneScannedNodeHas(t *testing.T) {
	t.Parallel()
	servers := redistest.StartN(t, 3)
	fillWithLocks(1, servers[1:]...)
	noScan := redistest.NewFilter(t, servers[2].Addr(), func(request []string, forward func([]string) string) string {
		if request[0] == "scan" {
			return ""
		}
		return forward(request)
	})
	cfg := distlock.Config{TTL: time.Hour, NodeTimeout: time.Minute}
	requireJobs(t, newLocker(t, cfg, servers[0].Client(), servers[1].Client(), redistest.NewClient(t, noScan)), []string{"job:1"})
}

// The client has no timeout and ignores contexts, so only the library can end the wait.
func TestListEndsWhileItsScanHangs(t *testing.T) {
	inParallel(t, []string{"node timeout", "context"}, func(t *testing.T, limit string) {
		server := redistest.Start(t)
		ctx, cancel := context.WithCancel(boundedContext(t))
		defer cancel()
		addr := redistest.NewFilter(t, server.Addr(), func(request []string, forward func([]string) string) string {
			if request[0] != "scan" {
				return forward(request)
			}
			if limit == "context" {
				cancel()
			}
			return ""
		})
		client := redis.NewClient(&redis.Options{Addr: addr, ReadTimeout: -1})
		t.Cleanup(func() { _ = client.Close() })
		if limit == "context" {
			_, err := listJobs(ctx, newLocker(t, distlock.Config{TTL: time.Hour, NodeTimeout: time.Minute}, client))
			require.ErrorIs(t, err, context.Canceled)
		} else {
			requireNoList(t, newLocker(t, hastyConfig(), client))
		}
		stats := client.PoolStats()
		require.Greater(t, stats.TotalConns, stats.IdleConns, "the connection of the SCAN was closed")
	})
}

// startTwoShards returns a client with locks on both of its servers. The first server has the key job:.
func startTwoShards(t *testing.T, kind string) (client redis.UniversalClient, servers []*redistest.Server, keys []string) {
	topology, wrapper, _ := strings.Cut(kind, "+")
	if topology == "Cluster" {
		cluster := redistest.StartCluster(t, 2, 0, "--cluster-node-timeout", "60000")
		cluster.StartMove("job:1", cluster.Nodes[0], cluster.Nodes[1]).Finish()
		client, servers = cluster.Client(t), cluster.Nodes
	} else {
		servers = redistest.StartN(t, 2)
		ring := redis.NewRing(&redis.RingOptions{Addrs: map[string]string{"a": servers[0].Addr(), "b": servers[1].Addr()}})
		t.Cleanup(func() { _ = ring.Close() })
		if shard, _ := ring.GetShardClientForKey("job:"); shard.Options().Addr != servers[0].Addr() {
			servers[0], servers[1] = servers[1], servers[0]
		}
		client = ring
	}
	keys = lockJobs(t, newLocker(t, patientConfig(), client), 20)
	for _, s := range servers {
		require.Positive(t, copies("job:*", s))
	}
	return wrapClient(t, wrapper, client), servers, keys
}

func TestListNeedsEachMaster(t *testing.T) {
	cases := []string{"Cluster dead", "Cluster hung", "Cluster+nested dead", "Cluster+async dead", "Ring dead", "Ring+value hung"}
	inParallel(t, cases, func(t *testing.T, name string) {
		kind, fault, _ := strings.Cut(name, " ")
		client, servers, keys := startTwoShards(t, kind)
		requireJobs(t, newLocker(t, patientConfig(), client), keys)
		l := newLocker(t, hastyConfig(), client)
		stopServer(t, servers[1], fault)
		requireNoList(t, l)
		if ring, is := client.(*redis.Ring); is {
			await(t, "the Ring drops the shard", func() bool { return ring.Len() == 1 })
			require.ErrorContains(t, second(listJobs(background, l)), servers[1].Addr())
		}
	})
}

func TestListScansAMasterThatImportsItsFirstSlot(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 1, 1, clusterArgs...)
	if cluster.Nodes[0].Try("CLUSTER", "SHARDS") != nil {
		t.Skip("before Redis 7, a Cluster client does not know masters without slots")
	}
	l := newLocker(t, patientConfig(), cluster.Client(t))
	keys := lockJobs(t, l, 3)
	move := cluster.StartMove("job:1", cluster.Nodes[0], cluster.Nodes[1])
	move.MoveKeys("job:1")
	requireJobs(t, l, keys)
	move.Finish()
	requireJobs(t, l, keys)
}

func TestListWorksAfterAClusterHasReplacedAMaster(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 3, 1, append([]string{"--cluster-node-timeout", "1000"}, clusterArgs...)...)
	master, replica := cluster.Nodes[0], cluster.Nodes[3]
	cluster.Replicate(replica, master)
	l := newLocker(t, patientConfig(), cluster.Client(t))
	lockJobs(t, l, 3)
	cluster.AwaitReplication()
	master.Kill()
	cluster.AwaitFailover(replica)
	awaitJobs(t, l, 3)
	require.Contains(t, fmt.Sprint(replica.Do("CLUSTER", "NODES")), "master,fail")
}

// The check for leaked goroutines in TestMain finds the scans that are left.
func TestAHookThatPanicsInListLeavesNoScanBehind(t *testing.T) {
	t.Parallel()
	cfg := patientConfig()
	cfg.Trace = &distlock.Trace{Vote: func(distlock.Event) { panic("of the hook") }}
	l := newLocker(t, cfg, redistest.Clients(redistest.StartN(t, 3))...)
	require.Panics(t, func() { _, _ = l.List(background, "order:") })
}
