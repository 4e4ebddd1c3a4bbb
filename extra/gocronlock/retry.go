package gocronlock

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/lilith/distlock"
)

const (
	minRetryDelay = 100 * time.Millisecond
	maxRetryDelay = 2 * time.Second

	// rejectionBudget is how long rejections count as transient, like those during the
	// rotation of a password. It applies to a first request too: for a nightly job, that comes hours
	// after the start of the program. An outage between rejections neither uses nor renews it.
	rejectionBudget = time.Minute
)

// retry calls f until it returns nil or a permanent error, or until ctx ends.
func retry(ctx context.Context, f func() error) error {
	var previous error
	var rejectedFor time.Duration
	for delay := minRetryDelay; ; delay = min(2*delay, maxRetryDelay) {
		began := time.Now()
		err := f()
		switch {
		case previous != nil && ctx.Err() != nil && errors.Is(err, ctx.Err()):
			return previous // an interrupted call does not know the cause
		case errors.Is(err, distlock.ErrClosed):
			return err
		case errors.Is(err, distlock.ErrUnavailable), errors.Is(err, errUnconfirmed):
		case !errors.Is(err, distlock.ErrRejected):
			return err
		case rejectedFor >= rejectionBudget:
			return err
		}
		previous = err
		// Without jitter, jobs that are due together would overload the nodes again at each retry.
		select {
		case <-time.After(delay - rand.N(delay/2)):
		case <-ctx.Done():
			return err
		}
		if errors.Is(err, distlock.ErrRejected) {
			rejectedFor += time.Since(began)
		}
	}
}
