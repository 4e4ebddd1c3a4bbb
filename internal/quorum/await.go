package quorum

import (
	"slices"
	"sync"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node/wake"
)

// A wakeQuorum turns the nodes' notifications into one wake-up: when a majority has notified of the same
// release, or says that the lock is free. If fewer do, the lock may still be free, because queues
// differ from node to node. So all nodes are asked a moment later.
type wakeQuorum struct {
	needed int // a majority of the nodes
	wake   func(released bool)
	ask    func() // has each node say whether the lock is free

	// recheck means that the nodes cannot say so. The waiter is woken instead.
	recheck bool

	mu       sync.Mutex
	notified map[string]int // how many nodes have notified of each token's release; their orders differ
	free     int            // how many say that the lock is free, since they were last asked
	timer    *time.Timer
	fallback *time.Timer
	stopped  bool
}

const (
	majorityTime = 2 * time.Millisecond // how long a majority may take: some round trips on a local network
	maxReleases  = 64                   // bounds the memory of a long wait; beyond it, the counts start anew
)

// onNotify handles a node's notification: the lock was released by token, or is free if that is "".
func (w *wakeQuorum) onNotify(token string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopped {
		return
	}
	if w.needed == 1 { // nothing to count
		w.wake(token != "")
		return
	}
	if token == "" {
		if w.free++; w.free == w.needed {
			w.wake(false)
		}
		return
	}
	if w.notified == nil || len(w.notified) >= maxReleases {
		w.notified = make(map[string]int)
	}
	w.notified[token]++
	switch count := w.notified[token]; {
	case count == w.needed:
		w.stopTimer()
		w.wake(true)
	case count < w.needed && w.timer == nil:
		w.timer = time.AfterFunc(majorityTime, w.onTimer)
	}
}

// stopTimer must be called with mu locked.
func (w *wakeQuorum) stopTimer() {
	if w.timer != nil {
		w.timer.Stop()
		w.timer = nil
	}
}

func (w *wakeQuorum) onTimer() {
	w.mu.Lock()
	due := w.timer != nil && !w.stopped
	w.timer, w.free = nil, 0
	w.mu.Unlock()
	switch {
	case due && w.recheck:
		w.wake(true)
	case due:
		w.ask()
	}
}

// fallBack wakes the waiter after d, unless a majority of the nodes can notify it by then.
func (w *wakeQuorum) fallBack(d time.Duration, subs []*wake.Subscription) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.fallback = time.AfterFunc(d, func() {
		if unable := slices.DeleteFunc(slices.Clone(subs), (*wake.Subscription).CanBeNotified); len(subs)-len(unable) < w.needed {
			w.wake(false)
		}
	})
}

func (w *wakeQuorum) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopped = true
	w.stopTimer()
	if w.fallback != nil {
		w.fallback.Stop()
	}
}

// Await implements [backend.Store].
func (s *Store) Await(req backend.AwaitRequest) (stop func()) {
	w := &wakeQuorum{needed: majority.Of(len(s.nodes)), wake: req.OnWake, recheck: req.Recheck}
	subs := make([]*wake.Subscription, len(s.nodes))
	w.ask = func() {
		for _, sub := range subs {
			sub.Enqueue()
		}
	}
	w.mu.Lock() // no notification counts before all subscriptions exist
	for i, n := range s.nodes {
		subs[i] = n.Subscribe(&req, w.onNotify)
	}
	w.mu.Unlock()
	missing := slices.DeleteFunc(slices.Clone(subs), (*wake.Subscription).IsQueued)
	switch {
	case req.Yields: // the attempt enters the queues
	case len(subs)-len(missing) < w.needed, slices.ContainsFunc(missing, (*wake.Subscription).WasNotified):
		w.ask() // the lock may be free, and only a majority can say so
	default:
		for _, sub := range missing {
			sub.Enqueue()
		}
	}
	if req.Fallback > 0 {
		w.fallBack(req.Fallback, subs)
	}
	return func() {
		w.stop()
		for _, sub := range subs {
			sub.Stop()
		}
	}
}
