package proxy

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"

	"github.com/lilith/distlock/internal/rig/tcp"
)

// Faults are the network faults of a proxy. chaos.Trouble, which converts to it, describes them.
type Faults struct {
	Delay                             time.Duration
	DropRequests, DropReplies, Refuse bool
	LoseReplies, CutReplies           int
	HalfOpen                          bool
}

// A Proxy is a TCP proxy in front of a node that injects network faults. It parses the Redis
// protocol, so that it can drop whole replies, and only replies to commands, not those of a
// client's handshake.
type Proxy struct {
	dial   func(ctx context.Context) (net.Conn, error)
	tls    *tls.Config // nil: no TLS
	l      *tcp.Listener
	ctx    context.Context
	cancel context.CancelFunc

	mu         sync.Mutex
	trouble    Faults
	down       bool                        // no server behind the proxy
	stalled    bool                        // data is held back, not lost
	ownReplyTo func(command string) string // returns the proxy's own reply to a command, or "" for the server's; may be nil
	gate       func(request []string) Fate // sees each request before it is forwarded; may be nil
	spent      func()                      // see OnSpent; may be nil
	changed    chan struct{}               // closed when stalled ends
	links      map[*link]struct{}
}

// New returns a proxy that listens on a free port of 127.0.0.1. It refuses connections until
// SetDown(false).
func New(dial func(ctx context.Context) (net.Conn, error), config *tls.Config) (*Proxy, error) {
	ctx, cancel := context.WithCancel(context.Background())
	p := &Proxy{
		dial: dial, tls: config, ctx: ctx, cancel: cancel, down: true,
		changed: make(chan struct{}), links: make(map[*link]struct{}),
	}
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		cancel()
		return nil, err
	}
	p.l = tcp.Serve(entrance{socket, p}, p.serve)
	return p, nil
}

// Addr returns the address as host:port.
func (p *Proxy) Addr() string { return p.l.Addr() }

// Close ends all connections and waits for their goroutines.
func (p *Proxy) Close() {
	p.cancel()
	p.SetDown(true)
	p.l.Close()
}

// admit registers l, unless the proxy refuses connections.
func (p *Proxy) admit(l *link) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.down || p.trouble.Refuse {
		return false
	}
	p.links[l] = struct{}{}
	return true
}

// An entrance admits connections in the order of their arrival, on which refuseWaiting relies.
type entrance struct {
	net.Listener
	p *Proxy
}

type admitted struct {
	net.Conn
	link *link
}

// Accept implements net.Listener.
func (e entrance) Accept() (net.Conn, error) {
	for {
		raw, err := e.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if l := newLink(e.p, raw); e.p.admit(l) {
			return admitted{raw, l}, nil
		}
		tcp.Reset(raw)
	}
}

func (p *Proxy) serve(conn net.Conn) {
	l := conn.(admitted).link
	defer func() {
		l.end(true)
		p.mu.Lock()
		delete(p.links, l)
		p.mu.Unlock()
	}()
	if !p.waitUnstalled(l.ended) {
		return
	}
	ctx, cancel := context.WithTimeout(p.ctx, 10*time.Second)
	defer cancel()
	client := l.raw
	if p.tls != nil {
		secured := tls.Server(l.raw, p.tls)
		if secured.HandshakeContext(ctx) != nil {
			return
		}
		client = secured
	}
	server, err := p.dial(ctx)
	if err != nil {
		return
	}
	defer server.Close()
	if l.attach(client, server) {
		l.forward()
	}
}

// waitUnstalled waits until the proxy is not stalled. It returns false if ended is closed first.
func (p *Proxy) waitUnstalled(ended <-chan struct{}) bool {
	for {
		p.mu.Lock()
		stalled, changed := p.stalled, p.changed
		p.mu.Unlock()
		if !stalled {
			return true
		}
		select {
		case <-changed:
		case <-ended:
			return false
		}
	}
}

// current returns the current faults and replies.
func (p *Proxy) current() (Faults, func(string) string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.trouble, p.ownReplyTo
}

// SetFaults replaces the network faults. A connection from which something was dropped stays
// silent. Half-open connections are reset when that fault ends.
func (p *Proxy) SetFaults(t Faults) {
	p.mu.Lock()
	p.trouble = t
	p.mu.Unlock()
	p.endLinks(func(l *link) bool {
		if t.HalfOpen {
			l.halfOpen.Store(true)
		}
		return t.Refuse || !t.HalfOpen && l.halfOpen.Load()
	})
}

// OnSpent sets a function that is called when the faults end by themselves, because the last of their
// replies has been lost or cut. It must not call the proxy.
func (p *Proxy) OnSpent(spent func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.spent = spent
}

// SetDown sets whether the proxy refuses connections. SetDown(true) also resets the existing ones,
// including those that are not accepted yet.
func (p *Proxy) SetDown(down bool) {
	p.mu.Lock()
	p.down = down
	p.mu.Unlock()
	if down {
		p.ResetAll()
		p.refuseWaiting()
	}
}

// refuseWaiting resets the connections that clients have opened and the proxy has not accepted yet.
// A crash of a server resets them too, and requests on them must not reach the next server.
func (p *Proxy) refuseWaiting() {
	const timeout = time.Second // in case the machine is busy
	last, err := net.DialTimeout("tcp", p.Addr(), timeout)
	if err != nil {
		return // closed
	}
	defer last.Close()
	_ = last.SetReadDeadline(time.Now().Add(timeout))
	_, _ = last.Read(make([]byte, 1)) // returns an error once this connection, the last one, is reset
}

// Stall sets whether the proxy holds back all data. Stall(false) forwards the data held back, in order.
func (p *Proxy) Stall(on bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stalled && !on {
		close(p.changed)
		p.changed = make(chan struct{})
	}
	p.stalled = on
}

// SetReplies sets the function that replies instead of the server.
func (p *Proxy) SetReplies(ownReplyTo func(command string) string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ownReplyTo = ownReplyTo
}

// A Fate is what becomes of one request.
type Fate uint8

// The fates.
const (
	Forward     Fate = iota
	LoseRequest      // the connection is reset before the server gets the request
	LoseReply        // the server executes the request, and the connection is reset instead of the reply
	Busy             // the server does not get the request, and seems to answer with a transient error
)

// SetGate sets a function that decides the fate of each request. While gate blocks, the request and the
// later ones of its connection wait, and so does Close.
func (p *Proxy) SetGate(gate func(request []string) Fate) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.gate = gate
}

// passGate calls the gate, if there is one.
func (p *Proxy) passGate(request []string) Fate {
	p.mu.Lock()
	gate := p.gate
	p.mu.Unlock()
	if gate == nil {
		return Forward
	}
	return gate(request)
}

// ResetAll resets all connections.
func (p *Proxy) ResetAll() { p.endLinks(func(*link) bool { return true }) }

// ResetBroken resets the connections from which something was dropped.
func (p *Proxy) ResetBroken() {
	p.endLinks(func(l *link) bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.requestsDropped || l.repliesDropped
	})
}

func (p *Proxy) endLinks(which func(*link) bool) {
	p.mu.Lock()
	links := make([]*link, 0, len(p.links))
	for l := range p.links {
		links = append(links, l)
	}
	p.mu.Unlock() // a link is locked before the proxy, and end locks it
	for _, l := range links {
		if which(l) {
			l.end(true)
		}
	}
}

// Connections returns the number of connections that clients have open.
func (p *Proxy) Connections() int {
	n := 0
	p.endLinks(func(l *link) bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		if !l.clientClosed {
			n++
		}
		return false
	})
	return n
}
