package probes

import (
	"context"
	"net"
	"net/http"
	"slices"
	"sync"
)

// The port needs no login. These limits keep its clients from taking the descriptors and the memory
// that the lock and the command need.
const (
	maxConnections = 64      // with a request, and as many without one
	maxHeaderBytes = 2 << 10 // net/http allows 4 KiB more
)

// connections limits the connections of a server by closing the oldest. If it refused the newest,
// idle clients could lock the kubelet out. Connections with a request are counted apart, so that
// idle clients cannot displace a probe that is waiting for the command.
type connections struct {
	mu           sync.Mutex
	idle, active []net.Conn                      // the oldest first
	cancel       map[net.Conn]context.CancelFunc // ends the request of an open connection
}

// newContext is a hook for [http.Server].ConnContext. The server itself would not end the request
// of a closed connection while a body is unread, and that request would go on asking the command.
func (c *connections) newContext(ctx context.Context, conn net.Conn) context.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	ctx, c.cancel[conn] = context.WithCancel(ctx)
	return ctx
}

// noteState is a hook for [http.Server].ConnState.
func (c *connections) noteState(conn net.Conn, state http.ConnState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cancel[conn] == nil { // displaced already
		return
	}
	isConn := func(other net.Conn) bool { return other == conn }
	c.idle, c.active = slices.DeleteFunc(c.idle, isConn), slices.DeleteFunc(c.active, isConn)
	switch state {
	case http.StateNew, http.StateIdle:
		c.idle = c.add(c.idle, conn)
	case http.StateActive:
		c.active = c.add(c.active, conn)
	default:
		c.close(conn)
	}
}

// add appends conn to queue, and closes the oldest connection if the queue was full.
func (c *connections) add(queue []net.Conn, conn net.Conn) []net.Conn {
	if len(queue) == maxConnections {
		c.close(queue[0])
		queue = slices.Delete(queue, 0, 1)
	}
	return append(queue, conn)
}

func (c *connections) close(conn net.Conn) {
	_ = conn.Close()
	c.cancel[conn]()
	delete(c.cancel, conn)
}
