package main

import (
	"context"
	"log/slog"
	"time"

	"github.com/lilith/distlock"
)

// The functions in this file stand for your work. Their context is cancelled if the lock is lost.

// ship must do nothing if the order is shipped already: the lock keeps out a request at the same time, not a
// later one. Its writes must check the fencing token, or a process that was paused could still make them. With
// -database, store.go does both for the order's record.
func ship(ctx context.Context, order uint64) error {
	slog.Info("shipping", "order", order, "fencing_token", distlock.FromContext(ctx).FencingToken())
	return sleep(ctx, 4*time.Second) // longer than another request waits for the order
}

// report must return an error if it was interrupted, or no machine writes the rest.
func report(ctx context.Context) error {
	slog.Info("writing the report")
	return sleep(ctx, time.Second)
}

// dispatch is the work of the leader, which goes on until its context is cancelled. It must call
// progress at least every ten seconds, even if it has nothing to do, or Kubernetes restarts the
// process.
func dispatch(ctx context.Context, progress func()) error {
	for sleep(ctx, time.Second) == nil {
		progress() // after each batch
	}
	return nil
}
