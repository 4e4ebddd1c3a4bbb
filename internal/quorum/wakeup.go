package quorum

import (
	"slices"
	"sync"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/node/wake"
)

// A wakeup merges the notifications of all nodes for one waiter. The waiter is woken when a majority
// has notified it of the same release, or has told it that the lock is free. Waking it at the first
// notification would waste an attempt, because the release may not have reached the other nodes yet.
//
// A majority may never notify, although the lock is free. Each node notifies only the first process
// in its own queue, and the queues may differ. For example, three nodes may notify three different
// processes. So if a notification is not joined by a majority within majorityTime, the waiter asks
// all nodes whether the lock is free.
type wakeup struct {
	needed int                 // a majority of the nodes
	wake   func(released bool) // see backend.AwaitRequest.OnWake
	ask    func()              // makes each node queue this process, or notify it that the lock is free

	// recheck means that a node cannot tell whether the lock is free, as with permits and readers.
	// After majorityTime, the waiter is then woken instead, and finds that out with an attempt.
	recheck bool

	mu       sync.Mutex
	notified map[string]int // how many nodes have notified of the release of each token
	free     int            // how many nodes have found the lock free since the last onTimer
	timer    *time.Timer    // calls onTimer; nil unless a notification is waiting for a majority
	backup   *time.Timer    // see setBackupTimer
	stopped  bool
}

const (
	majorityTime = 2 * time.Millisecond // several round trips on a local network
	maxReleases  = 64                   // limits notified in a long wait; when it is full, it is cleared
)

// onNotify handles the notification of one node. token is that of the lease which was released, or ""
// if the node has found the lock free. Releases are counted by token, because the nodes may report
// several of them in different orders.
func (w *wakeup) onNotify(token string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopped {
		return
	}
	if w.needed == 1 { // A lone node is its own majority.
		w.wake(token != "")
		return
	}
	if token == "" {
		w.free++
		if w.free == w.needed {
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

// stopTimer cancels onTimer. The caller holds the mutex.
func (w *wakeup) stopTimer() {
	if w.timer != nil {
		w.timer.Stop()
		w.timer = nil
	}
}

// onTimer runs when only a minority has notified of a release within majorityTime.
func (w *wakeup) onTimer() {
	w.mu.Lock()
	due := w.timer != nil && !w.stopped // stopTimer may have come too late to prevent this call.
	w.timer, w.free = nil, 0
	w.mu.Unlock()
	switch {
	case due && w.recheck:
		w.wake(true)
	case due:
		w.ask()
	}
}

// setBackupTimer wakes the waiter after d, unless a majority of the nodes is able to notify it by
// then. The waiter has put off its next attempt, and must not rely on subscriptions that have failed.
func (w *wakeup) setBackupTimer(d time.Duration, subs []*wake.Subscription) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.backup = time.AfterFunc(d, func() {
		unable := slices.DeleteFunc(slices.Clone(subs), (*wake.Subscription).CanBeNotified)
		if len(subs)-len(unable) < w.needed {
			w.wake(false)
		}
	})
}

// stop cancels the timers, and makes w ignore further notifications.
func (w *wakeup) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopped = true
	w.stopTimer()
	if w.backup != nil {
		w.backup.Stop()
	}
}

// Await implements [backend.Store]. It subscribes on every node, and enters this process into the
// nodes' queues of waiters. The entries of an earlier Await or attempt may still be there.
func (s *Store) Await(req backend.AwaitRequest) (stop func()) {
	w := &wakeup{needed: majority.Of(len(s.nodes)), wake: req.OnWake, recheck: req.Recheck}
	subs := make([]*wake.Subscription, len(s.nodes))
	w.ask = func() {
		for _, sub := range subs {
			sub.Enqueue()
		}
	}
	w.mu.Lock() // A notification can lead to w.ask, so hold it back until subs is complete.
	for i, n := range s.nodes {
		subs[i] = n.Subscribe(&req, w.onNotify)
	}
	w.mu.Unlock()
	unqueued := slices.DeleteFunc(slices.Clone(subs), (*wake.Subscription).IsQueued)
	switch {
	case req.Yields:
		// The attempt that follows at once enters the queues itself.
	case len(subs)-len(unqueued) < w.needed, slices.ContainsFunc(unqueued, (*wake.Subscription).WasNotified):
		// A release may have been missed. It takes a majority to say that the lock is free, so ask the
		// nodes that still have the entry too.
		w.ask()
	default:
		for _, sub := range unqueued {
			sub.Enqueue()
		}
	}
	if req.BackupDelay > 0 {
		w.setBackupTimer(req.BackupDelay, subs)
	}
	return func() {
		w.stop()
		for _, sub := range subs {
			sub.Stop()
		}
	}
}
