package chaos

import (
	"context"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/effect"
	"github.com/lilith/distlock/internal/rig/resp"
)

// A dialedClient is the [Client] of one call of [Cluster.Dial]. A test cannot stop the goroutines of its own
// process, so the faults act on the client's connections. To Redis and to the other clients, that looks the same.
type dialedClient struct {
	name   string
	board  effect.Board
	tokens tokenSet // of its requests; they show which Locker uses it

	mu      sync.Mutex
	conns   map[*dialedConn]bool // the open ones
	resumed chan struct{}        // closed when the pause ends; nil without a pause
	isDown  bool
}

// Name implements [Client].
func (c *dialedClient) Name() string { return c.name }

// Board returns the faults that are in effect.
func (c *dialedClient) Board() *effect.Board { return &c.board }

// Await fails, because the connections do not show which operation is about to begin.
func (*dialedClient) Await(context.Context, history.OpKind) error { return ErrUnsupported }

// Pause holds back the client's requests.
func (c *dialedClient) Pause(context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.resumed == nil {
		c.resumed = make(chan struct{})
	}
	return nil
}

// Resume sends the requests that have not timed out.
func (c *dialedClient) Resume(context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.resumed != nil {
		close(c.resumed)
		c.resumed = nil
	}
	return nil
}

// Crash closes the client's connections, and lets new ones fail.
func (c *dialedClient) Crash(ctx context.Context) error {
	c.mu.Lock()
	c.isDown = true
	conns := slices.Collect(maps.Keys(c.conns))
	c.mu.Unlock()
	for _, conn := range conns {
		_ = conn.Close() // go-redis may have closed it
	}
	return c.Resume(ctx)
}

// Start lets the client connect again.
func (c *dialedClient) Start(context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isDown = false
	return nil
}

// heal ends the client's faults.
func (c *dialedClient) heal(ctx context.Context) {
	_, _ = c.Start(ctx), c.Resume(ctx) // they never fail
	c.board.End(effect.Down)
	c.board.End(effect.Stopped)
}

type dialer = func(ctx context.Context, network, addr string) (net.Conn, error)

// wrap returns a dialer whose connections have the client's faults.
func (c *dialedClient) wrap(dial dialer) dialer {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		plain, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		conn := &dialedConn{Conn: plain, client: c, closed: make(chan struct{})}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.conns[conn] = true
		if socket, ok := plain.(syscall.Conn); ok { // go-redis uses it to notice that an idle connection was reset
			return dialedSocket{conn, socket}, nil
		}
		return conn, nil
	}
}

// A dialedConn is a connection of a dialedClient.
type dialedConn struct {
	net.Conn
	client   *dialedClient
	closed   chan struct{}
	deadline atomic.Pointer[time.Time] // for writes
}

type dialedSocket struct {
	*dialedConn
	syscall.Conn
}

// SetWriteDeadline implements net.Conn.
func (c *dialedConn) SetWriteDeadline(t time.Time) error {
	c.deadline.Store(&t)
	return c.Conn.SetWriteDeadline(t)
}

// Write implements net.Conn.
func (c *dialedConn) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		request, length := resp.ParseRequest(rest)
		if length <= 0 { // go-redis has split a long pipeline
			break
		}
		c.client.tokens.add(request)
		rest = rest[length:]
	}
	if err := c.awaitClient(); err != nil {
		return 0, &net.OpError{Op: "write", Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
	}
	return c.Conn.Write(b)
}

// awaitClient waits while the client is paused, and returns an error if it must not send.
func (c *dialedConn) awaitClient() error {
	c.client.mu.Lock()
	resumed, isDown := c.client.resumed, c.client.isDown
	c.client.mu.Unlock()
	if isDown {
		return syscall.ECONNRESET
	}
	if resumed == nil {
		return nil
	}
	var expired <-chan time.Time
	if deadline := c.deadline.Load(); deadline != nil && !deadline.IsZero() {
		expired = time.After(time.Until(*deadline))
	}
	select {
	case <-resumed:
		return nil
	case <-c.closed:
		return net.ErrClosed
	case <-expired:
		return os.ErrDeadlineExceeded
	}
}

// Close implements net.Conn.
func (c *dialedConn) Close() error {
	c.client.mu.Lock()
	if c.client.conns[c] {
		delete(c.client.conns, c)
		close(c.closed)
	}
	c.client.mu.Unlock()
	return c.Conn.Close()
}
