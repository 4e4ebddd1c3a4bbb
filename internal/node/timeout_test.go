package node_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/transport"
)

// bounded requires that f, which waits for a shortRequest, returns within the four timeouts that
// Config.NodeTimeout promises.
func bounded(t *testing.T, f func()) {
	t.Helper()
	require.LessOrEqual(t, redistest.Took(t, f), 4*shortRequest("").NodeTimeout)
}

// requireNoVote requires that a request was given up, with an error that contains text.
func requireNoVote(t *testing.T, r node.Reply, text string) {
	t.Helper()
	require.Equal(t, backend.Unreachable, r.Outcome)
	require.False(t, r.Rejected, "%v", r.Err)
	require.ErrorContains(t, r.Err, text)
}

// acquireBriefly makes a bounded acquisition.
func acquireBriefly(t *testing.T, n *node.Node) (r node.Reply) {
	t.Helper()
	bounded(t, func() { r = n.Do(background, node.Acquire(shortRequest("mine"))) })
	return r
}

// clientsOf has clients with different timeouts.
var clientsOf = map[string]func(*testing.T, *redistest.Server) redis.UniversalClient{
	"plain": func(_ *testing.T, s *redistest.Server) redis.UniversalClient { return s.Client() },
	"with ContextTimeoutEnabled": func(t *testing.T, s *redistest.Server) redis.UniversalClient {
		return redistest.Connect(t, &redis.Options{Addr: s.Addr(), ContextTimeoutEnabled: true})
	},
	"without timeouts": func(t *testing.T, s *redistest.Server) redis.UniversalClient {
		return redistest.Connect(t, &redis.Options{Addr: s.Addr(), ReadTimeout: -2, WriteTimeout: -2})
	},
	"Ring": func(t *testing.T, s *redistest.Server) redis.UniversalClient { return newRing(t, s) },
}

func newRing(t *testing.T, servers ...*redistest.Server) *redis.Ring {
	addrs := make(map[string]string)
	for i, s := range servers {
		addrs[fmt.Sprint("shard", i)] = s.Addr()
	}
	ring, pipelines := redistest.NewRing(&redis.RingOptions{Addrs: addrs}), new(pipelineLock)
	ring.AddHook(pipelines)
	t.Cleanup(func() {
		// This ends the pipelines that wait for a server.
		_ = ring.ForEachShard(background, func(_ context.Context, shard *redis.Client) error { return shard.Close() })
		pipelines.mu.Lock()
		defer pipelines.mu.Unlock()
		_ = ring.Close()
	})
	return ring
}

// A pipelineLock holds mu for reading during each pipeline. go-redis 9.24.1 panics, on a goroutine of its own, if
// a Ring is closed between a pipeline's choice of a shard and its use.
type pipelineLock struct {
	redistest.IdleHook
	mu sync.RWMutex
}

// ProcessPipelineHook implements redis.Hook.
func (l *pipelineLock) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		l.mu.RLock()
		defer l.mu.RUnlock()
		return next(ctx, cmds)
	}
}

func TestAServerThatHangsCostsTheNodeTimeout(t *testing.T) {
	for name, newClient := range clientsOf {
		for _, connected := range []bool{true, false} {
			redistest.RunVirtual(t, fmt.Sprintf("%s, connected %t", name, connected), func(t *testing.T) {
				server := redistest.Start(t)
				n := newNode(t, newClient(t, server))
				if connected {
					requireGranted(t, n.Do(background, inspect(request(""))))
				}
				server.Freeze()
				for name, call := range calls {
					bounded(t, func() { requireNoVote(t, n.Do(background, call(shortRequest("mine"))), "") })
					r := n.Start(background, call(shortRequest("mine")), func(node.Reply) {})
					bounded(t, func() { require.ErrorIs(t, node.Wait(background, nil, nil, r), transport.ErrTimeout, name) })
				}
				require.True(t, n.Silent(key))
				server.Thaw()
				eventually(t, func() bool { return n.Do(background, inspect(request(""))).Err == nil })
				require.False(t, n.Silent(key))
			})
		}
	}
}

func TestAServerThatDoesNotAcceptCostsTheNodeTimeout(t *testing.T) {
	for _, observesContext := range []bool{true, false} {
		redistest.RunVirtual(t, fmt.Sprint("the dialer observes its context: ", observesContext), func(t *testing.T) {
			n := open(redistest.Connect(t, &redis.Options{Dialer: func(ctx context.Context, _, _ string) (net.Conn, error) {
				if !observesContext {
					ctx = t.Context()
				}
				<-ctx.Done()
				return nil, ctx.Err()
			}}))
			for range 2 {
				requireNoVote(t, acquireBriefly(t, n), "within 100ms")
			}
		})
	}
}

func TestAServerThatIsDownIsNoVote(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		server.Kill()
		n := newNode(t, server.Client())
		requireNoVote(t, acquireBriefly(t, n), "connection")
		r := start(n, node.Acquire(request("mine")))
		requireNoVote(t, r, "connection refused")
		require.False(t, r.MaySet, "no request was sent")
		server.Restart()
		eventually(t, func() bool { return n.Do(background, node.Acquire(request("mine"))).Outcome == backend.Granted })
	})
}

func TestAFailedTLSHandshakeIsNoVote(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		n := newNode(t, redistest.Connect(t, &redis.Options{
			Addr:      redistest.Start(t).Addr(), // a server without TLS
			TLSConfig: &tls.Config{MinVersion: tls.VersionTLS12, ServerName: "localhost"},
		}))
		bounded(t, func() { requireNoVote(t, n.Do(background, node.Acquire(shortRequest("mine"))), "") })
	})
}

// exhaust uses all connections of the client's pool until release is called.
func exhaust(t *testing.T, client *redis.Client) (release func()) {
	t.Helper()
	var conns []*redis.Conn
	for range client.Options().PoolSize {
		conn := client.Conn()
		require.NoError(t, conn.Ping(background).Err())
		conns = append(conns, conn)
	}
	return func() {
		for _, conn := range conns {
			require.NoError(t, conn.Close())
		}
	}
}

func TestRequestsWorkWhileThePoolIsUsedUp(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		client := redistest.Connect(t, &redis.Options{Addr: server.Addr(), PoolSize: 2})
		n := newNode(t, client)
		defer exhaust(t, client)()
		requireGranted(t, n.Do(background, node.Acquire(request("mine"))))
	})
}

func TestAnErrorNamesThePoolThatIsUsedUp(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		client := redistest.Connect(t, &redis.Options{Addr: server.Addr(), PoolSize: 1, PipelinePoolSize: -1})
		n := newNode(t, client)
		release := exhaust(t, client)
		r := acquireBriefly(t, n)
		requireNoVote(t, r, "PoolSize")
		require.True(t, r.MaySet, "the request still waits for a connection")
		release()
		requireGranted(t, n.Do(background, node.Acquire(request("mine"))))
	})
}

func TestAContextThatHasEndedSendsNothing(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		server := redistest.Start(t)
		n := newNode(t, server.Client())
		cause := errors.New("the job was cancelled")
		ctx, cancel := context.WithCancelCause(background)
		cancel(cause)
		for range 2 { // without a connection, and with one
			r := n.Do(ctx, node.Acquire(request("mine")))
			require.Equal(t, backend.Unreachable, r.Outcome)
			require.ErrorIs(t, r.Err, cause)
			require.False(t, r.MaySet)
			requireGranted(t, n.Do(background, inspect(request("")))) // no key is set
		}
	})
}
