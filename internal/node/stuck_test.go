package node_test

import (
	"context"
	"errors"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/test/redistest"
)

// A stuckClient ignores each context. It keeps a request until end is closed.
type stuckClient struct {
	redis.UniversalClient
	end chan struct{}
}

// Process implements redis.UniversalClient.
func (c *stuckClient) Process(context.Context, redis.Cmder) error {
	<-c.end
	return errors.New("gave up")
}

// The race detector checks that the node does not modify the request that the client still uses.
func TestARequestThatAClientKeepsIsGivenUp(t *testing.T) {
	t.Parallel()
	client := closing(t, redis.NewClient(&redis.Options{Addr: redistest.Start(t).Addr(), PoolSize: 1}))
	defer exhaust(t, client)()
	end := make(chan struct{})
	client.AddHook(hook{before: func(redis.Cmder) { <-end }})
	n := newNode(t, client)
	bounded(t, func() { requireNoVote(t, n.Do(background, node.Inspect(shortRequest(""))), "") })
	close(end)
}

func TestAFullQueueRefusesAHandOverWithBothReplies(t *testing.T) {
	t.Parallel()
	client := &stuckClient{end: make(chan struct{})}
	n := newNode(t, client)
	replies := make(chan node.Reply, 1)
	defer close(client.end)
	call := node.Inspect(request(""))
	for range 1<<16 + 2000 { // more than may wait, and those that workers take
		r := n.Start(background, call, func(node.Reply) {})
		defer r.GiveUp(context.Canceled)
	}
	req := request("mine")
	req.Successor = request("next")
	n.Start(background, node.HandOver(req), func(r node.Reply) { replies <- r })
	r := <-replies
	requireNoVote(t, r, "too many requests wait for this node")
	require.False(t, r.MaySet)
	require.NotNil(t, r.Released)
	requireNoVote(t, *r.Released, "too many requests wait for this node")
}

// Each half of a hand-over has its own quorum, and each of them may cancel the request.
func TestARequestThatIsGivenUpTwiceIsNotSent(t *testing.T) {
	t.Parallel()
	client := &stuckClient{end: make(chan struct{})}
	n := newNode(t, client)
	defer close(client.end)
	for range 1100 { // more than there are workers
		n.Start(background, node.Inspect(request("")), func(node.Reply) {})
	}
	r := n.Start(background, node.Acquire(request("mine")), func(node.Reply) {})
	for range 2 {
		reply := r.GiveUp(context.Canceled)
		requireNoVote(t, reply, "not sent: context canceled")
		require.False(t, reply.MaySet)
	}
}
