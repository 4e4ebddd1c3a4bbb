package twin

import (
	"net"
	"os"
	"sync"
	"time"

	"github.com/lilith/distlock/internal/rig/resp"
)

// A Wire is the connection of a subscription without a socket: a net.Conn to which go-redis writes
// commands, and from which it reads what was passed to [Wire.Deliver]. The caller decides when to
// deliver replies, which come from [Wire.Carry], and messages, which come from [Message]. The protocol
// is RESP2. A Wire has no goroutine.
type Wire struct {
	// Sent is called with each command, on the goroutine that writes it. Closed is called when the
	// client closes the wire. Gate, if not nil, is called before Read returns.
	Sent   func(words []string)
	Closed func()
	Gate   func()

	mu       sync.Mutex
	incoming []string // not read yet
	outgoing []byte   // written, but not a whole command yet
	deadline time.Time
	err      error         // returned by Read after incoming
	changed  chan struct{} // capacity 1; wakes Read

	channels, patterns []string // in order; used by Carry and Hears, not guarded by mu
}

// NewWire returns an open wire.
func NewWire(sent func(words []string), closed, gate func()) *Wire {
	return &Wire{Sent: sent, Closed: closed, Gate: gate, changed: make(chan struct{}, 1)}
}

func (w *Wire) wakeReader() {
	select {
	case w.changed <- struct{}{}:
	default:
	}
}

// Deliver sends bytes of the node to the client.
func (w *Wire) Deliver(reply string) {
	w.mu.Lock()
	w.incoming = append(w.incoming, reply)
	w.mu.Unlock()
	w.wakeReader()
}

// Break ends the connection. The client gets the error after it has read what was delivered.
func (w *Wire) Break(err error) {
	w.mu.Lock()
	if w.err == nil {
		w.err = err
	}
	w.mu.Unlock()
	w.wakeReader()
}

// Read implements net.Conn, for one reader at a time. It never joins two deliveries, so that Gate can
// delay the second.
func (w *Wire) Read(p []byte) (int, error) {
	n, err := w.read(p)
	if w.Gate != nil {
		w.Gate()
	}
	return n, err
}

func (w *Wire) read(p []byte) (int, error) {
	for {
		w.mu.Lock()
		n := 0
		if len(w.incoming) > 0 {
			n = copy(p, w.incoming[0])
			if w.incoming[0] = w.incoming[0][n:]; w.incoming[0] == "" {
				w.incoming = w.incoming[1:]
			}
		}
		err, deadline := w.err, w.deadline
		w.mu.Unlock()
		switch {
		case n > 0:
			return n, nil
		case err != nil:
			return 0, err
		case deadline.IsZero():
			<-w.changed
			continue
		}
		left := time.Until(deadline)
		if left <= 0 {
			return 0, os.ErrDeadlineExceeded
		}
		timer := time.NewTimer(left)
		select {
		case <-w.changed:
		case <-timer.C:
		}
		timer.Stop()
	}
}

// Write implements net.Conn. It never blocks.
func (w *Wire) Write(p []byte) (int, error) {
	w.mu.Lock()
	if w.err != nil {
		w.mu.Unlock()
		return 0, net.ErrClosed
	}
	w.outgoing = append(w.outgoing, p...)
	var commands [][]string
	for words := w.takeCommand(); words != nil; words = w.takeCommand() {
		commands = append(commands, words)
	}
	w.mu.Unlock()
	for _, words := range commands {
		w.Sent(words)
	}
	return len(p), nil
}

// takeCommand removes a whole command from outgoing and returns it, or nil if there is none.
func (w *Wire) takeCommand() []string {
	words, length := resp.ParseRequest(w.outgoing)
	if length <= 0 {
		return nil
	}
	w.outgoing = w.outgoing[length:]
	return words
}

// Close implements net.Conn.
func (w *Wire) Close() error {
	w.mu.Lock()
	first := w.err != net.ErrClosed //nolint:errorlint // Close sets this value
	w.err, w.incoming = net.ErrClosed, nil
	w.mu.Unlock()
	w.wakeReader()
	if first && w.Closed != nil {
		w.Closed()
	}
	return nil
}

// SetDeadline implements net.Conn.
func (w *Wire) SetDeadline(t time.Time) error { return w.SetReadDeadline(t) }

// SetReadDeadline implements net.Conn.
func (w *Wire) SetReadDeadline(t time.Time) error {
	w.mu.Lock()
	w.deadline = t
	w.mu.Unlock()
	w.wakeReader()
	return nil
}

// SetWriteDeadline implements net.Conn: Write never blocks.
func (w *Wire) SetWriteDeadline(time.Time) error { return nil }

// LocalAddr implements net.Conn.
func (w *Wire) LocalAddr() net.Addr { return wireAddr{} }

// RemoteAddr implements net.Conn.
func (w *Wire) RemoteAddr() net.Addr { return wireAddr{} }

type wireAddr struct{}

// Network implements net.Addr.
func (wireAddr) Network() string { return "wire" }

func (wireAddr) String() string { return "wire" }
