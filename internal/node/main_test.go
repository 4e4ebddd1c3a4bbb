package node_test

import (
	"context"
	"flag"
	"io"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/transport"
)

func TestMain(m *testing.M) {
	logging.Disable()                   // go-redis logs each broken connection
	_ = flag.Set("test.parallel", "12") // the tests mostly wait
	// go-redis leaves this goroutine behind for each client of a server that announces its maintenance.
	redistest.VerifyNoLeaks(m, goleak.IgnoreAnyFunction("github.com/redis/go-redis/v9/maintnotifications.(*CircuitBreakerManager).cleanupLoop"))
}

var background = context.Background()

const (
	key = "job"

	// testTimeout bounds each wait. Only a failing test reaches it.
	testTimeout = 20 * time.Second

	// tick is the interval between checks of a condition.
	tick = 5 * time.Millisecond
)

// request returns a request for the lock, with fencing and a long node timeout.
func request(token string) *backend.AcquireRequest {
	return &backend.AcquireRequest{
		Limits: backend.Limits{NodeTimeout: testTimeout}, Key: key, Token: token, TTL: time.Minute, FencingHint: node.NoHint, Wake: true,
	}
}

// shortRequest returns a request with a short node timeout, for a node that does not answer.
func shortRequest(token string) *backend.AcquireRequest {
	req := request(token)
	req.NodeTimeout = 100 * time.Millisecond
	return req
}

// These functions return the other calls for the lock of req.

func extend(req *backend.AcquireRequest) *node.Call {
	return node.Extend(&backend.ExtendRequest{Limits: req.Limits, Key: req.Key, Token: req.Token, TTL: req.TTL, FencingToken: req.FencingHint})
}

func release(req *backend.AcquireRequest) *node.Call { return node.Release(releaseOf(req)) }

func handOver(req, next *backend.AcquireRequest) *node.Call {
	return node.HandOver(releaseOf(req), next)
}

func complete(req *backend.AcquireRequest) *node.Call {
	return node.Complete(&backend.CompleteRequest{ReleaseRequest: *releaseOf(req), Record: "done"})
}

func inspect(req *backend.AcquireRequest) *node.Call {
	return node.Inspect(&backend.InspectRequest{Limits: req.Limits, Key: req.Key})
}

func releaseOf(req *backend.AcquireRequest) *backend.ReleaseRequest {
	return &backend.ReleaseRequest{Limits: req.Limits, Key: req.Key, Token: req.Token, TTL: req.TTL, Wake: req.Wake}
}

// awaiting returns the request for a subscription to key.
func awaiting(key string) *backend.AwaitRequest {
	return &backend.AwaitRequest{Key: key, TTL: time.Minute, NodeTimeout: testTimeout}
}

// calls has all kinds of calls except for hand-overs, which have two requests.
var calls = map[string]func(*backend.AcquireRequest) *node.Call{
	"acquire": node.Acquire, "extend": extend, "release": release, "inspect": inspect,
	"accept": func(req *backend.AcquireRequest) *node.Call { return node.Accept(req, 1000, 999) },
}

// open returns the node behind client.
func open(client redis.UniversalClient) *node.Node {
	return node.New(transport.OfAll(client), distlock.Config{})[0]
}

// newNode returns the node behind client. It is closed with the test.
func newNode(t *testing.T, client redis.UniversalClient) *node.Node {
	t.Helper()
	n := open(client)
	t.Cleanup(func() { _ = n.Close() })
	return n
}

// closing closes a client with the test.
func closing[C io.Closer](t *testing.T, client C) C {
	t.Helper()
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// start makes the call through the queue and returns the reply.
func start(n *node.Node, c *node.Call) node.Reply {
	replies := make(chan node.Reply, 1)
	n.Start(background, c, func(r node.Reply) { replies <- r })
	return <-replies
}

func requireGranted(t *testing.T, r node.Reply) {
	t.Helper()
	require.Equal(t, backend.Granted, r.Outcome, "%v", r.Err)
}

// eventually waits until the condition holds.
func eventually(t *testing.T, condition func() bool, message ...any) {
	t.Helper()
	require.Eventually(t, condition, testTimeout, tick, message...)
}
