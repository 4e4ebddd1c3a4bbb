package distlock

import (
	"context"
	"errors"
)

// Do acquires the lock on key as Acquire does, calls fn, and releases the lock. The lease is
// extended while fn runs. The context of fn is cancelled when ctx ends or the lease is lost;
// in the latter case, [context.Cause] returns an error that matches [ErrLost].
//
// Do returns the error of fn. If the lease was lost, or too few nodes confirmed the release,
// it joins that error to the one of fn. If fn panics, Do releases the lock and the panic
// continues.
func (l *Locker) Do(ctx context.Context, key string, fn func(ctx context.Context) error, opts ...Option) error {
	if fn == nil {
		return invalid("the function of Do is nil")
	}
	o, err := l.options("Do", withWait|withReentry|withPermits|withShared, l.cfg.retries(), renewing(opts))
	if err != nil {
		return err
	}
	if h := l.leaseToReenter(ctx, key, &o); h != nil {
		return h.reenter(ctx, fn)
	}
	h, err := l.acquire(ctx, key, o)
	if err != nil {
		return err
	}
	return h.run(ctx, fn, func(bool) error { return h.Release(ctx) })
}

// renewing returns opts with automatic extension.
func renewing(opts []Option) []Option { return append(opts[:len(opts):len(opts)], WithAutoExtend()) }

// run calls fn under the lease, and end after it, also if fn panics or calls runtime.Goexit.
// It joins their errors.
func (h *Handle) run(ctx context.Context, fn func(context.Context) error, end func(succeeded bool) error) (err error) {
	succeeded := false
	defer func() {
		if ended := end(succeeded); ended != nil {
			err = errors.Join(err, ended)
		}
	}()
	held, cancel := h.Context(ctx)
	defer cancel()
	err = fn(held)
	succeeded = err == nil
	return err
}
