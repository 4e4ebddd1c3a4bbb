package chaos

import (
	"context"
	"errors"
	"sync"

	"github.com/lilith/distlock/internal/chaos/client"
	"github.com/lilith/distlock/internal/chaos/server"
)

// A runWorld is the [World] of a run: a cluster and the clients that lock on it.
type runWorld struct {
	*Cluster
	prefix  string
	clients []client.Client
}

// Clients implements [World].
func (w *runWorld) Clients() []Client {
	all := make([]Client, len(w.clients))
	for i, c := range w.clients {
		all[i] = c
	}
	return all
}

// Prefix returns the prefix of the keys that faults may change.
func (w *runWorld) Prefix() string { return w.prefix }

// newClients returns the clients. They are not started.
func newClients(o *Options, c *Cluster, s *client.Shared) []client.Client {
	clients := make([]client.Client, o.Clients)
	for i := range clients {
		if o.Processes {
			clients[i] = client.NewProcess(s, i, c.URLs(), c.CA())
		} else {
			dial := func() server.Clients { return server.ClientsOf(c.dial(server.NewClient), o.locker) }
			clients[i] = client.NewLocal(s, i, dial)
		}
	}
	return clients
}

// startClients starts the clients on the keys of the first epoch.
func (r *run) startClients(ctx context.Context) error {
	r.shared.SetKeys(r.keys(0))
	for _, c := range r.world.clients {
		if err := c.Start(ctx); err != nil {
			return err
		}
	}
	return nil
}

// stopAll stops all clients concurrently.
func (w *runWorld) stopAll() error {
	errs := make([]error, len(w.clients))
	var stopping sync.WaitGroup
	for i, c := range w.clients {
		stopping.Go(func() { errs[i] = c.Stop() })
	}
	stopping.Wait()
	return errors.Join(errs...)
}
