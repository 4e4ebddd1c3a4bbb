package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/effect"
	"github.com/lilith/distlock/internal/scripts"
)

// A redisServer is the server of a node: internal/rig/twin or miniredis. now is the time on the node's
// clock.
type redisServer interface {
	do(now time.Duration, args []any) (any, error)
	restart(now time.Duration, with chaos.Memory) error
	remember(now time.Duration) error
	setCondition(c chaos.Condition) error
	keys(now time.Duration) []history.Sighting // with their TTLs
	close()
}

// A node is a Redis server with a clock and a network. It implements [chaos.Node]. Only events use
// the fields that mu does not guard.
type node struct {
	net    *network
	name   string
	index  int
	server redisServer
	board  effect.Board

	// The clock showed zero at the time since of the history, and has run at rate since then.
	zero, since time.Duration
	rate, drift float64 // drift is the rate without a fault
	synced      bool

	mu          sync.Mutex
	down        bool
	frozen      bool
	trouble     chaos.Trouble
	backlog     []func()         // requests received while frozen
	reconnected map[*client]bool // clients with a new connection; nil if none was half-open

	subscriptions []*subscription
}

const maxFirstOffset = 2 * time.Second

// newNode returns a node without a server. Its clock is off by up to maxFirstOffset, and drifts by
// less than half of what DriftFactor allows.
func newNode(n *network, index int, r *rand.Rand) *node {
	d := &node{
		net: n, index: index, name: fmt.Sprintf("node-%d", index+1),
		zero:  time.Duration(n.began.UnixNano()) + between(r, 0, 2*maxFirstOffset) - maxFirstOffset,
		drift: 1 + 0.004*(2*r.Float64()-1),
	}
	d.rate = d.drift
	return d
}

// maxClockOffset bounds the error of a synced clock. A time server would ensure that.
const maxClockOffset = 25 * time.Minute

// syncClock makes the clock behave as if a time server set it.
func (d *node) syncClock() {
	d.synced = true
	d.drift = 1 + (d.drift-1)/1000
	d.rate = d.drift
}

// clock returns the time on the node's clock, since the Unix epoch.
func (d *node) clock() time.Duration {
	return d.zero + time.Duration(float64(d.net.now()-d.since)*d.rate)
}

// Name implements [chaos.Node].
func (d *node) Name() string { return d.name }

// Board returns the faults that are in effect.
func (d *node) Board() *effect.Board { return &d.board }

// refuses reports whether a connection to the node would be refused.
func (d *node) refuses() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.down || d.trouble.Refuse
}

// state returns the state of the node and its network.
func (d *node) state() (down, frozen bool, t chaos.Trouble) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.down, d.frozen, d.trouble
}

// receive handles the arrival of a request.
func (d *node) receive(r *request) {
	down, frozen, t := d.state()
	switch {
	case down, t.Refuse:
		r.deliver(reply{err: syscall.ECONNRESET})
	case t.DropRequests, r.client.isolated.Load(), d.onHalfOpen(r.client):
	case frozen:
		d.mu.Lock()
		d.backlog = append(d.backlog, func() { d.execute(r) })
		d.mu.Unlock()
	default:
		d.execute(r)
	}
}

// execute executes a request and sends the reply.
func (d *node) execute(r *request) {
	value, err := d.server.do(d.clock(), r.args)
	if r.args[1] == scripts.HandOver.SHA() {
		d.net.handOvers++
	}
	_, _, t := d.state()
	if t.DropReplies {
		return
	}
	a := reply{value, err}
	isWatch := r.args[1] == scripts.Watch.SHA() || r.args[1] == scripts.Watch.Source() // see proxy.IsWatch
	if hasCount := t.LoseReplies > 0 || t.CutReplies > 0; hasCount && !isWatch {
		d.mu.Lock()
		if t.LoseReplies > 0 {
			d.trouble.LoseReplies--
		} else {
			d.trouble.CutReplies--
		}
		d.mu.Unlock()
		if _, _, rest := d.state(); rest == (chaos.Trouble{}) {
			d.board.End(effect.Network)
		}
		a = reply{err: io.EOF}
	}
	d.net.schedule(d.net.latency(r.client)+t.Delay, func() {
		if _, _, now := d.state(); !now.DropReplies && !r.client.isolated.Load() {
			r.deliver(a)
		}
	})
}

var errDown = errors.New("the node is down")

// Crash implements [chaos.Node].
func (d *node) Crash(context.Context) error {
	if down, _, _ := d.state(); down {
		return errDown
	}
	d.mu.Lock()
	d.down, d.frozen, d.backlog = true, false, nil
	d.mu.Unlock()
	d.closeSubscriptions(nil, io.EOF)
	return nil
}

// Start implements [chaos.Node].
func (d *node) Start(_ context.Context, with chaos.Memory) error {
	if err := d.server.restart(d.clock(), with); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.down = false
	return nil
}

// Remember implements [chaos.Node].
func (d *node) Remember(context.Context) error { return d.server.remember(d.clock()) }

// Freeze implements [chaos.Node].
func (d *node) Freeze(context.Context) error {
	if down, _, _ := d.state(); down {
		return errDown
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.frozen = true
	return nil
}

// Thaw implements [chaos.Node]. The node executes the requests that it received while frozen, even
// if their clients no longer wait.
func (d *node) Thaw(context.Context) error {
	d.mu.Lock()
	backlog := d.backlog
	d.frozen, d.backlog = false, nil
	d.mu.Unlock()
	for i, execute := range backlog {
		d.net.schedule(time.Duration(i)*10*time.Microsecond, execute)
	}
	return nil
}

// Trouble implements [chaos.Node].
func (d *node) Trouble(_ context.Context, t chaos.Trouble) error {
	d.mu.Lock()
	d.trouble, d.reconnected = t, nil
	if t.HalfOpen {
		d.reconnected = make(map[*client]bool)
		for _, s := range d.subscriptions {
			s.halfOpen = true
		}
	}
	d.mu.Unlock()
	if t.Refuse {
		d.closeSubscriptions(nil, syscall.ECONNRESET)
	}
	return nil
}

// onHalfOpen reports whether c's request is lost because its connection is half-open. The client
// notices by the timeout, so its next request uses a new connection.
func (d *node) onHalfOpen(c *client) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.reconnected == nil || d.reconnected[c] {
		return false
	}
	d.reconnected[c] = true
	return true
}

// JumpClock implements [chaos.Node].
func (d *node) JumpClock(_ context.Context, by time.Duration) error {
	if d.synced {
		off := d.clock() - time.Duration(d.net.began.UnixNano()) - d.net.now()
		by = max(-maxClockOffset, min(off+by, maxClockOffset)) - off
	}
	d.zero += by
	return nil
}

// RateClock implements [chaos.Node].
func (d *node) RateClock(_ context.Context, rate float64) error {
	if d.synced && (rate < 0.9 || rate > 1.1) {
		return chaos.ErrUnsupported // the clock would soon be off by hours
	}
	d.zero, d.since = d.clock(), d.net.now()
	d.rate = rate * d.drift
	return nil
}

// Suffer implements [chaos.Node].
func (d *node) Suffer(_ context.Context, c chaos.Condition) error { return d.server.setCondition(c) }

// Do implements [chaos.Node].
func (d *node) Do(_ context.Context, args ...any) (any, error) {
	if down, _, _ := d.state(); down {
		return nil, syscall.ECONNREFUSED
	}
	value, err := d.server.do(d.clock(), args)
	if err == redis.Nil { //nolint:errorlint // the servers do not wrap it
		err = nil
	}
	return value, err
}

// sightings returns the node's keys.
func (d *node) sightings() []history.Sighting {
	found := d.server.keys(d.clock())
	for i := range found {
		found[i].Node, found[i].At = d.name, d.net.now()
	}
	return found
}
