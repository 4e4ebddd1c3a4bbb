package released_test

import (
	"errors"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
)

// testTimeout bounds each wait. Only a failing test reaches it.
const testTimeout = time.Minute

// The kinds of deployment, by their names in testdata/formats.
const (
	oneNode  = "node"
	quorum   = "quorum"   // three nodes
	cluster  = "cluster"  // a Cluster with one master
	guarded  = "guarded"  // a master with a replica, for the failover guard
	promoted = "promoted" // a master that has been a replica
)

// A deployment is the servers of a test, real or embedded.
type deployment struct {
	kind  string
	addrs []string
	nodes []*redis.Client
}

func newDeployment(t *testing.T, kind string, addrs ...string) *deployment {
	d := &deployment{kind: kind, addrs: addrs}
	for _, addr := range addrs {
		d.nodes = append(d.nodes, redistest.Connect(t, &redis.Options{Addr: addr, ReadTimeout: testTimeout}))
	}
	return d
}

// patient are settings with which the speed of the machine does not matter.
var patient = distlock.Config{TTL: time.Hour, NodeTimeout: testTimeout}

// locker returns a Locker of this version, which has not met the servers yet.
func (d *deployment) locker(t *testing.T, cfg distlock.Config) (l *distlock.Locker) {
	var clients []redis.UniversalClient
	for _, addr := range d.addrs {
		clients = append(clients, redistest.Connect(t, &redis.Options{Addr: addr, ReadTimeout: testTimeout}))
	}
	var err error
	switch d.kind {
	case cluster:
		client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: d.addrs, ReadTimeout: testTimeout})
		t.Cleanup(func() { _ = client.Close() })
		l, err = single.New(client, cfg)
	case quorum:
		l, err = redlock.New(clients, cfg)
	default:
		l, err = single.New(clients[0], cfg)
	}
	require.NoError(t, err)
	t.Cleanup(func() { redistest.Close(t, l) })
	return l
}

// do sends a command to every node, and returns the last reply. That of a missing key is nil.
func (d *deployment) do(t *testing.T, command ...any) (reply any) {
	t.Helper()
	for _, n := range d.nodes {
		var err error
		if reply, err = n.Do(t.Context(), command...).Result(); !errors.Is(err, redis.Nil) {
			require.NoError(t, err)
		}
	}
	return reply
}

// await waits until every node answers a command with the number want. A call returns when a majority has answered, so
// the next caller could otherwise overtake it on the slowest node.
func (d *deployment) await(t *testing.T, want int64, command ...any) {
	t.Helper()
	for _, n := range d.nodes {
		for began := time.Now(); n.Do(t.Context(), command...).Val() != want; time.Sleep(2 * time.Millisecond) {
			require.Less(t, time.Since(began), testTimeout, "%v never returns %d", command, want)
		}
	}
}
