package main

import (
	"context"
	"sync"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/transport"
)

// An answer is the reply of one server, with its name.
type answer struct {
	node.Reply
	vote distlock.Vote
}

// askAll sends a call to all servers and waits for them. It serves where the methods of a Locker do
// not tell enough, or need a Handle.
func askAll(ctx context.Context, clients []connect.Client, call *node.Call) []answer {
	transports := make([]*transport.Client, len(clients))
	for i, c := range clients {
		transports[i] = c.Transport()
	}
	answers := make([]answer, len(clients))
	var requests sync.WaitGroup
	for i, n := range node.New(transports, distlock.Config{}) {
		requests.Go(func() {
			defer n.Close()
			reply := n.Do(ctx, call)
			answers[i] = answer{reply, assemble.Vote(n.Vote(reply))}
		})
	}
	requests.Wait()
	return answers
}

// verdictOf returns what the votes of all nodes say about a key: Agreed if a majority has granted,
// Denied if a majority has granted or refused, and otherwise Unanswered.
func verdictOf(votes []distlock.Vote) backend.Verdict {
	granted, refused := 0, 0
	for _, v := range votes {
		switch v.Outcome {
		case distlock.Granted:
			granted++
		case distlock.Refused:
			refused++
		}
	}
	switch quorum := majority.Of(len(votes)); {
	case granted >= quorum:
		return backend.Agreed
	case granted+refused >= quorum:
		return backend.Denied
	default:
		return backend.Unanswered
	}
}
