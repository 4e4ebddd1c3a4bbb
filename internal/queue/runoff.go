package queue

import (
	"context"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// This file serves callers that do not wait, and so join no queue. On a quorum their attempts can split the
// vote. If each of them tried again, and new ones kept arriving, the vote would stay split. So one caller of
// the process tries again, and the others take its result.

// A Runoff is the series of attempts with which one caller settles a split vote.
type Runoff[R any] struct {
	done   chan struct{}
	caller context.Context // nil if no Table knows the Runoff

	// The lock was found held, or the vote stayed split, at observedAt or later; 0 means neither. Read it once done is closed.
	observedAt clock.Instant
	result     R // for the errors of the other callers
}

// NewRunoff returns a Runoff that no Table knows, so only the callers that are given it can wait for it.
func NewRunoff[R any]() *Runoff[R] { return &Runoff[R]{done: make(chan struct{})} }

// End must be called once, with a time at or after which the lock was held, by the caller or another, or with 0.
func (r *Runoff[R]) End(observedAt clock.Instant, result R) {
	r.observedAt, r.result = observedAt, result
	close(r.done)
}

// Await waits for the end of r, but no longer than atMost. It reports whether the lock has been held at some time since
// the call that began at called.
func (r *Runoff[R]) Await(ctx context.Context, called clock.Instant, atMost time.Duration) (result R, held bool) {
	select {
	case <-r.done:
		return r.result, !r.observedAt.Before(called)
	case <-time.After(atMost):
	case <-ctx.Done():
	}
	return result, false
}

// BeginRunoff makes the caller the one that tries again for key. It returns nil if another caller is. Otherwise
// the caller must call end, which is like [Runoff.End].
func (t *Table[C, R]) BeginRunoff(ctx context.Context, key string) (end func(observedAt clock.Instant, result R)) {
	r := NewRunoff[R]()
	r.caller = ctx
	if _, isTaken := t.runoffs.LoadOrStore(key, r); isTaken {
		return nil
	}
	return func(observedAt clock.Instant, result R) {
		t.runoffs.Delete(key)
		r.End(observedAt, result)
	}
}

// AwaitRunoff is [Runoff.Await] for the runoff of another caller of key, if there is one.
func (t *Table[C, R]) AwaitRunoff(
	ctx context.Context, key string, called clock.Instant, atMost time.Duration,
) (result R, held bool) {
	if found, ok := t.runoffs.Load(key); ok && t.sameKeys(found.(*Runoff[R]).caller, ctx) {
		return found.(*Runoff[R]).Await(ctx, called, atMost)
	}
	return result, false
}
