package tcp

import (
	"bytes"
	"io"
	"sync"
	"time"

	"github.com/lilith/distlock/internal/rig/resp"
)

// maxBacklog is how many requests of one connection can wait for their turn. It is more than all
// requests of a batch, so that each gets its place when it arrives.
const maxBacklog = 1 << 14

// A Throttle limits the capacity of a Redis server without using a processor. It passes on one
// request of any kind in each period of Cost, in the order of arrival and for all connections together.
type Throttle struct {
	Cost time.Duration

	mu      sync.Mutex
	lastDue time.Time
}

// Queue returns the two halves of one connection's way to the server, which must run at the same
// time. receive queues the requests until the client ends. forward writes each request in its turn, and
// returns after the last one. It ignores errors, because the reader of replies notices a closed server.
func (t *Throttle) Queue(client io.Reader, write func(request []byte) error) (receive, forward func()) {
	type request struct {
		data []byte
		due  time.Time
	}
	backlog := make(chan request, maxBacklog)
	receive = func() {
		defer close(backlog)
		for requests := resp.NewScanner(client); requests.Scan(); {
			backlog <- request{bytes.Clone(requests.Bytes()), t.reserve()}
		}
	}
	forward = func() {
		for next := range backlog {
			time.Sleep(time.Until(next.due))
			_ = write(next.data)
		}
	}
	return receive, forward
}

// reserve returns the time at which a request that arrives now is passed on.
func (t *Throttle) reserve() time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now := time.Now(); t.lastDue.Before(now) {
		t.lastDue = now
	}
	t.lastDue = t.lastDue.Add(t.Cost)
	return t.lastDue
}
