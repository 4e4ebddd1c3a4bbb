package features

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/internal/advice/finding"
	"github.com/lilith/distlock/internal/scripts"
)

// This file has the trials in which one Locker waits for the other.

// offer sends a value from a hook, which must not block.
func offer[T any](to chan<- T, value T) {
	select {
	case to <- value:
	default:
	}
}

// receive returns the next error from a channel, or that of ctx.
func receive(ctx context.Context, from <-chan error) error {
	select {
	case err := <-from:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// tryNotifications gives a waiter a backoff of seconds. If it gets the lock before that is over, it was woken.
func tryNotifications(t *trial) verdict {
	polls := verdict{Limited, "waiters poll"}
	var backoffs atomic.Int64
	var nextPoll atomic.Pointer[time.Time]
	cfg := t.cfg
	cfg.RetryDelay, cfg.MaxRetryDelay = t.limit*3/5, t.limit*3/5
	cfg.Trace = &distlock.Trace{Waiting: func(e distlock.Event) {
		nextPoll.Store(new(time.Now().Add(e.Delay * 9 / 10))) // The timer may have started before the hook.
		backoffs.Add(1)
	}}
	waiter, h := t.newLocker(1, cfg), t.acquire(t.a)
	if !t.goesOn() {
		return verdict{}
	}
	ctx, cancel := context.WithCancel(t.ctx)
	var wait sync.WaitGroup
	defer wait.Wait()
	defer cancel()
	var next *distlock.Handle
	result := make(chan error, 1)
	wait.Go(func() {
		var err error
		next, err = waiter.Acquire(ctx, t.key, distlock.WithWait(t.limit))
		result <- err
	})

	// A waiter that subscribes after the release finds the lock free, and needs no notification.
	for !t.isQueued() {
		if backoffs.Load() > 1 {
			return polls
		}
		select {
		case err := <-result:
			t.requireHeld(err, secondOwner)
			return polls
		case <-time.After(10*time.Millisecond + t.limit/500):
		}
	}
	t.release(h)
	if t.goesOn() {
		t.check(<-result)
	}
	switch due := nextPoll.Load(); {
	case !t.goesOn() || due == nil || next.Info().AcquiredAt.After(*due):
		return polls
	case t.hasFinding(finding.NoNotifications): // Check tries each server, and keys on several shards.
		return verdict{Limited, "some waiters poll"}
	}
	return works("a release woke a waiter, which did not poll")
}

// isQueued reports whether a process waits for the lock on all nodes that have it.
func (t *trial) isQueued() bool {
	const script = "return redis.call('EXISTS', KEYS[1]) - redis.call('EXISTS', KEYS[2])"
	key := t.cfg.KeyPrefix + t.key
	var queued atomic.Bool
	lacking := t.countNodes(func(ctx context.Context, c connect.Client) bool {
		difference, err := c.Eval(ctx, script, key, scripts.QueueKey(key)).Int()
		if err == nil && difference == 0 {
			queued.Store(true)
		}
		return difference > 0
	})
	return queued.Load() && lacking == 0
}

// A candidate is a call of Lead.
type candidate struct {
	events chan error // that of each failed attempt, and nil when the candidate leads
	resign func()     // ends the call, and waits for that
}

func (t *trial) newCandidate(conn int) candidate {
	events := make(chan error, 64) // more than the attempts of a trial that goes well
	cfg := t.cfg
	cfg.Trace = &distlock.Trace{Attempt: func(e distlock.Event) {
		if e.Err != nil {
			offer(events, e.Err)
		}
	}}
	ctx, cancel := context.WithCancel(t.ctx)
	var call sync.WaitGroup
	l := t.newLocker(conn, cfg)
	if t.goesOn() {
		call.Go(func() {
			offer(events, l.Lead(ctx, t.key, func(ctx context.Context) error {
				offer(events, nil)
				<-ctx.Done()
				return ctx.Err()
			}))
		})
	}
	return candidate{events, func() { cancel(); call.Wait() }}
}

func tryLead(t *trial) verdict {
	leader := t.newCandidate(0)
	defer leader.resign()
	t.check(receive(t.ctx, leader.events))
	if !t.goesOn() {
		return verdict{}
	}
	standby := t.newCandidate(1)
	defer standby.resign()
	err := receive(t.ctx, standby.events)
	t.requireHeld(err, "two Lockers led at the same time")
	leader.resign()
	for t.goesOn() && errors.Is(err, distlock.ErrHeld) {
		err = receive(t.ctx, standby.events)
	}
	if errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, distlock.ErrUnavailable) {
		err = errNoTakeover
	}
	t.check(err)
	return works("a second Locker stood by, and took over when the leader stopped")
}
