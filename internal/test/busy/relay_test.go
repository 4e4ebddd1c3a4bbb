//go:build integration && long

package busy_test

import (
	"bytes"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/rig/resp"
	"github.com/lilith/distlock/internal/rig/tcp"
)

// maxBacklog is how many requests of one connection can wait for their time. It is more than all
// requests of a batch, so that each gets its place when it arrives.
const maxBacklog = 1 << 14

// A slowRelay limits the capacity of a server without using a processor. It passes on one request of
// any kind in each period of cost, in the order of arrival and for all connections together.
type slowRelay struct {
	target string
	cost   time.Duration

	mu      sync.Mutex
	lastDue time.Time
}

// startSlowRelay starts a slowRelay before target, and returns its address. It ends with the test.
func startSlowRelay(t *testing.T, target string, cost time.Duration) string {
	relay := &slowRelay{target: target, cost: cost}
	listener, err := tcp.Listen(relay.serve)
	require.NoError(t, err)
	t.Cleanup(listener.Close)
	return listener.Addr()
}

func (r *slowRelay) serve(client net.Conn) {
	server, err := net.Dial("tcp", r.target)
	if err != nil {
		return
	}
	type request struct {
		data []byte
		due  time.Time
	}
	backlog := make(chan request, maxBacklog)
	receive := func() {
		defer close(backlog)
		for requests := resp.NewScanner(client); requests.Scan(); {
			backlog <- request{bytes.Clone(requests.Bytes()), r.reserve()}
		}
	}
	forward := func() {
		for request := range backlog {
			time.Sleep(time.Until(request.due))
			_, _ = server.Write(request.data) // the other directions notice a closed connection
		}
	}
	tcp.Join(client, server, receive, forward, func() { _, _ = io.Copy(client, server) })
}

// reserve returns the time at which a request that arrives now is passed on.
func (r *slowRelay) reserve() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now := time.Now(); r.lastDue.Before(now) {
		r.lastDue = now
	}
	r.lastDue = r.lastDue.Add(r.cost)
	return r.lastDue
}
