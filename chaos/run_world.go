package chaos

import (
	"errors"
	"sync"
)

// A runClient is a client that a run starts and stops.
type runClient interface {
	Client
	start() error
	stop() error             // releases the locks, closes the Locker and waits
	setKeys(keys []string)   // the keys to lock from now on
	uses(keys []string) bool // whether a worker's last acquisition was of one of keys
}

// A runWorld is the [World] of a run: a cluster and the clients that lock on it.
type runWorld struct {
	*Cluster
	prefix  string
	clients []runClient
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
func newClients(o *Options, c *Cluster, s *sharedState) []runClient {
	clients := make([]runClient, o.Clients)
	for i := range clients {
		if o.Processes {
			clients[i] = &processClient{shared: s, index: i, urls: c.URLs(), ca: c.CA()}
		} else {
			clients[i] = &localClient{shared: s, index: i, dial: c.Dial, locker: o.locker}
		}
	}
	return clients
}

// startAll starts the clients.
func (w *runWorld) startAll() error {
	for _, c := range w.clients {
		if err := c.start(); err != nil {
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
		stopping.Go(func() { errs[i] = c.stop() })
	}
	stopping.Wait()
	return errors.Join(errs...)
}
