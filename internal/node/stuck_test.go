package node_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
	"github.com/lilith/distlock/internal/transport"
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
	redistest.Virtual(t, func(t *testing.T) {
		client := redistest.Connect(t, &redis.Options{Addr: redistest.Start(t).Addr(), PoolSize: 1})
		defer exhaust(t, client)()
		end := make(chan struct{})
		client.AddHook(hook{before: func(redis.Cmder) { <-end }})
		n := newNode(t, client)
		bounded(t, func() { requireNoVote(t, n.Do(background, inspect(shortRequest(""))), "") })
		close(end)
	})
}

// The test runs on virtual time, so no request expires and no further flight makes room while it fills the queue.
func TestAFullQueueRefusesAHandOverWithBothReplies(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		client := &stuckClient{end: make(chan struct{})}
		n := newNode(t, client)
		defer close(client.end)
		call := inspect(request(""))
		for _, requests := range []int{100, 1 << 17} { // more than there are flights, and as many as may wait
			for range requests {
				defer n.Start(background, call, func(node.Reply) {}).GiveUp(context.Canceled)
			}
			synctest.Wait() // each flight has taken its request
		}
		replies := make(chan node.Reply, 1)
		n.Start(background, handOver(request("mine"), request("next")), func(r node.Reply) { replies <- r })
		r := <-replies
		requireNoVote(t, r, "too many requests wait for this node")
		require.False(t, r.MaySet)
		require.NotNil(t, r.Released)
		requireNoVote(t, *r.Released, "too many requests wait for this node")
	})
}

// Each half of a hand-over has its own quorum, and each of them may cancel the request.
func TestARequestThatIsGivenUpTwiceIsNotSent(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		client := &stuckClient{end: make(chan struct{})}
		n := newNode(t, client)
		defer close(client.end)
		for range 1100 { // more than there are flights
			n.Start(background, inspect(request("")), func(node.Reply) {})
		}
		r := n.Start(background, node.Acquire(request("mine")), func(node.Reply) {})
		for range 2 {
			reply := r.GiveUp(context.Canceled)
			requireNoVote(t, reply, "context canceled")
			require.False(t, reply.MaySet)
		}
	})
}

// A flight has the request, and sends it as soon as it knows the master.
func TestAnAcquisitionThatWaitsForTheSlotsOfAClusterMaySetTheKey(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		asked, noteQuestion := context.WithCancel(t.Context())
		n := newNode(t, closing(t, redis.NewClusterClient(&redis.ClusterOptions{
			ClusterSlots: func(context.Context) ([]redis.ClusterSlot, error) {
				noteQuestion()
				<-t.Context().Done()
				return nil, errors.New("gave up")
			},
		})))
		require.True(t, n.Do(asked, node.Acquire(request("mine"))).MaySet)
	})
}

// There are more grants than flights, so some requests for their confirmation have not left.
func TestAGrantThatIsGivenUpBeforeItsConfirmationHasSetTheKey(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		const grants = 100
		var granted atomic.Int64
		client := redistest.NewClient(t, redistest.NewMock(t, func(request []string) string {
			switch {
			case !redistest.IsScript(request) && request[0] != "wait":
				return "-ERR unknown command\r\n"
			case request[1] != scripts.Acquire.SHA():
				<-t.Context().Done()
			}
			granted.Add(1)
			return ":1\r\n"
		}))
		n := node.New(transport.OfAll(client), distlock.Config{MinReplicas: 1, NoPipelining: true})[0]
		t.Cleanup(func() { _ = n.Close() })
		var exchanges []*node.Exchange
		for range grants {
			exchanges = append(exchanges, n.Start(background, node.Acquire(request("mine")), func(node.Reply) {}))
		}
		eventually(t, func() bool { return granted.Load() == grants })
		for _, x := range exchanges {
			require.True(t, x.GiveUp(context.Canceled).MaySet)
		}
	})
}
