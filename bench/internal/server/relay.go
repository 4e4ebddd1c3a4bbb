package server

import (
	"io"
	"net"
	"net/rpc"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock/internal/rig/tcp"
)

// relayVariable is the environment variable with the server's address that marks a relay process.
const relayVariable = "DISTLOCK_BENCH_RELAY"

// Relay turns this process into a proxy if NewProxy has started it as one. It does not return then.
// Call it at the start of the program.
func Relay() {
	target := os.Getenv(relayVariable)
	if target == "" {
		return
	}
	// Idle Ps spin and wake each other, which takes CPU time from the contestants.
	runtime.GOMAXPROCS(1)
	exitOnError(target, serveRelay(target))
	os.Exit(0)
}

// exitOnError ends the relay process if err is not nil, so that no run continues with wrong delays.
func exitOnError(target string, err error) {
	if err != nil {
		_, _ = os.Stderr.WriteString("relay to " + target + ": " + err.Error() + "\n")
		os.Exit(1)
	}
}

// serveRelay serves calls on standard input until it is closed.
func serveRelay(target string) error {
	r := &relay{target: target, throttle: new(tcp.Throttle)}
	l, err := tcp.Listen(r.serve) // until the process exits
	if err != nil {
		return err
	}
	s := rpc.NewServer()
	if err := s.RegisterName("Relay", &remote{r, l.Addr()}); err != nil {
		return err
	}
	s.ServeConn(stdio{os.Stdin, os.Stdout})
	return nil
}

type stdio struct {
	io.ReadCloser
	io.Writer
}

// A remote has the methods that a [Proxy] calls by net/rpc.
type remote struct {
	r    *relay
	addr string
}

// Addr returns the address as host:port.
func (m *remote) Addr(_ struct{}, addr *string) error {
	*addr = m.addr
	return nil
}

// Set sets the network. NewProxy calls it before the first connection.
func (m *remote) Set(n Network, _ *struct{}) error {
	m.r.mu.Lock()
	defer m.r.mu.Unlock()
	m.r.network, m.r.throttle = n, &tcp.Throttle{Cost: n.Cost}
	return nil
}

// Delays returns the durations of all replies so far.
func (m *remote) Delays(_ struct{}, delays *[]time.Duration) error {
	m.r.mu.Lock()
	defer m.r.mu.Unlock()
	*delays = append([]time.Duration(nil), m.r.delays...)
	return nil
}

// A relay forwards requests and delays replies. As with TCP, replies on one connection stay in
// order: a late reply delays those behind it, but not those on other connections.
type relay struct {
	target string

	mu       sync.Mutex
	network  Network
	throttle *tcp.Throttle
	delays   []time.Duration
}

// maxDelays bounds the number of recorded durations. Later ones are not recorded.
const maxDelays = 1 << 18

// serve forwards one connection until either side closes it.
func (r *relay) serve(client net.Conn) {
	timer, err := newTimer()
	exitOnError(r.target, err)
	defer timer.close()
	server, err := net.Dial("tcp", r.target)
	if err != nil {
		return
	}
	began := time.Now()
	var unanswered atomic.Int64 // arrival of the request without a reply, since began
	forwardRequest := func(data []byte) error {
		unanswered.CompareAndSwap(0, int64(time.Since(began)))
		_, err := server.Write(data)
		return err
	}
	queueReply := func(data []byte) (deliver func()) {
		requested := time.Now() // for the rest of a reply, or data without a request
		if since := unanswered.Swap(0); since != 0 {
			requested = began.Add(time.Duration(since))
		}
		due := requested.Add(r.draw())
		return func() {
			exitOnError(r.target, timer.sleepUntil(due))
			r.record(time.Since(requested))
			_, _ = client.Write(data) // the other direction notices a closed connection
		}
	}
	tcp.Join(client, server, func() { r.copyRequests(client, forwardRequest) }, func() { tcp.CopyQueued(server, queueReply) })
}

// copyRequests forwards the requests of one connection, each after its Cost.
func (r *relay) copyRequests(client net.Conn, write func([]byte) error) {
	r.mu.Lock()
	throttle := r.throttle
	r.mu.Unlock()
	if throttle.Cost == 0 {
		tcp.Copy(client, write)
		return
	}
	receive, forward := throttle.Queue(client, write)
	go receive()
	forward() // Like Redis, execute what a client has sent before it left.
}

func (r *relay) draw() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.network.draw()
}

func (r *relay) record(d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.delays) < maxDelays {
		r.delays = append(r.delays, d)
	}
}
