package node_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/redistest"
)

// A stuckClient ignores each context. It keeps a request until end is closed.
type stuckClient struct {
	redis.UniversalClient
	requests atomic.Int64
	end      chan struct{}
}

// Process implements redis.UniversalClient.
func (c *stuckClient) Process(context.Context, redis.Cmder) error {
	c.requests.Add(1)
	<-c.end
	return errors.New("gave up")
}

func TestTheRequestsThatAClientKeepsAreBounded(t *testing.T) {
	t.Parallel()
	const most, callers = 1024, 1200
	client := &stuckClient{UniversalClient: newRing(t), end: make(chan struct{})}
	n := node.New(client, 0, distlock.Config{})
	req := request("")
	req.NodeTimeout = 20 * time.Millisecond
	var refused atomic.Int64
	var done sync.WaitGroup
	for range callers {
		done.Go(func() {
			for range 1000 { // until the client is full
				if r := n.Do(background, node.Inspect(req)); strings.Contains(r.Err.Error(), "stuck in its client") {
					refused.Add(1)
					return
				}
			}
		})
	}
	done.Wait()
	require.EqualValues(t, callers, refused.Load())
	require.LessOrEqual(t, client.requests.Load(), int64(most))
	close(client.end)
	require.NoError(t, n.Close())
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
	client := &stuckClient{UniversalClient: newRing(t), end: make(chan struct{})}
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
	client := &stuckClient{UniversalClient: newRing(t), end: make(chan struct{})}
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
