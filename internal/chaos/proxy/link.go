package proxy

import (
	"net"
	"sync"
	"sync/atomic"

	"github.com/lilith/distlock/internal/rig/resp"
	"github.com/lilith/distlock/internal/rig/tcp"
)

// A link is the connection of one client through a proxy.
type link struct {
	p     *Proxy
	raw   net.Conn // the client's connection, below TLS
	ended chan struct{}
	once  sync.Once
	more  chan struct{} // capacity 1; has a value if queue has grown

	halfOpen atomic.Bool // nothing passes in either direction, not even the server's end of the connection

	mu           sync.Mutex
	client       net.Conn // nil until the handshake is done
	server       net.Conn // nil until connected
	awaited      []awaited
	queue        []chunk
	oneWay       bool // replies are not matched with requests: awaited is empty
	clientClosed bool // the client has closed the connection

	// A request (or a reply) was dropped. A stream cannot continue after a gap, so all later ones
	// are dropped too.
	requestsDropped, repliesDropped bool
}

// An awaited reply. They are in the order of the requests.
type awaited struct {
	uncounted bool   // see Proxy.action
	lost      bool   // see LoseReply
	ownReply  string // reply of the proxy instead of the server's
}

func newLink(p *Proxy, raw net.Conn) *link {
	return &link{p: p, raw: raw, ended: make(chan struct{}), more: make(chan struct{}, 1)}
}

// attach sets the two connections. It returns false if the link has ended.
func (l *link) attach(client, server net.Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	select {
	case <-l.ended:
		return false
	default:
	}
	l.client, l.server = client, server
	return true
}

// end closes both connections. If reset is true, the client's connection is reset.
func (l *link) end(reset bool) {
	l.once.Do(func() {
		close(l.ended)
		if reset {
			tcp.Reset(l.raw)
		} else {
			_ = l.raw.Close()
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.server != nil {
			_ = l.server.Close()
		}
	})
}

// forward passes data in both directions until one connection ends.
func (l *link) forward() {
	var ends sync.WaitGroup
	ends.Go(l.forwardRequests)
	ends.Go(l.collectReplies)
	l.forwardReplies()
	ends.Wait()
}

// A reader reads from a connection into a buffer that grows with the messages. Most are short, and a run on
// many nodes has thousands of links, so large buffers would take most of its memory.
type reader struct {
	conn   net.Conn
	buf    []byte
	filled bool // by the last read
}

// read returns the next data, which is valid until the next call.
func (r *reader) read() ([]byte, error) {
	const smallest, largest = 1 << 10, 16 << 10
	if r.buf == nil || r.filled && len(r.buf) < largest {
		r.buf = make([]byte, max(2*len(r.buf), smallest))
	}
	n, err := r.conn.Read(r.buf)
	r.filled = n == len(r.buf)
	return r.buf[:n], err
}

func (l *link) forwardRequests() {
	from := reader{conn: l.client}
	var rest []byte
	for {
		data, err := from.read()
		if len(data) > 0 {
			if !l.p.waitUnstalled(l.ended) {
				return
			}
			if rest = l.requests(append(rest, data...)); rest == nil {
				return
			}
		}
		if err != nil {
			l.clientEnded()
			return
		}
	}
}

// clientEnded closes the server's connection for writing. The server still executes the requests
// that it was sent, as it does if a client closes while the process is stopped.
func (l *link) clientEnded() {
	l.mu.Lock()
	l.clientClosed = true
	requestsDropped := l.requestsDropped || l.halfOpen.Load()
	l.mu.Unlock()
	half, ok := l.server.(interface{ CloseWrite() error })
	if !ok || requestsDropped || half.CloseWrite() != nil {
		l.end(false)
	}
}

// requests forwards the complete requests in b and returns the rest. It returns nil if the
// connection has ended.
func (l *link) requests(b []byte) []byte {
	for len(b) > 0 {
		words, n := resp.ParseRequest(b)
		if n < 0 {
			l.stopMatching()
		}
		l.mu.Lock()
		if l.oneWay {
			n = len(b)
		}
		l.mu.Unlock()
		if n == 0 {
			break
		}
		if !l.request(words, b[:n], l.p.passGate(words)) {
			return nil
		}
		b = b[n:]
	}
	return append([]byte{}, b...)
}

func (l *link) stopMatching() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.oneWay, l.awaited = true, nil
}

func (l *link) request(words []string, b []byte, fate Fate) bool {
	if fate == LoseRequest {
		l.end(true)
		return false
	}
	if !l.expectReply(words, fate) {
		return true
	}
	_, err := l.server.Write(b)
	return err == nil
}

// expectReply reports whether to forward a request to the server. It registers the reply before it can
// arrive.
func (l *link) expectReply(words []string, fate Fate) bool {
	name := commandName(words)
	trouble, ownReplyTo := l.p.current()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requestsDropped = l.requestsDropped || trouble.DropRequests || l.halfOpen.Load()
	if l.requestsDropped || l.oneWay {
		return !l.requestsDropped
	}
	a := awaited{uncounted: IsHandshake(name) || IsWatch(words), lost: fate == LoseReply}
	if fate == Busy {
		a.ownReply = "-BUSY Redis is busy running a script.\r\n"
	} else if ownReplyTo != nil {
		a.ownReply = ownReplyTo(name)
	}
	if a.ownReply == "" && isOneWay(name) {
		l.oneWay, l.awaited = true, nil
		return true
	}
	l.awaited = append(l.awaited, a)
	l.queueOwnRepliesLocked(trouble.Delay)
	return a.ownReply == ""
}
