package memnet

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// A conn is one end of a connection. Unlike net.Pipe it buffers, as a socket does: a client can write
// to a server that hangs, and the server can read that data after the client has gone. The buffer has
// no limit, so a write never blocks.
type conn struct {
	addr net.Addr
	peer *conn

	// Both ends share changed. Its lock guards the fields below.
	changed                     *sync.Cond
	received                    bytes.Buffer
	closed                      bool
	readDeadline, writeDeadline time.Time
}

func newPair(clientAddr, serverAddr net.Addr) (client, server *conn) {
	changed := sync.NewCond(new(sync.Mutex))
	client = &conn{addr: clientAddr, changed: changed}
	client.peer = &conn{addr: serverAddr, changed: changed, peer: client}
	return client, client.peer
}

// update calls change with the lock held, and wakes the readers.
func (c *conn) update(change func()) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	change()
	c.changed.Broadcast()
}

// check returns the error of an operation on a closed connection or past its deadline.
func (c *conn) check(op string, deadline time.Time) error {
	switch {
	case c.closed:
		return opError(op, net.ErrClosed)
	case !deadline.IsZero() && time.Until(deadline) <= 0:
		return opError(op, os.ErrDeadlineExceeded)
	}
	return nil
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	for {
		switch err := c.check("read", c.readDeadline); {
		case err != nil:
			return 0, err
		case c.received.Len() > 0:
			return c.received.Read(b)
		case c.peer.closed:
			return 0, io.EOF
		case c.readDeadline.IsZero():
			c.changed.Wait()
		default:
			timer := time.AfterFunc(time.Until(c.readDeadline), func() { c.update(func() {}) })
			c.changed.Wait()
			timer.Stop()
		}
	}
}

// Write implements net.Conn. It succeeds also if the other end is closed, as the first such write to
// a socket does.
func (c *conn) Write(b []byte) (n int, err error) {
	c.update(func() {
		if err = c.check("write", c.writeDeadline); err == nil {
			n, err = c.peer.received.Write(b)
		}
	})
	return n, err
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.update(func() { c.closed = true })
	return nil
}

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	c.update(func() { c.readDeadline, c.writeDeadline = t, t })
	return nil
}

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error {
	c.update(func() { c.readDeadline = t })
	return nil
}

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error {
	c.update(func() { c.writeDeadline = t })
	return nil
}

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return c.addr }

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return c.peer.addr }

// SyscallConn implements syscall.Conn. go-redis uses it to drop an idle connection that the server has
// closed. Without it, each restart of a server would look like connections that died in silence.
func (c *conn) SyscallConn() (syscall.RawConn, error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	if c.peer.closed && c.received.Len() == 0 {
		return nil, io.EOF
	}
	return noSocket{}, nil
}

// noSocket is a syscall.RawConn without a file descriptor, so it never calls back.
type noSocket struct{}

// Control implements syscall.RawConn.
func (noSocket) Control(func(uintptr)) error { return nil }

// Read implements syscall.RawConn.
func (noSocket) Read(func(uintptr) bool) error { return nil }

// Write implements syscall.RawConn.
func (noSocket) Write(func(uintptr) bool) error { return nil }
