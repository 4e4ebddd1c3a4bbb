package distlock

import (
	"context"
	"errors"
	"math"

	"github.com/lilith/distlock/internal/retry"
)

// Lead runs fn whenever this process holds key, and keeps trying to hold it until ctx ends. Use
// it for work that one process of several does all the time.
//
// The context of fn is cancelled when leadership is lost. Lead waits until fn has returned, and
// then for the lock again. If fn returns without a loss, Lead releases the lock and returns the
// error of fn, nil included. A caller that calls Lead again at once often wins the lock again, so
// pause after a failure to let another process lead.
//
// When ctx ends, Lead returns the error of fn, or that of ctx if fn returned nil or was not
// running. While too few nodes answer, it retries with backoff, whatever Config.MaxRetries is.
// [ErrInvalidArgument] and [ErrClosed] end it at once. So does [ErrRejected], until the nodes have
// accepted a request of this call. From then on it takes a minute of rejections, so that a candidate
// outlasts a change of password.
func (l *Locker) Lead(ctx context.Context, key string, fn func(ctx context.Context) error, opts ...Option) error {
	if fn == nil {
		return invalid("the function of Lead is nil")
	}
	o, err := l.options("Lead", withPermits, math.MaxInt, renewing(opts))
	if err != nil {
		return err
	}
	o.stop = retry.StopRule{Rejections: new(retry.Rejections)}
	for {
		h, err := l.acquire(ctx, key, o)
		if err != nil {
			if ctx != nil && ctx.Err() != nil {
				return ctx.Err()
			}
			return err
		}
		err = h.run(ctx, fn, func(bool) error {
			_ = h.Release(ctx) // if that fails, the key expires
			return nil
		})
		switch {
		case ctx.Err() != nil && err == nil:
			return ctx.Err()
		case ctx.Err() != nil || !errors.Is(h.Err(), ErrLost):
			return err
		}
	}
}
