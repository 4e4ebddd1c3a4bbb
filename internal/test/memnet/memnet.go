// Package memnet is a network in memory, for tests on the virtual time of testing/synctest. Virtual
// time stands still while a goroutine waits for a socket, but passes while one waits for this network.
//
// Its errors are those of TCP, because go-redis and the library decide by them whether to retry.
package memnet

import (
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
)

var (
	listeners sync.Map // host:port to *listener
	addrCount atomic.Int64
)

// NewAddr returns an address that no other caller gets. Its port is above 65535, so a client that
// dials it with a socket by mistake reaches nothing.
func NewAddr() *net.TCPAddr {
	return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1<<16 + int(addrCount.Add(1))}
}

// Listen listens on an address from [NewAddr]. The address can be used again after Close.
func Listen(addr net.Addr) net.Listener {
	l := &listener{addr: addr, conns: make(chan net.Conn), closed: make(chan struct{})}
	if _, inUse := listeners.LoadOrStore(addr.String(), l); inUse {
		panic("memnet: address already in use: " + addr.String())
	}
	return l
}

// Dial connects to a listener of this package. Without one at addr, the connection is refused.
func Dial(addr string) (net.Conn, error) {
	if found, ok := listeners.Load(addr); ok {
		l := found.(*listener)
		client, server := newPair(NewAddr(), l.addr)
		select {
		case l.conns <- server:
			return client, nil
		case <-l.closed:
		}
	}
	return nil, opError("dial", os.NewSyscallError("connect", syscall.ECONNREFUSED))
}

// Pipe returns the two ends of a connection that needs no listener.
func Pipe() (client, server net.Conn) { return newPair(NewAddr(), NewAddr()) }

func opError(op string, err error) error { return &net.OpError{Op: op, Net: "tcp", Err: err} }

type listener struct {
	addr   net.Addr
	conns  chan net.Conn
	closed chan struct{}
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return l.addr }

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, opError("accept", net.ErrClosed)
	}
}

// Close implements net.Listener.
func (l *listener) Close() error {
	if listeners.CompareAndDelete(l.addr.String(), l) {
		close(l.closed)
	}
	return nil
}
