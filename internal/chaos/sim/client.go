package sim

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/workload"
)

// A client is a simulated process that runs the workload, whose [workload.Env] it is. If it is killed,
// another client replaces it.
type client struct {
	run            *run
	index          int
	name           string
	workload       *workload.Workload
	nodeTimeout    time.Duration // Config.NodeTimeout
	readTimeout    time.Duration // of its go-redis clients
	deadlineOffset time.Duration // between the deadlines of requests to successive nodes; may be negative
	running        sync.WaitGroup
	cancels        []context.CancelFunc // of its workers; one context would cancel its children in random order
	isolated       atomic.Bool          // no node can be reached

	mu      sync.Mutex
	dead    bool
	diedAt  time.Duration // when the client was killed, if dead
	resumed chan struct{} // not nil while paused

	// For the current pause: the number of instants at which goroutines began to wait, and the last
	// one.
	waitInstants int
	lastWait     time.Time
}

// Name implements [chaos.Client].
func (c *client) Name() string { return c.name }

// WaitUnpaused implements [workload.Env]. After a pause, workers continue one after another, because
// events of the same instant occur in any order.
func (c *client) WaitUnpaused(worker int) {
	if c.waitUnpausedFor(nil) && worker > 0 {
		time.Sleep(time.Duration(worker)*time.Microsecond + time.Duration(c.index+1)*37)
	}
}

// waitUnpausedFor blocks while the client is paused, and reports whether it was. n is the node of a
// request or a reply, or nil. After a pause, requests continue one after another: in the order in which
// they began to wait, then in the order of the nodes. At the same instant the order would depend on Go's
// scheduler.
func (c *client) waitUnpausedFor(n *node) (paused bool) {
	c.mu.Lock()
	resumed := c.resumed
	if now := time.Now(); resumed != nil && !now.Equal(c.lastWait) {
		c.lastWait = now
		c.waitInstants++
	}
	instant := c.waitInstants
	c.mu.Unlock()
	if resumed == nil {
		return false
	}
	<-resumed
	if n != nil {
		time.Sleep(time.Duration(16*instant+n.index) * time.Microsecond)
	}
	return true
}

func (c *client) isDead() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.dead
}

func (c *client) pause() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.resumed == nil {
		c.resumed = make(chan struct{})
		c.waitInstants = 0
	}
}

func (c *client) resume() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.resumed != nil {
		close(c.resumed)
		c.resumed = nil
	}
}

// kill kills the client. It sends nothing from now on.
func (c *client) kill() {
	now := c.run.net.now()
	c.mu.Lock()
	if !c.dead {
		c.dead, c.diedAt = true, now
	}
	c.mu.Unlock()
	for _, cancel := range c.cancels {
		cancel()
	}
	for _, d := range c.run.nodes {
		d.closeSubscriptions(c, net.ErrClosed)
	}
	c.resume()
}

// Now implements [workload.Env].
func (c *client) Now() time.Duration { return c.run.net.now() }

// At implements [workload.Env].
func (c *client) At(t, from time.Time) time.Duration { return c.run.historyTime(t, from) }

// Keys implements [workload.Env].
func (c *client) Keys() workload.Keys { return c.run.keys }

// Begin implements [workload.Env]. It has nothing to do: the operations of a killed client go on
// without a network, and come to End.
func (c *client) Begin(history.Op) {}

// End implements [workload.Env]. An operation that was in progress when the client was killed has the
// outcome Unknown. Later ones are not recorded.
func (c *client) End(o history.Op) {
	c.mu.Lock()
	dead, died := c.dead, c.diedAt
	c.mu.Unlock()
	switch {
	case dead && (o.Start >= died || o.Kind == history.OpSignal):
		return
	case dead:
		o.Outcome, o.End, o.Err = history.Unknown, died, ""
	}
	c.run.recorder.Op(o)
}

// Vote implements [workload.Env].
func (c *client) Vote(v history.Vote) {
	if !c.isDead() {
		c.run.recorder.Amend(func(h *history.History) { h.Votes = append(h.Votes, v) })
	}
}

// Ask implements [workload.Env].
func (c *client) Ask(r workload.Request) workload.Reply {
	if c.isDead() {
		return workload.Reply{}
	}
	return c.run.resources.Answer(r)
}
