package distlock

import (
	"context"
	"errors"
	"math/bits"
	"time"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/owner"
)

// An acquisition is one call that needs a lock: Acquire, Do, Once and the like.
type acquisition struct {
	terms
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
	terms, err := l.cfg.terms(opts)
	if err != nil {
		return nil, err
	}
	a := &acquisition{
		terms: terms, l: l, ctx: ctx, key: key, redisKey: l.cfg.KeyPrefix + key, called: called, retries: retries,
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

// maxKeySize is in bytes, with the prefix. A request has the key up to four times.
const maxKeySize = 1 << 20

// check returns the error of a call that cannot begin.
func (l *Locker) check(ctx context.Context, key string) error {
	switch {
	case ctx == nil:
		return errNilContext
	case key == "":
		return invalid("the key is empty")
	case len(l.cfg.KeyPrefix)+len(key) > maxKeySize:
		return invalid("the key %q has %d bytes with Config.KeyPrefix: it may have at most %d; use a hash of it",
			shortKey(key), len(l.cfg.KeyPrefix)+len(key), maxKeySize)
	case l.isClosed():
		return ErrClosed
	}
	return nil
}

func (l *Locker) isClosed() bool {
	select {
	case <-l.closed:
		return true
	default:
		return false
	}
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

// retryDelay returns how long to wait after a failed attempt, and calls the Waiting hook. After a failed hand-over,
// it is 0, because the lock was released.
func (a *acquisition) retryDelay() time.Duration {
	delay := a.backoff()
	if a.current.handOvers > 0 {
		delay = 0
	}
	if a.l.trace.Waiting != nil {
		a.l.trace.Waiting(Event{Context: a.ctx, Key: a.key, Attempt: a.attempts, Delay: delay, TTL: a.ttl, Err: a.last.Verdict.err()})
	}
	return delay
}

func (a *acquisition) backoff() time.Duration {
	now := clock.Now()
	if left := a.splitTime(now); left > 0 {
		// Callers that split a vote pause for random times. The range grows with the time
		// passed, so that soon one of them is alone for a round trip.
		return a.random(min(max(4*now.Sub(a.splitSince), minBackoff), left))
	}
	nominal := a.l.cfg.backoff(a.failures)
	delay := nominal - a.random(nominal/2)
	if a.last.Remaining > 0 {
		// Redis rounds the remaining time to 1 ms. Waiters of several processes see the same
		// end, so spread them.
		free := a.last.Remaining + time.Millisecond + a.random(time.Millisecond)
		if free <= delay {
			delay, a.splitSince = free, 0 // if the vote is split then, that is another one
		}
	}
	return max(delay, minBackoff)
}

// minBackoff prevents a hot loop if Config.RetryDelay is tiny.
const minBackoff = time.Millisecond

// splitTime returns for how long a split vote is still tried again soon. Such attempts do not
// count against the retries. They end after the node timeout, or earlier if that is very long.
func (a *acquisition) splitTime(now clock.Instant) time.Duration {
	if a.splitSince == 0 {
		return 0
	}
	enough := max(500*time.Millisecond, 10*now.Sub(a.current.start))
	return min(a.nodeTimeout, enough) - now.Sub(a.splitSince) - minBackoff
}

// random returns a duration from 0 to limit. All randomness comes from the token of the last
// attempt, so that a test with a fixed source of tokens is repeatable.
func (a *acquisition) random(limit time.Duration) time.Duration {
	part, _ := bits.Mul64(a.current.jitter, uint64(limit+1))
	return time.Duration(part)
}

// backoff returns the nominal delay after the given number of failures.
func (c *Config) backoff(failures int) time.Duration {
	delay := max(min(c.RetryDelay, c.MaxRetryDelay), minBackoff)
	for i := 1; i < failures && delay < c.MaxRetryDelay; i++ {
		delay = min(2*delay, c.MaxRetryDelay)
	}
	return delay
}

// patience returns how long the given number of retries takes, without the attempts.
func (c *Config) patience(retries int) time.Duration {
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
