//go:build integration

package scenario_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/chaos/proxy"
	"github.com/lilith/distlock/internal/chaos/scenario"
	"github.com/lilith/distlock/internal/chaos/server"
)

func TestAGrantOfAPromotedMasterWithoutReplicasIsReported(t *testing.T) {
	t.Parallel()
	setup := setupOf(t, nil, 1, distlock.Config{TTL: time.Second})
	setup.MinReplicas, setup.FailoverGuard = 1, time.Second
	lockers := 0
	setup.StartReplicated = func(n int) (*scenario.Cluster, error) {
		lockers = 0
		return replicatedCluster(t, n), nil
	}
	setup.Dial = withConfig(func(cfg *distlock.Config) {
		lockers++
		if lockers == 3 { // The rival has the bug.
			cfg.MinReplicas, cfg.FailoverGuard = 0, 0
		}
	})
	got := requireOutcomes(t, setup, map[string]report.Outcome{scenario.Failover: report.Broken})
	require.Contains(t, got[scenario.Failover].Result, "no replica")
}

// A crashingNode supports no fault but a crash.
type crashingNode struct {
	scenario.Node
	server *server.Embedded
}

func (n crashingNode) Crash(ctx context.Context) error { return n.server.Crash(ctx) }

// replicatedCluster returns n embedded nodes that can follow one another, and that end with the test.
func replicatedCluster(t *testing.T, n int) *scenario.Cluster {
	t.Helper()
	c := &scenario.Cluster{Close: func() error { return nil }}
	var servers []*server.Embedded
	for range n {
		e := &server.Embedded{}
		require.NoError(t, e.Start(t.Context()))
		t.Cleanup(func() { _ = e.Close(context.Background()) })
		p, err := proxy.New(e.Dial, nil)
		require.NoError(t, err)
		t.Cleanup(p.Close)
		p.SetDown(false)
		servers = append(servers, e)
		c.Nodes, c.Logins = append(c.Nodes, crashingNode{server: e}), append(c.Logins, server.Login{Addr: p.Addr()})
	}
	c.Follow = func(ctx context.Context, replica, master int) error {
		for _, e := range servers {
			e.RemoveReplica(servers[replica])
		}
		if master == replica {
			return nil
		}
		return servers[master].AddReplica(ctx, servers[replica])
	}
	return c
}
