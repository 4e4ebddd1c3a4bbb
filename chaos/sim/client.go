package sim

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
)

// A client is a simulated process with a Locker. If it is killed, another client replaces it.
type client struct {
	run            *run
	index          int
	name           string
	locker         *distlock.Locker
	nodeTimeout    time.Duration // Config.NodeTimeout
	readTimeout    time.Duration // of its go-redis clients
	deadlineOffset time.Duration // between the deadlines of requests to successive nodes; may be negative
	running        sync.WaitGroup
	ctx            context.Context // ends when the client is killed
	cancel         context.CancelFunc
	isolated       atomic.Bool // no node can be reached

	mu      sync.Mutex
	dead    bool
	diedAt  time.Duration // when the client was killed, if dead
	resumed chan struct{} // not nil while paused
	pauses  int           // number of pauses so far, including suspends of the machine

	leaseEnds     map[string]leaseEnd // by token
	attemptCounts map[string]int      // by token

	// For the current pause: the number of instants at which goroutines began to wait, and the last
	// one.
	waitInstants int
	lastWait     time.Time
}

// Name implements [chaos.Client].
func (c *client) Name() string { return c.name }

// waitUnpaused blocks while the client is paused. It reports whether it was.
func (c *client) waitUnpaused() (paused bool) { return c.waitUnpausedFor(nil) }

// waitUnpausedFor is waitUnpaused for a request to node n, or its reply. After a pause, requests
// continue one after another: in the order in which they began to wait, then in the order of the
// nodes. At the same instant the order would depend on Go's scheduler.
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

func (c *client) paused() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pauses
}

func (c *client) pause() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.resumed == nil {
		c.resumed = make(chan struct{})
		c.waitInstants = 0
		c.pauses++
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
	c.cancel()
	for _, d := range c.run.nodes {
		d.closeSubscriptions(c, net.ErrClosed)
	}
	c.resume()
}

// record sets the result of an operation and records it. An operation that was in progress when the
// client was killed has the outcome Unknown. Later ones are not recorded.
func (c *client) record(o chaos.Op, err error, pauses int) {
	c.mu.Lock()
	dead, died := c.dead, c.diedAt
	c.mu.Unlock()
	o.Client, o.End = c.name, c.run.net.now()
	switch {
	case dead && (o.Start >= died || o.Kind == chaos.OpSignal):
		return
	case dead:
		o.Outcome, o.End, o.Bound = chaos.Unknown, died, 0
		c.run.recorder.Op(o)
		return
	case o.Outcome == "":
		o.Outcome = chaos.OutcomeOf(err)
	}
	if err != nil {
		o.Err = err.Error()
	}
	if c.paused() != pauses {
		o.Bound = 0
	}
	c.run.recorder.Op(o)
}

// attempts returns the number of attempts that an acquisition took.
func (c *client) attempts(h *distlock.Handle, err error) int {
	var failure *distlock.AcquisitionError
	if errors.As(err, &failure) {
		return failure.Attempts
	}
	if h == nil {
		return 0
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	defer delete(c.attemptCounts, h.Token())
	return c.attemptCounts[h.Token()]
}

// onAcquired is a hook. For a successful acquisition, only the event has the number of attempts.
func (c *client) onAcquired(e distlock.Event) {
	if e.Key == jobKey || e.Key == leaderKey {
		c.recordLease(e)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.attemptCounts == nil {
		c.attemptCounts = make(map[string]int)
	}
	c.attemptCounts[e.Token] = e.Attempt
}

// callBound returns how long an operation may take: the retries after a split vote, two phases
// of four node timeouts each, and the release of the votes.
func (c *client) callBound() time.Duration {
	const release = 100 * time.Millisecond
	return c.nodeTimeout + 2*4*c.nodeTimeout + min(release, c.nodeTimeout) + time.Millisecond
}

// until returns the end of a lease in the time of the history. If ValidUntil has not changed, it
// returns the same time as before: a later suspend does not change the end.
func (c *client) until(token string, validUntil, sent time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if known, ok := c.leaseEnds[token]; ok && validUntil.Equal(known.validUntil) {
		return known.at
	}
	end := leaseEnd{validUntil, c.run.historyTime(validUntil, sent)}
	if c.leaseEnds == nil {
		c.leaseEnds = make(map[string]leaseEnd)
	}
	c.leaseEnds[token] = end
	return end.at
}

// A leaseEnd is a lease's ValidUntil and the corresponding time of the history.
type leaseEnd struct {
	validUntil time.Time
	at         time.Duration
}

// onExtended is a hook that records automatic extensions.
func (c *client) onExtended(e distlock.Event) {
	if e.TTL%(2*time.Millisecond) != 0 {
		return // extend records explicit extensions
	}
	now := c.run.net.now()
	c.record(chaos.Op{
		Kind: chaos.OpRenew, Key: e.Key, Token: e.Token, Start: now - e.Elapsed,
		TTL: e.TTL, Until: c.until(e.Token, e.ValidUntil, time.Now().Add(-e.Elapsed)),
	}, e.Err, 0)
}
