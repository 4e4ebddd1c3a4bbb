package sim

import (
	"context"
	"io"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/lilith/distlock/internal/rig/twin"
)

// A subscription is a connection on which a node notifies a client of releases. Data arrives in the
// order in which it was sent.
type subscription struct {
	wire   *twin.Wire
	client *client
	node   *node

	lastRead                     time.Time     // when the client last read
	requestArrival, replyArrival time.Duration // arrival of the last command and of the last reply
	halfOpen                     bool          // no data passes, but the connection looks established
}

// subscribe opens a connection.
func (n *network) subscribe(_ context.Context, c *client, to *node) (net.Conn, error) {
	c.waitUnpausedFor(to)
	switch {
	case c.isDead():
		return nil, net.ErrClosed
	case to.refuses():
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	s := &subscription{client: c, node: to}
	post := func(words []string) {
		r := &request{client: c, node: to, subscription: s}
		for _, word := range words {
			r.args = append(r.args, word)
		}
		if !c.isDead() {
			n.post(r)
		}
	}
	s.wire = twin.NewWire(post, func() { post(nil) }, func() {
		c.waitUnpausedFor(to)
		if s.lastRead.Equal(time.Now()) { // two messages must not be read at the same instant
			time.Sleep(time.Duration(100 + to.index))
		}
		s.lastRead = time.Now()
	})
	to.mu.Lock()
	defer to.mu.Unlock()
	to.subscriptions = append(to.subscriptions, s)
	return s.wire, nil
}

// sendCommand schedules the arrival of a command on a subscription.
func (n *network) sendCommand(r *request) {
	s := r.subscription
	s.requestArrival = max(s.requestArrival, time.Since(n.began)+n.latency(r.client))
	n.schedule(s.requestArrival-time.Since(n.began), func() { s.node.receiveCommand(r) })
	if n.rand.IntN(1000) < n.faultRate/5 {
		n.schedule(n.latency(r.client), func() { s.node.closeSubscription(s, io.EOF) })
	}
}

// receiveCommand handles the arrival of a command on a subscription. A request without arguments
// closes the connection.
func (d *node) receiveCommand(r *request) {
	s := r.subscription
	down, frozen, t := d.state()
	switch {
	case down, t.Refuse:
		d.closeSubscription(s, syscall.ECONNRESET)
	case s.halfOpen, t.DropRequests, s.client.isolated.Load():
	case frozen:
		d.mu.Lock()
		d.backlog = append(d.backlog, func() { d.receiveCommand(r) })
		d.mu.Unlock()
	case r.args == nil:
		d.closeSubscription(s, net.ErrClosed)
	default:
		words := make([]string, len(r.args))
		for i := range words {
			words[i], _ = r.args[i].(string)
		}
		d.push(s, s.wire.Carry(words))
	}
}

// push sends text to the client of a subscription.
func (d *node) push(s *subscription, text string) {
	_, _, t := d.state()
	if s.halfOpen || t.DropReplies || s.client.isolated.Load() {
		return
	}
	n := d.net
	s.replyArrival = max(s.replyArrival, time.Since(n.began)+n.latency(s.client)+t.Delay)
	n.schedule(s.replyArrival-time.Since(n.began), func() {
		if _, _, now := d.state(); !now.DropReplies && !s.halfOpen && !s.client.isolated.Load() {
			s.wire.Deliver(text)
		}
	})
}

// publish sends a message to all subscribers of a channel. It returns their number, including those
// whose connections are dead.
func (d *node) publish(channel, message string) int {
	d.mu.Lock()
	all := slices.Clone(d.subscriptions)
	d.mu.Unlock()
	receivers := 0
	for _, s := range all {
		if s.wire.Hears(channel) {
			d.push(s, twin.Message(channel, message))
			receivers++
			d.net.notifications++
		}
	}
	return receivers
}

// closeSubscription closes a subscription with the given error.
func (d *node) closeSubscription(s *subscription, err error) {
	d.mu.Lock()
	d.subscriptions = slices.DeleteFunc(d.subscriptions, func(o *subscription) bool { return o == s })
	d.mu.Unlock()
	s.wire.Break(err)
}

// closeSubscriptions closes all subscriptions, or only those of one client.
func (d *node) closeSubscriptions(of *client, err error) {
	d.mu.Lock()
	all := slices.Clone(d.subscriptions)
	d.mu.Unlock()
	for _, s := range all {
		if of == nil || s.client == of {
			d.closeSubscription(s, err)
		}
	}
}
