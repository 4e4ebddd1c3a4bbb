package redistest

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/memnet"
)

// NewClient returns a client in go-redis's default settings, closed with the test.
func NewClient(tb testing.TB, addr string) *redis.Client {
	return Connect(tb, &redis.Options{Addr: addr})
}

// Connect returns a client with the given options, on real or on virtual time. It is closed with the test.
func Connect(tb testing.TB, o *redis.Options) *redis.Client {
	c := newClient(o)
	tb.Cleanup(func() { _ = c.Close() })
	return c
}

func newClient(o *redis.Options) *redis.Client {
	if isVirtual() {
		// The handshake for these notifications holds a mutex across I/O. Virtual time would stand
		// still as soon as a second goroutine waits for that mutex.
		o.MaintNotificationsConfig = &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}
		if o.Dialer == nil {
			o.Dialer = dialerFor(o.TLSConfig)
		}
	}
	return redis.NewClient(o)
}

// dialerFor returns [Dial], followed by a TLS handshake unless config is nil.
func dialerFor(config *tls.Config) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := Dial(ctx, network, addr)
		if err != nil || config == nil {
			return conn, err
		}
		named := config.Clone()
		host, _, _ := net.SplitHostPort(addr)
		named.ServerName = cmp.Or(named.ServerName, host)
		secure := tls.Client(conn, named)
		if err := secure.HandshakeContext(ctx); err != nil {
			_ = conn.Close()
			return nil, err
		}
		return secure, nil
	}
}

// Dial connects to an address of this package: by a socket on real time, and in memory on virtual time.
func Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if !isVirtual() {
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	conn, err := memnet.Dial(addr)
	// A PubSub holds its mutex while it logs in. If PubSub.Close waited for that mutex, virtual time
	// would stand still and the login would never end. So the connection of a subscription ends with
	// its context. go-redis dials all other connections with a deadline.
	if _, isPooled := ctx.Deadline(); err == nil && !isPooled {
		context.AfterFunc(ctx, func() { _ = conn.Close() })
	}
	return conn, err
}

// FillPools leaves n idle connections in a client's pool and in its pool for pipelines, whose
// size is 10.
func FillPools(t *testing.T, client *redis.Client, n int) {
	connections := make([]*redis.Conn, n)
	for i := range connections {
		connections[i] = client.Conn()
		require.NoError(t, connections[i].Ping(t.Context()).Err())
	}
	var pipelines sync.WaitGroup
	for range min(n, 10) {
		pipelines.Go(func() {
			_, _ = client.Pipelined(t.Context(), func(p redis.Pipeliner) error {
				p.BLPop(t.Context(), 50*time.Millisecond, "no such list") // all at the same time
				return nil
			})
		})
	}
	pipelines.Wait()
	for _, c := range connections {
		require.NoError(t, c.Close()) // back to the pool
	}
}

// NewRing is redis.NewRing, on real or on virtual time. The caller closes the Ring.
func NewRing(o *redis.RingOptions) *redis.Ring {
	o.NewClient = newClient
	return redis.NewRing(o)
}
