package chaos

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/transport"
)

// This file finds the master behind Options.Client.

// masterOf returns how to reach the master that has the keys with a prefix, and Report.Topology.
func masterOf(ctx context.Context, client redis.UniversalClient, prefix string) (*redis.Options, string, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*probeTimeout) // one Sentinel may hang
	defer cancel()
	master, _ := client.(*redis.Client)
	name := ""
	if cluster, is := client.(*redis.ClusterClient); is {
		var err error
		if master, err = cluster.MasterForKey(ctx, prefix); err != nil {
			return nil, "", err
		}
		name = report.Cluster
	} else if transport.Of(client).Kind == transport.Sentinel {
		name = report.Sentinel
	}
	if master == nil {
		return nil, "", fmt.Errorf("Options.Client is a %T: use a *redis.Client or a *redis.ClusterClient", client)
	}
	o := master.Options()
	conn, err := o.Dialer(ctx, o.Network, o.Addr)
	if err != nil {
		return nil, "", remedy.Censor(err, transport.Of(master))
	}
	defer conn.Close()
	login := &redis.Options{Network: o.Network, Addr: o.Addr, Dialer: o.Dialer, Username: o.Username, Password: o.Password, DB: o.DB}
	if name == report.Sentinel {
		// The dialer follows a failover, whose lost locks would look like violations. The run is inconclusive instead.
		login.Addr = conn.RemoteAddr().String()
		login.Dialer = func(ctx context.Context, _, _ string) (net.Conn, error) {
			conn, err := o.Dialer(ctx, o.Network, o.Addr)
			if err == nil && conn.RemoteAddr().String() != login.Addr {
				return nil, errors.Join(errors.New("the Sentinels have chosen another master"), conn.Close())
			}
			return conn, err
		}
	}
	return login, name, nil
}
