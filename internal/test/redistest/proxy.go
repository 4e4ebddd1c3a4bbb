package redistest

import (
	"context"
	"crypto/tls"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/rig/certs"
	"github.com/lilith/distlock/internal/rig/tcp"
)

// A Proxy stands before a server and passes bytes, unless told otherwise. Faults apply to the bytes
// that arrive while they are on, and a connection goes on after Heal. The proxy of a chaos.Cluster
// differs: its faults apply to whole commands, and a connection stays silent after a loss.
type Proxy struct {
	tb      testing.TB
	target  string
	addr    string
	latency time.Duration // one way
	tls     *tls.Config   // nil: clients connect without TLS

	mu    sync.Mutex
	fault fault
	conns map[net.Conn]bool // those to clients and to the server; true after DropOpen

	severed atomic.Pointer[func(greeting string) bool] // see Sever
}

type fault struct {
	delay       time.Duration // before each chunk towards the client
	holdReplies bool          // swallow what the server says
	holdAll     bool          // swallow what both say: a half-open connection
	cutReplies  bool          // pass one byte of the next reply, then reset
	dropReply   bool          // swallow the next reply, then reset
}

// NewProxy starts a proxy before target, "host:port". It ends with the test.
func NewProxy(tb testing.TB, target string) *Proxy {
	tb.Helper()
	return startProxy(&Proxy{tb: tb, target: target})
}

// NewLink is NewProxy for a network path with a round-trip time. Like a real path it carries several
// requests at a time, and a new connection costs a round trip of its own.
func NewLink(tb testing.TB, target string, roundTrip time.Duration) *Proxy {
	tb.Helper()
	return startProxy(&Proxy{tb: tb, target: target, latency: roundTrip / 2})
}

// NewTLS is NewProxy for clients that speak TLS. It returns the address of the proxy and the settings
// of a client that trusts it.
func NewTLS(tb testing.TB, target string) (addr string, client *tls.Config) {
	tb.Helper()
	authority, err := certs.NewAuthority("distlock test")
	require.NoError(tb, err)
	certificate, err := authority.Issue()
	require.NoError(tb, err)
	server := &tls.Config{Certificates: []tls.Certificate{*certificate}, MinVersion: tls.VersionTLS12}
	p := startProxy(&Proxy{tb: tb, target: target, tls: server})
	return p.addr, &tls.Config{RootCAs: authority.Pool(), MinVersion: tls.VersionTLS12}
}

func startProxy(p *Proxy) *Proxy {
	p.conns = make(map[net.Conn]bool)
	p.addr = listen(p.tb, p.serve)
	p.tb.Cleanup(p.Reset) // also ends writes to a frozen server
	return p
}

// Addr returns host:port.
func (p *Proxy) Addr() string { return p.addr }

// Client returns a client in go-redis's default settings, closed with the test.
func (p *Proxy) Client() *redis.Client { return NewClient(p.tb, p.Addr()) }

func (p *Proxy) set(f fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault = f
}

// Heal passes everything again.
func (p *Proxy) Heal() { p.set(fault{}) }

// Delay makes every reply d late.
func (p *Proxy) Delay(d time.Duration) { p.set(fault{delay: d}) }

// HoldReplies lets requests through and swallows the replies.
func (p *Proxy) HoldReplies() { p.set(fault{holdReplies: true}) }

// HoldAll swallows everything and keeps the connections open.
func (p *Proxy) HoldAll() { p.set(fault{holdAll: true}) }

// CutNextReply resets the connection of the next reply after its first byte.
func (p *Proxy) CutNextReply() { p.set(fault{cutReplies: true}) }

// DropNextReply resets the connection instead of passing the next reply.
func (p *Proxy) DropNextReply() { p.set(fault{dropReply: true}) }

// DropOpen loses all further traffic of the connections that are open now, without closing them, as
// a load balancer does that forgets idle connections. New connections work.
func (p *Proxy) DropOpen() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for conn := range p.conns {
		p.conns[conn] = true
	}
}

// MoveTo leads new connections to another server. The open ones stay where they are.
func (p *Proxy) MoveTo(target string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.target = target
}

// Reset resets every connection.
func (p *Proxy) Reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	tcp.Reset(slices.Collect(maps.Keys(p.conns))...)
}

func (p *Proxy) serve(client net.Conn) {
	// The handshake of TCP takes a round trip before the first byte leaves the client.
	established := time.Now().Add(2 * p.latency)
	p.mu.Lock()
	target := p.target
	p.mu.Unlock()
	server, err := Dial(context.Background(), "tcp", target)
	if err != nil {
		tcp.Reset(client)
		return
	}
	if p.tls != nil {
		client = tls.Server(client, p.tls)
	}
	p.mu.Lock()
	p.conns[client], p.conns[server] = false, false
	p.mu.Unlock()
	requests, replies := p.severable(client, server)
	tcp.Join(client, server,
		func() { p.carry(server, requests, false, established) },
		func() { p.carry(client, replies, true, time.Time{}) })
	p.mu.Lock()
	delete(p.conns, client)
	delete(p.conns, server)
	p.mu.Unlock()
}

// carry copies from one side to the other until either ends. No data leaves before notBefore.
func (p *Proxy) carry(to net.Conn, from io.Reader, replies bool, notBefore time.Time) {
	if p.latency == 0 {
		tcp.Copy(from, func(data []byte) error { return p.write(to, data, replies) })
		return
	}
	tcp.CopyQueued(from, func(data []byte) func() {
		due := time.Now().Add(max(0, time.Until(notBefore)) + p.latency)
		return func() {
			time.Sleep(time.Until(due))
			_ = p.write(to, data, replies) // the other direction notices a closed connection
		}
	})
}

// write writes what the current fault lets pass.
func (p *Proxy) write(to net.Conn, data []byte, replies bool) error {
	p.mu.Lock()
	f, dropped := p.fault, p.conns[to]
	if replies && (f.cutReplies || f.dropReply) {
		p.fault = fault{}
	}
	p.mu.Unlock()
	switch {
	case dropped, f.holdAll, replies && f.holdReplies:
		return nil
	case replies && f.cutReplies:
		_, _ = to.Write(data[:1])
		fallthrough
	case replies && f.dropReply:
		tcp.Reset(to)
		return net.ErrClosed
	case replies:
		time.Sleep(f.delay)
	}
	_, err := to.Write(data)
	return err
}
