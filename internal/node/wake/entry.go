package wake

import (
	"context"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/transport"
)

// This file keeps the entry of a subscribed process in the node's queue of waiters for a key.

// A process counts on its entry unless it learns of its removal. In case a notification was lost, it enters
// again after half of the time that it has waited, within these limits. So a long wait costs little.
const minTrust, maxTrust = 250 * time.Millisecond, 10 * time.Second

// Enqueue enters this process into the node's queue for the key, and notifies it at once if the lock is
// free. It does not wait. Until the process is subscribed it does nothing, as subscribing enqueues all.
func (sub *Subscription) Enqueue() {
	if sub == nil {
		return
	}
	s := sub.of
	s.mu.Lock()
	useful := s.live && s.byKey[sub.req.Key] == sub
	if useful {
		sub.trustEntry()
	}
	s.mu.Unlock()
	if !useful {
		return
	}
	s.queues.Enqueue(sub.ctx, sub.req, s.entry, clock.Since(sub.since), func(outcome backend.Outcome, storedKey string) {
		if outcome != backend.Refused {
			s.DistrustEntry(sub.req.Key)
		}
		if outcome == backend.Granted {
			s.onFree(sub.ctx, sub.req.Key)
		} else if outcome == backend.Refused && sub.rename(storedKey) {
			sub.Enqueue() // a notification under that name may have been missed
		}
	})
}

// IsQueued reports whether the process has entered the node's queue a short time ago, and nothing is known
// to have removed it. Enqueue would change nothing then.
func (sub *Subscription) IsQueued() bool {
	if sub == nil {
		return false
	}
	sub.of.mu.Lock()
	defer sub.of.mu.Unlock()
	return clock.Now().Before(sub.queuedUntil)
}

// CanBeNotified reports whether the process is subscribed, and has been notified or counts on its entry. On a
// Cluster it cannot count on that: a process that has given up and exited uses up the next notification.
func (sub *Subscription) CanBeNotified() bool {
	if sub == nil {
		return false
	}
	sub.of.mu.Lock()
	defer sub.of.mu.Unlock()
	return sub.notified || sub.of.live && sub.queuedUntil != 0 && sub.of.client.Kind != transport.Cluster
}

// WasNotified reports whether the node has said that the lock is free, since the process last entered its queue.
func (sub *Subscription) WasNotified() bool {
	if sub == nil {
		return false
	}
	sub.of.mu.Lock()
	defer sub.of.mu.Unlock()
	return sub.notified
}

// trustEntry is called with of.mu held when an entry is sent. At the answer it would be too late, because a
// notification may overtake that.
func (sub *Subscription) trustEntry() {
	sub.queuedUntil, sub.notified = clock.Now().Add(min(max(clock.Since(sub.since)/2, minTrust), maxTrust)), false
}

// BeginEntry returns the subscription of key if an acquisition should enter the process into the node's
// queue, and otherwise nil. From now on the process counts on that entry, as after Enqueue.
//
// The attempt after a notification will likely be granted, so it is a plain one, which costs the node less.
func (s *Subscriber) BeginEntry(key string) *Subscription {
	s.mu.Lock()
	defer s.mu.Unlock()
	sub := s.byKey[key]
	if sub == nil || !s.live || sub.req.Recheck || sub.notified || clock.Now().Before(sub.queuedUntil) {
		return nil
	}
	sub.trustEntry()
	return sub
}

// Place returns what decides the place of this process in the node's queue: its request, its entry, and how long it has
// waited.
func (sub *Subscription) Place() (req *backend.AwaitRequest, entry string, waited time.Duration) {
	return sub.req, sub.of.entry, clock.Since(sub.since)
}

// DistrustEntry notes that the node's queue for key may lack this process.
func (s *Subscriber) DistrustEntry(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if sub := s.byKey[key]; sub != nil {
		sub.queuedUntil = 0
	}
}

// onFree handles an Enqueue that has found key free. It wakes the current subscription, which may be newer than the
// one that asked. If the process waits no longer, it passes the turn on: its entry is first in the node's queue, and
// would make the next process wait.
func (s *Subscriber) onFree(ctx context.Context, key string) {
	s.mu.Lock()
	sub := s.byKey[key]
	if sub != nil {
		sub.notified = true
	}
	s.mu.Unlock()
	if sub != nil {
		sub.notify("")
	} else if s.ctx.Err() == nil {
		s.queues.PassOn(ctx, key, "")
	}
}

// OwnEntry returns this process's entry in the node's queues, or "" if it can have none.
func (s *Subscriber) OwnEntry() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.running {
		return ""
	}
	return s.entry
}
