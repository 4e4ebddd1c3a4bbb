package redistest

import (
	"bufio"
	"context"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/lilith/distlock/internal/rig/resp"
	"github.com/lilith/distlock/internal/rig/tcp"
)

// maxInFlight is how many requests of a connection a Front passes on before it waits for a reply.
const maxInFlight = 1000

// A Front is the one address of a service whose master can change.
type Front struct {
	addr string

	mu     sync.Mutex
	target string
	moved  context.Context // ends at the next MoveAll
	move   context.CancelFunc
}

// NewFront starts a front before target, "host:port". It ends with the test.
func NewFront(tb testing.TB, target string) *Front {
	tb.Helper()
	f := &Front{target: target}
	f.moved, f.move = context.WithCancel(context.Background())
	f.addr = listen(tb, f.serve)
	return f
}

// Addr returns host:port.
func (f *Front) Addr() string { return f.addr }

// MoveNew sends new connections to target. The open ones stay where they are, as with HAProxy or a host name.
func (f *Front) MoveNew(target string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.target = target
}

// MoveAll also sends the next request of each open connection to target, without a sign to its client. Only subscriptions end.
func (f *Front) MoveAll(target string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.move()
	f.target = target
	f.moved, f.move = context.WithCancel(context.Background())
}

func (f *Front) serve(client net.Conn) {
	requests := resp.NewScanner(client)
	first := nextRequest(requests)
	var hello []string
	if first != nil && first[0] == "hello" {
		hello = first
	}
	for next := f.forward(client, requests, nil, first); next != nil; {
		next = f.forward(client, requests, hello, next)
	}
}

// forward passes request and the following ones to the present target. It returns the first request after a MoveAll, or nil if
// the connection has ended. hello is the login that the client has sent to an earlier target, or nil.
func (f *Front) forward(client net.Conn, requests *bufio.Scanner, hello, request []string) []string {
	f.mu.Lock()
	target, moved := f.target, f.moved
	f.mu.Unlock()
	server, err := Dial(context.Background(), "tcp", target)
	if err != nil {
		return nil
	}
	defer server.Close()
	replies := resp.NewScanner(server)
	if hello != nil {
		if _, err := io.WriteString(server, resp.Array(hello...)); err != nil || !replies.Scan() {
			return nil
		}
	}

	sent, drained := make(chan struct{}, maxInFlight), make(chan struct{})
	go func() {
		defer close(drained)
		for range sent {
			if !replies.Scan() {
				_ = client.Close()
			} else if _, err := client.Write(replies.Bytes()); err != nil {
				_ = server.Close()
			}
		}
	}()
	subscribes := func() bool { return request != nil && strings.HasSuffix(request[0], "subscribe") }
	for ; request != nil && moved.Err() == nil && !subscribes(); request = nextRequest(requests) {
		_, _ = io.WriteString(server, resp.Array(request...)) // After an error, the reply is missing too.
		sent <- struct{}{}
	}
	close(sent)
	<-drained
	if !subscribes() || moved.Err() != nil {
		return request
	}
	_, _ = io.WriteString(server, resp.Array(request...))
	defer context.AfterFunc(moved, func() { _ = server.Close() })()
	tcp.Join(client, server, func() { copyValues(server, requests) }, func() { copyValues(client, replies) })
	return nil
}
