package contest

import (
	"context"
	"errors"
	"slices"

	"github.com/lilith/distlock/bench/internal/peer"
	"github.com/lilith/distlock/bench/internal/server"
)

// A Cluster has the servers of one workload.
type Cluster struct {
	Servers  []*server.Server
	Proxies  []*server.Proxy // one for each server, or none
	replicas []*server.Server
	settings peer.Settings
}

func newCluster(ctx context.Context, w *Workload, b Budget) (*Cluster, error) {
	c := &Cluster{settings: peer.Settings{
		TTL: w.ttl(), SocketTimeout: b.SocketTimeout, Cluster: w.Servers.Cluster, DefaultRetries: w.DefaultRetries,
		NoRecovery: b.NoRecovery,
	}}
	for range w.Nodes {
		s, err := server.Start(w.Servers)
		if err != nil {
			return nil, errors.Join(err, c.close())
		}
		c.Servers = append(c.Servers, s)
		addr := s.Addr()
		if w.Network != nil {
			p, err := server.NewProxy(addr, *w.Network)
			if err != nil {
				return nil, errors.Join(err, c.close())
			}
			c.Proxies = append(c.Proxies, p)
			addr = p.Addr()
		}
		c.settings.Addrs = append(c.settings.Addrs, addr)
	}
	for range w.Replicas {
		s, err := server.Start(w.Servers)
		if err == nil {
			c.replicas, err = append(c.replicas, s), s.Follow(ctx, c.Servers[0], len(c.replicas)+1)
		}
		if err != nil {
			return nil, errors.Join(err, c.close())
		}
	}
	if w.Servers.Cluster {
		if err := server.FormCluster(ctx, c.Servers); err != nil {
			return nil, errors.Join(err, c.close())
		}
	}
	return c, nil
}

// awaitPause waits until the new servers grant distlock's locks at once. distlock delays new locks on
// a server that has just started, and that must not count as the time of a lock.
func (c *Cluster) awaitPause(ctx context.Context) error {
	if c.settings.NoRecovery {
		return nil
	}
	age := server.PauseAge
	if c.settings.Cluster {
		age *= 2
	}
	return server.AwaitAge(ctx, age, c.Servers...)
}

func (c *Cluster) close() error {
	var errs error
	for _, p := range c.Proxies {
		errs = errors.Join(errs, p.Close())
	}
	for _, s := range slices.Concat(c.Servers, c.replicas) {
		errs = errors.Join(errs, s.Close())
	}
	return errs
}

// clear deletes the keys of earlier turns.
func (c *Cluster) clear(ctx context.Context) error {
	if len(c.replicas) > 0 {
		return nil // A flush would start the failover guard again.
	}
	for _, s := range c.Servers {
		if err := s.Clear(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Requests returns how many of the given commands clients have sent to all servers so far.
func (c *Cluster) Requests(ctx context.Context, sends []string) (int, error) {
	n := 0
	for _, s := range c.Servers {
		calls, err := s.Calls(ctx)
		if err != nil {
			return 0, err
		}
		for _, name := range sends {
			n += calls[name]
		}
	}
	return n, nil
}

// eachServer calls do for each of the first n servers.
func eachServer(c *Cluster, n int, do func(*server.Server) error) error {
	var errs error
	for _, s := range c.Servers[:n] {
		errs = errors.Join(errs, do(s))
	}
	return errs
}
