package quorum

import (
	"context"
	"slices"
	"time"

	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node"
)

// This file joins the health of the nodes' servers, which package health tracks, into that of the quorum.

// AfterRecovery calls wake when a request for key that has failed may succeed again, unless stop is called
// first. See transport.Sender.AfterRecovery.
func (s *Store) AfterRecovery(key string, probes bool, wake func()) (stop func()) {
	awaited := slices.DeleteFunc(slices.Clone(s.nodes), func(n *node.Node) bool { return n.IsHealthy(key) })
	if len(s.nodes)-len(awaited) >= majority.Of(len(s.nodes)) {
		awaited = s.nodes // Some have recovered already, or fail only some requests.
	}
	var stops []func()
	for _, n := range awaited {
		stops = append(stops, n.Sender().AfterRecovery(key, probes, wake))
	}
	return func() {
		for _, stop := range stops {
			stop()
		}
	}
}

// Admit holds a new attempt for key back while the nodes are overloaded. It returns false if the given time
// is over, or ctx or open ends first. All nodes get the same attempts: if each chose its own, few attempts
// would have a majority.
func (s *Store) Admit(ctx, open context.Context, key string, d health.Demand, atMost time.Duration) bool {
	gate := s.nodes[0].Sender().Gate(key)
	if d.IsCrowded = gate.IsCrowded(); s.hasRoom(key, d) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, atMost)
	defer cancel()
	defer context.AfterFunc(open, cancel)()
	d.IsCrowded = true
	return gate.Wait(ctx, func() bool { return s.hasRoom(key, d) })
}

// hasRoom reports whether no node is overloaded, or a majority can grant a lock without those that are.
func (s *Store) hasRoom(key string, d health.Demand) bool {
	isOverloaded := func(n *node.Node) bool { return !n.Sender().HasRoom(key, d) }
	if !slices.ContainsFunc(s.nodes, isOverloaded) {
		return true
	}
	others := slices.DeleteFunc(slices.Clone(s.nodes), func(n *node.Node) bool { return isOverloaded(n) || !n.IsHealthy(key) })
	return len(others) >= majority.Of(len(s.nodes))
}
