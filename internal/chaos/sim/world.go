package sim

import (
	"context"

	"github.com/lilith/distlock/chaos"
)

// Nodes implements [chaos.World].
func (r *run) Nodes() []chaos.Node {
	nodes := make([]chaos.Node, len(r.nodes))
	for i, d := range r.nodes {
		nodes[i] = d
	}
	return nodes
}

// Clients implements [chaos.World].
func (r *run) Clients() []chaos.Client {
	clients := make([]chaos.Client, len(r.clients))
	for i := range r.clients {
		clients[i] = clientSlot{r, i}
	}
	return clients
}

// A clientSlot is an index in run.clients. It implements [chaos.Client] for the current client
// there.
type clientSlot struct {
	run   *run
	index int
}

func (s clientSlot) client() *client { return s.run.clients[s.index] }

// Name implements [chaos.Client].
func (s clientSlot) Name() string { return s.client().name }

// Pause implements [chaos.Client].
func (s clientSlot) Pause(context.Context) error {
	s.client().pause()
	return nil
}

// Resume implements [chaos.Client].
func (s clientSlot) Resume(context.Context) error {
	s.client().resume()
	return nil
}

// Crash implements [chaos.Client].
func (s clientSlot) Crash(context.Context) error {
	s.client().kill()
	return nil
}

// Start implements [chaos.Client].
func (s clientSlot) Start(context.Context) error {
	successor := 1
	for _, c := range s.run.killed {
		if c.index == s.index {
			successor++
		}
	}
	return s.run.startClient(s.index, successor)
}
