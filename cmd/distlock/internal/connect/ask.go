package connect

import (
	"context"
	"sync"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/transport"
)

// An Answer is the reply of one server, with its name.
type Answer struct {
	node.Reply
	Vote distlock.Vote
}

// AskAll sends a call to all servers and waits for them. It serves where the methods of a Locker do
// not tell enough, or need a Handle.
func AskAll(ctx context.Context, clients []Client, call *node.Call) []Answer {
	transports := make([]*transport.Client, len(clients))
	for i, c := range clients {
		transports[i] = c.Transport()
	}
	answers := make([]Answer, len(clients))
	var requests sync.WaitGroup
	for i, n := range node.New(transports, distlock.Config{}) {
		requests.Go(func() {
			defer n.Close()
			reply := n.Do(ctx, call)
			answers[i] = Answer{reply, assemble.Vote(n.Vote(reply))}
		})
	}
	requests.Wait()
	return answers
}

// Ask is [AskAll] for one server.
func Ask(ctx context.Context, client Client, call *node.Call) Answer {
	return AskAll(ctx, []Client{client}, call)[0]
}
