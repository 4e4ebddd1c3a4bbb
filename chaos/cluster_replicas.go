package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/chaos/scenario"
	"github.com/lilith/distlock/internal/chaos/server"
	"github.com/lilith/distlock/internal/chaos/wait"
	"github.com/lilith/distlock/internal/rig/redisserver"
)

// startReplicated starts n nodes that can become replicas of one another, for the scenario failover.
func startReplicated(n int, processes bool) (*scenario.Cluster, error) {
	if processes {
		return startReplicatedProcesses(n)
	}
	c, err := StartEmbedded(n, ClusterOptions{})
	if err != nil {
		return nil, err
	}
	embedded := func(i int) *server.Embedded { return c.nodes[i].s.(*server.Embedded) }
	sc := c.forScenario()
	sc.Follow = func(ctx context.Context, replica, master int) error {
		for i := range n {
			embedded(i).RemoveReplica(embedded(replica))
		}
		if master == replica {
			return nil
		}
		return embedded(master).AddReplica(ctx, embedded(replica))
	}
	return sc, nil
}

// startReplicatedProcesses does not use StartProcesses, whose servers have no port and take no snapshots.
func startReplicatedProcesses(n int) (_ *scenario.Cluster, err error) {
	dir, err := os.MkdirTemp("", "distlock-")
	if err != nil {
		return nil, err
	}
	var servers []*redisserver.Server
	cleanup := func() error {
		for _, s := range servers {
			s.Close()
		}
		return server.RemoveAll(dir)
	}
	var logins []*redis.Options
	for i := range n {
		s, err := redisserver.Start(redisserver.Options{Dir: dir, Detached: true, Args: []string{
			"--dbfilename", fmt.Sprintf("%d.rdb", i), "--repl-diskless-sync", "no", "--hz", "100", // for a quick full sync
		}})
		if err != nil {
			return nil, errors.Join(err, cleanup())
		}
		servers, logins = append(servers, s), append(logins, &redis.Options{Network: "tcp", Addr: s.Addr()})
	}
	c, err := connect(logins, ClusterOptions{AllowDestructive: true})
	if err != nil {
		return nil, errors.Join(err, cleanup())
	}
	c.cleanup = cleanup
	sc := c.forScenario()
	sc.Follow = func(ctx context.Context, replica, master int) error {
		if master == replica {
			_, err := c.nodes[replica].Do(ctx, "replicaof", "no", "one")
			return err
		}
		_, err := c.nodes[replica].Do(ctx, "replicaof", "127.0.0.1", servers[master].Port())
		for online := fmt.Sprintf("port=%d,state=online", servers[replica].Port()); err == nil; {
			var info any
			if info, err = c.nodes[master].Do(ctx, "info", "replication"); strings.Contains(fmt.Sprint(info), online) {
				break
			}
			wait.For(ctx, 5*time.Millisecond) // Do fails once ctx has ended
		}
		return err
	}
	return sc, nil
}
