package distlock

import (
	"context"
	"sync"
	"time"

	"github.com/lilith/distlock/internal/retry"
)

// Close stops acquiring locks, so that waiters and later calls fail with [ErrClosed]. At a
// shutdown, first cancel the contexts of your calls, then call Close, and then close the Redis
// clients. Otherwise a lock may stay until its TTL is over, and a job of Once may run again.
//
// Close waits up to two seconds for:
//
//   - calls whose context is cancelled, so that they can stop their work and release their locks
//   - requests in flight
//   - releases that have failed and are being repeated
//
// Close does not release a lock whose work goes on, and does not wait for that work. Handles stay
// usable, and their leases are renewed until you release them.
//
// Close returns an error if requests are still in flight at the end. It does not report requests to
// a hung node, which end when the client times out or is closed. Nor does it report work that is
// still stopping, so nil does not mean that every lock is free. Calling Close again returns nil.
//
// A hook, or the work under a lock, may call Close. If the context of the surrounding call is
// cancelled, or that call is acquiring several keys, Close waits for it until Close times out. The
// call releases its locks afterwards.
func (l *Locker) Close() error {
	if !l.closing.CompareAndSwap(false, true) {
		<-l.closed // not sync.Once, which would stop the time of a testing/synctest bubble
		return nil
	}
	defer close(l.closed)
	began := time.Now()
	l.close(ErrClosed)
	l.calls.wait(retry.CloseTimeOfCalls)
	return l.store.Close(began.Add(retry.CloseTime))
}

func (l *Locker) isClosed() bool { return l.open.Err() != nil }

// calls counts what is running in a Locker, by the Done channel of its context. Close waits for all whose
// context has ended. A request that may leave a key behind enters with Locker.open, so it is among them.
type calls struct {
	mu     sync.Mutex
	byDone map[<-chan struct{}]int
	left   chan struct{} // see ending
}

// enter counts a call until leave gets the result. ctx may be nil.
func (c *calls) enter(ctx context.Context) (done <-chan struct{}) {
	if ctx != nil {
		done = ctx.Done()
	}
	c.add(done, 1)
	return done
}

func (c *calls) leave(done <-chan struct{}) { c.add(done, -1) }

func (c *calls) add(done <-chan struct{}, n int) {
	if done == nil {
		return // it never ends
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byDone == nil {
		c.byDone = make(map[<-chan struct{}]int)
	}
	if c.byDone[done] += n; c.byDone[done] == 0 {
		if delete(c.byDone, done); c.left != nil {
			close(c.left)
			c.left = nil
		}
	}
}

// wait returns when no call is left whose context has ended, or after the given time.
func (c *calls) wait(limit time.Duration) {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for left := c.ending(); left != nil; left = c.ending() {
		select {
		case <-left:
		case <-timer.C:
			return
		}
	}
}

// ending returns a channel that is closed when a call leaves, or nil if no call's context has ended.
func (c *calls) ending() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	for done := range c.byDone {
		select {
		case <-done:
			c.left = make(chan struct{})
			return c.left
		default:
		}
	}
	return nil
}
