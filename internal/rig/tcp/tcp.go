// Package tcp accepts and forwards connections for the proxies and mocks of tests and benchmarks.
package tcp

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

// A Listener is a server that owns its connections.
type Listener struct {
	socket     net.Listener
	closeConns context.CancelFunc
	running    sync.WaitGroup
}

// Listen starts a server on a free port of 127.0.0.1. It calls serve in a goroutine for each
// connection, and closes the connection when serve returns.
func Listen(serve func(net.Conn)) (*Listener, error) {
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	return Serve(socket, serve), nil
}

// Serve is [Listen] for a listener that the caller has opened.
func Serve(socket net.Listener, serve func(net.Conn)) *Listener {
	ctx, cancel := context.WithCancel(context.Background())
	l := &Listener{socket: socket, closeConns: cancel}
	l.running.Go(func() { l.accept(ctx, serve) })
	return l
}

func (l *Listener) accept(ctx context.Context, serve func(net.Conn)) {
	for {
		conn, err := l.socket.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			time.Sleep(time.Millisecond) // for instance out of file descriptors
			continue
		}
		l.running.Go(func() {
			defer conn.Close()
			stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
			defer stop()
			serve(conn)
		})
	}
}

// Addr returns host:port.
func (l *Listener) Addr() string { return l.socket.Addr().String() }

// Close closes the server and its connections, and waits until each call of serve has returned.
func (l *Listener) Close() {
	_ = l.socket.Close()
	l.closeConns()
	l.running.Wait()
}

// Join runs the directions between two connections at the same time, and waits for them. It closes
// both connections as soon as one direction has returned.
func Join(a, b net.Conn, directions ...func()) {
	var running sync.WaitGroup
	for _, forward := range directions {
		running.Go(func() {
			forward()
			_, _ = a.Close(), b.Close()
		})
	}
	running.Wait()
}

// Copy calls write with the data of each read, until either fails. write must not retain the data.
func Copy(from io.Reader, write func(data []byte) error) {
	buf := make([]byte, 32<<10)
	for {
		n, err := from.Read(buf)
		if n > 0 && write(buf[:n]) != nil || err != nil {
			return
		}
	}
}

// CopyQueued is Copy for a path with a latency. It calls arrive with the data of each read at once,
// and the resulting functions in order on another goroutine. So a delivery that sleeps holds up those
// behind it, but delays do not add up. CopyQueued returns after the last delivery.
func CopyQueued(from io.Reader, arrive func(data []byte) (deliver func())) {
	queue := make(chan func(), 1024)
	go func() {
		defer close(queue)
		Copy(from, func(data []byte) error {
			queue <- arrive(bytes.Clone(data))
			return nil
		})
	}()
	for deliver := range queue {
		deliver()
	}
}

// Reset closes connections with RST rather than FIN.
func Reset(conns ...net.Conn) {
	for _, conn := range conns { // all first, because Join closes the partner of a closed connection
		if tcp, ok := conn.(*net.TCPConn); ok {
			_ = tcp.SetLinger(0)
		}
	}
	for _, conn := range conns {
		_ = conn.Close()
	}
}
