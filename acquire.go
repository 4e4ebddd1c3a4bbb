package distlock

import (
	"context"
	"errors"
	"time"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/owner"
)

// An acquisition is one call that needs a lock: Acquire, Do, Once and the like.
type acquisition struct {
	acquireOptions
	l        *Locker
	ctx      context.Context // of the call
	key      string
	redisKey string // key with Config.KeyPrefix
	called   clock.Instant
	retries  int // after the first attempt

	current    attempt
	attempts   int
	failures   int           // attempts that count against retries
	splitSince clock.Instant // start of the first of consecutive split votes; 0 if the last one was not split
	last       *Result       // of the last attempt; nil before it

	waiter
}

// acquire is the common part of all such calls.
func (l *Locker) acquire(ctx context.Context, key string, retries int, opts []Option) (*Handle, error) {
	called := clock.Now()
	if err := l.check(ctx, key); err != nil {
		if errors.Is(err, ErrClosed) {
			l.traceGaveUp(ctx, key, 0, called, err)
		}
		return nil, err
	}
	options, err := l.cfg.acquireOptions(opts)
	if err != nil {
		return nil, err
	}
	a := &acquisition{
		acquireOptions: options, l: l, ctx: ctx, key: key, redisKey: l.cfg.KeyPrefix + key,
		called: called, retries: retries,
	}
	var h *Handle
	switch {
	case ctx.Err() != nil:
	case retries == 0:
		h = a.try()
	default:
		h = a.wait()
	}
	if h == nil {
		err := a.failure()
		if !a.once || !errors.Is(err, ErrCompleted) {
			l.traceGaveUp(ctx, key, a.ttl, called, err)
		}
		return nil, err
	}
	return h, nil
}

// try makes one attempt without joining the queue, and further ones only while the vote is
// split.
func (a *acquisition) try() *Handle {
	for {
		if h := a.attempt(); h != nil || a.isOver() || a.failures > a.retries {
			return h
		}
		a.sleep(a.retryDelay())
	}
}

// wait joins the queue of the key and returns when it has the lock or gives up.
func (a *acquisition) wait() (h *Handle) {
	queues := &a.l.queues
	defer func() { queues.leave(a, h != nil) }()
	for state, d := queues.join(a); ; state, d = queues.next(a) {
		switch state {
		case waiting:
			a.sleep(d)
			continue
		case receiving:
			<-a.signal // HandOver is bounded by the node timeouts
			continue
		case done:
			return nil
		case attempting:
			h = a.attempt()
		case received:
			h = a.finish(a.delivered)
		}
		if h != nil || a.isOver() || a.current.counts && a.failures > a.retries && queues.mayGiveUp(a) {
			return h
		}
		queues.failed(a, a.retryDelay())
	}
}

// isOver reports whether no further attempt is allowed or can help.
func (a *acquisition) isOver() bool {
	return a.isSettled(a.last) || a.ctx.Err() != nil || a.l.isClosed()
}

// isSettled reports whether a retry after res is of no use to a.
func (a *acquisition) isSettled(res *Result) bool {
	return res.Verdict == Rejected && a.rejections.areFinal() || a.once && res.isCompleted()
}

// sleep returns after d, or earlier after a signal or when the wait may be over.
func (a *acquisition) sleep(d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-a.signal:
	case <-a.ctx.Done():
	case <-a.l.closed:
	}
}

// retryBudget returns how long the given number of retries takes, without the attempts.
func (c *Config) retryBudget(retries int) time.Duration {
	total, delay := time.Duration(0), c.backoff(1)
	for ; retries > 0 && delay < c.MaxRetryDelay; retries-- {
		total += delay
		delay = min(2*delay, c.MaxRetryDelay)
	}
	return min(total+times(retries, delay), maxTTL)
}

// times returns n times d, but at most maxTTL.
func times(n int, d time.Duration) time.Duration {
	if time.Duration(n) > maxTTL/d {
		return maxTTL
	}
	return time.Duration(n) * d
}

// subscribe asks the nodes to notify the queue when the lock is free.
func (a *acquisition) subscribe() (unsubscribe func()) {
	if a.l.cfg.NoWakeups {
		return nil
	}
	req := Request{
		Context: a.ctx, Key: a.redisKey, NodeTimeout: a.nodeTimeout, Waited: clock.Since(a.called),
		TTL: max(subscriptionTTL, 2*a.l.cfg.MaxRetryDelay),
	}
	return a.l.store.Await(req, func(released bool) { a.l.queues.notified(a.redisKey, released) })
}

// subscriptionTTL is how long the nodes keep a subscription that is not renewed.
const subscriptionTTL = time.Minute

// failure returns the error of a call that did not get the lock.
func (a *acquisition) failure() error {
	err := &AcquisitionError{Key: a.key, Attempts: a.attempts, Elapsed: clock.Since(a.called), context: contextErrors(a.ctx)}
	if a.l.isClosed() {
		err.context = append(err.context, ErrClosed)
	}
	if a.last != nil {
		err.verdict, err.detail, err.Votes = a.last.Verdict.err(), a.last.detail, a.last.Votes
		err.completed, err.owner = a.last.isCompleted(), owner.Name(a.last.Owner)
	}
	return err
}
