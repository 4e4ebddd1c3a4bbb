// Package wake tells the waiting callers of this process when a lock is released on one node. The node keeps a queue
// of the waiting processes for each key, and a release publishes a message to the first of them. This package holds
// the Redis subscription for those messages, and keeps the process in the queues.
//
// It runs no script itself and knows no lease, so a mistake here can delay a caller, but cannot grant a lock.
package wake

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// Queues changes a node's queues of waiting processes. Neither method waits for the node.
type Queues interface {
	// Enqueue adds entry to the queue of req.Key, as a process that has waited for the given time. answer gets Granted if
	// the process should try to get the lock, and Refused if it is in the queue. With Refused, storedKey is the name that
	// the client's hooks have given the key.
	Enqueue(ctx context.Context, req *backend.AwaitRequest, entry string, waited time.Duration,
		answer func(outcome backend.Outcome, storedKey string))

	// PassOn notifies the next process in the queue of key, if the lock is free. token has released it.
	PassOn(ctx context.Context, key, token string)
}

// A Subscriber has what this process waits for at one node. One Redis subscription serves all keys. It
// is opened when there is a key to wait for, and closed when there has been none for a second.
type Subscriber struct {
	client *transport.Client
	queues Queues
	entry  string // of this process in the queues of waiting processes: see scripts/lib/queue.lua
	ctx    context.Context
	cancel context.CancelFunc
	work   sync.WaitGroup

	mu      sync.Mutex
	byKey   map[string]*Subscription
	renamed map[string]*Subscription // by the name that a hook of the client gave the key
	latest  *Subscription            // its context and prefix serve for keys that nobody waits for
	running bool                     // the goroutine that receives
	live    bool                     // subscribed: the node can notify this process
}

// A Subscription waits for the release of one lock.
type Subscription struct {
	of     *Subscriber
	req    *backend.AwaitRequest // its Key, NodeTimeout, and in TTL how long the node keeps the queue
	since  clock.Instant
	notify func(token string)
	ctx    context.Context // only its values count

	// of.mu guards these fields.
	storedKey   string        // as notifications name the key
	queuedUntil clock.Instant // until then, the process counts on its entry in the node's queue
	notified    bool          // see WasNotified
}

const (
	receiveTick    = time.Second            // how often a quiet subscription is looked after
	pingAfter      = 3                      // ticks without a message before a PING
	reconnectDelay = 100 * time.Millisecond // after the first failure; it doubles
	maxReconnect   = 2 * time.Second        // the longest delay
)

// NewSubscriber returns a Subscriber. It sends nothing.
func NewSubscriber(client *transport.Client, queues Queues) *Subscriber {
	s := &Subscriber{client: client, queues: queues, byKey: make(map[string]*Subscription), renamed: make(map[string]*Subscription)}
	s.entry = "p" + scripts.ChannelPrefix + uuid.NewString()
	if client.Kind == transport.Cluster {
		s.entry = "c" + s.entry[1:]
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// CanNotify reports whether the node can notify processes: not behind a Ring, nor behind a client of
// an unknown kind.
func (s *Subscriber) CanNotify() bool {
	return s.client.Kind != transport.Ring && s.client.Kind != transport.Unknown
}

// Subscribe calls notify when req.Key is released on this node, with the token that was released, and
// with "" when the lock is free or a notification may have been missed. It does so from other
// goroutines, until Stop is called. It returns nil if the node cannot notify.
func (s *Subscriber) Subscribe(req *backend.AwaitRequest, notify func(token string)) *Subscription {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.CanNotify() || s.ctx.Err() != nil {
		return nil
	}
	sub := &Subscription{
		of: s, req: req, since: clock.Now().Add(-req.CallerWaited), notify: notify, ctx: s.ctx, storedKey: req.Key,
	}
	if req.Values != nil {
		sub.ctx = req.Values
	}
	if previous := s.byKey[req.Key]; previous != nil && previous.storedKey == req.Key {
		sub.queuedUntil, sub.notified = previous.queuedUntil, previous.notified
		if previous.req.Permits != req.Permits {
			sub.queuedUntil = 0 // the entry in the node's queue has the previous limit
		}
	}
	s.byKey[req.Key], s.latest = sub, sub
	if !s.running {
		s.running = true
		s.work.Go(s.run) // Close waits for it
	}
	return sub
}

// Stop ends the subscription. A later notification of its key is passed on to the next process.
func (sub *Subscription) Stop() {
	if sub == nil {
		return
	}
	sub.of.mu.Lock()
	defer sub.of.mu.Unlock()
	if sub.of.byKey[sub.req.Key] == sub {
		delete(sub.of.byKey, sub.req.Key)
	}
	if sub.of.renamed[sub.storedKey] == sub {
		delete(sub.of.renamed, sub.storedKey)
	}
}

// rename notes the name that the server has for the key, and reports whether that is news.
func (sub *Subscription) rename(storedKey string) bool {
	s := sub.of
	s.mu.Lock()
	defer s.mu.Unlock()
	if storedKey == sub.req.Key || sub.storedKey != sub.req.Key || s.byKey[sub.req.Key] != sub {
		return false
	}
	sub.storedKey, s.renamed[storedKey] = storedKey, sub
	return true
}

// Notify tells the subscription of key, if there is one, that token has released the lock.
func (s *Subscriber) Notify(key, token string) {
	s.mu.Lock()
	sub := s.byKey[key]
	s.mu.Unlock()
	if sub != nil {
		sub.notify(token)
	}
}

// run keeps the process subscribed while there is a key to wait for.
func (s *Subscriber) run() {
	delay := reconnectDelay
	for s.isNeeded() {
		began := time.Now()
		err := s.receive()
		s.setLive(false)
		if err == nil {
			continue
		}
		s.client.ReloadSlots() // the node that it was connected to may have failed
		if time.Since(began) > maxReconnect {
			delay = reconnectDelay
		}
		select {
		case <-time.After(delay):
		case <-s.ctx.Done():
		}
		delay = min(2*delay, maxReconnect)
	}
}

// isNeeded reports whether there is a key to wait for. If not, the goroutine must end.
func (s *Subscriber) isNeeded() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running = len(s.byKey) > 0 && s.ctx.Err() == nil
	return s.running
}

func (s *Subscriber) setLive(live bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.live = live
}

// receive subscribes and handles messages. It returns nil once there has been no key for a tick.
func (s *Subscriber) receive() error {
	channel := s.entry[1:]
	pubsub, err := s.client.PubSub(s.ctx, channel)
	if err != nil {
		return err
	}
	stop := context.AfterFunc(s.ctx, func() { _ = pubsub.Close() }) // ends ReceiveTimeout
	defer stop()
	defer func() { _ = pubsub.Close() }() // a second time does no harm
	if err := pubsub.Subscribe(s.ctx, channel); err != nil {
		return err
	}
	for quiet, unused := 0, false; ; {
		message, err := pubsub.ReceiveTimeout(s.ctx, receiveTick)
		switch {
		case err == nil:
			quiet = 0
			s.handle(message)
		case !errors.Is(err, os.ErrDeadlineExceeded) || s.ctx.Err() != nil:
			return err
		case s.hasNoKey():
			if unused {
				return nil
			}
			unused = true
			continue
		case quiet == 2*pingAfter:
			return err // the PING has not been answered
		default:
			if quiet++; quiet == pingAfter {
				if err := pubsub.Ping(s.ctx); err != nil {
					return err
				}
			}
		}
		unused = false
	}
}

func (s *Subscriber) hasNoKey() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.byKey) == 0
}

func (s *Subscriber) handle(message any) {
	switch m := message.(type) {
	case *redis.Subscription:
		s.setLive(true)
		for _, sub := range s.oldestFirst() {
			sub.Enqueue()
		}
	case *redis.Message:
		token, key, _ := strings.Cut(m.Payload, " ")
		s.mu.Lock()
		sub, latest := cmp.Or(s.renamed[key], s.byKey[key]), s.latest
		key, samePrefix := strings.CutPrefix(key, strings.TrimSuffix(latest.storedKey, latest.req.Key))
		if sub != nil {
			sub.queuedUntil, sub.notified = 0, true
		}
		s.mu.Unlock()
		if sub != nil {
			sub.notify(token)
		} else if key != "" && samePrefix {
			// This process waits no longer: the next one in the queue must know.
			s.queues.PassOn(latest.ctx, key, token)
		}
	}
}

func (s *Subscriber) oldestFirst() []*Subscription {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]*Subscription, 0, len(s.byKey))
	for _, sub := range s.byKey {
		all = append(all, sub)
	}
	slices.SortFunc(all, func(a, b *Subscription) int {
		return cmp.Or(cmp.Compare(a.since, b.since), strings.Compare(a.req.Key, b.req.Key))
	})
	return all
}

// Close ends all subscriptions. It waits for them, for the time given: go-redis may be connecting to a server
// that hangs.
func (s *Subscriber) Close(within time.Duration) {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	ended := make(chan struct{})
	go func() { // ends when go-redis gives up
		s.work.Wait()
		close(ended)
	}()
	timer := time.NewTimer(within)
	defer timer.Stop()
	select {
	case <-ended:
	case <-timer.C:
	}
}
