package scenario

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/chaos/phrase"
)

// A recipe runs fn under the lock on key.
type recipe func(ctx context.Context, l *distlock.Locker, key string, fn work, opts ...distlock.Option) error

type work = func(context.Context) error

func withDo(ctx context.Context, l *distlock.Locker, key string, fn work, opts ...distlock.Option) error {
	return l.Do(ctx, key, fn, append(opts, distlock.WithWait(forever))...)
}

func withDoAll(ctx context.Context, l *distlock.Locker, key string, fn work, opts ...distlock.Option) error {
	inGroup := func(ctx context.Context, _ *distlock.Group) error { return fn(ctx) }
	return l.DoAll(ctx, []string{key, key + "+"}, inGroup, append(opts, distlock.WithWait(forever))...)
}

// withLead leads for one term.
func withLead(ctx context.Context, l *distlock.Locker, key string, fn work, opts ...distlock.Option) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return l.Lead(ctx, key, func(ctx context.Context) error {
		defer cancel()
		return fn(ctx)
	}, opts...)
}

func withOnce(period time.Duration) recipe {
	return func(ctx context.Context, l *distlock.Locker, key string, fn work, opts ...distlock.Option) error {
		_, err := l.Once(ctx, key, period, fn, opts...)
		return err
	}
}

// reentering re-enters the lease h.
func reentering(h *distlock.Handle) recipe {
	return func(ctx context.Context, l *distlock.Locker, key string, fn work, _ ...distlock.Option) error {
		held, cancel := h.Context(ctx)
		defer cancel()
		return l.Do(held, key, fn, distlock.WithReentry())
	}
}

// forever is longer than a play.
const forever = 365 * 24 * time.Hour

// A job is a call of a recipe in the background. Its function works until its context ends or the
// schedule tells it to return. A field may be read once the channel above it is closed.
type job struct {
	a      *actor
	key    string
	called time.Time
	result chan error         // makes the function return
	cancel context.CancelFunc // of the call

	started   chan struct{}
	startedAt time.Time
	h         *distlock.Handle

	told   chan struct{} // the function's context has ended
	toldAt time.Time
	cause  error

	returned chan struct{}
	err      error
}

// errPanic makes the function of a job panic. It is then also the error of the call.
var errPanic = errors.New("the job panicked")

// begin calls a recipe in the background.
func (a *actor) begin(run recipe, key string, opts ...distlock.Option) *job {
	j := &job{
		a: a, key: key, called: time.Now(), result: make(chan error, 1),
		started: make(chan struct{}), told: make(chan struct{}), returned: make(chan struct{}),
	}
	ctx, cancel := context.WithCancel(a.s.ctx)
	j.cancel = cancel
	a.s.background.Go(func() {
		defer close(j.returned)
		defer func() {
			if value := recover(); value == any(errPanic) {
				j.err = errPanic
			} else if value != nil {
				panic(value)
			}
		}()
		j.err = run(ctx, a.Locker, key, j.work, opts...)
	})
	return j
}

func (j *job) work(ctx context.Context) error {
	j.startedAt, j.h = time.Now(), distlock.FromContext(ctx)
	close(j.started)
	select {
	case err := <-j.result:
		if errors.Is(err, errPanic) {
			panic(err)
		}
		return err
	case <-ctx.Done():
		j.toldAt, j.cause = time.Now(), context.Cause(ctx)
		close(j.told)
		return nil // so that only the library reports a loss
	case <-j.a.s.ctx.Done(): // The library may have failed to end ctx, and the stage waits for its jobs.
		return j.a.s.ctx.Err()
	}
}

// run begins a job on a free key, and waits until it works.
func (a *actor) run(run recipe, key string, opts ...distlock.Option) *job {
	j := a.begin(run, key, opts...)
	if !j.awaitStart(a.s.patience()) {
		a.s.miss("the job on the free key %q did not start", key)
	}
	return j
}

// queue begins a job on a key that is held, and waits until it has asked for the key.
func (a *actor) queue(run recipe, key string) *job {
	j := a.begin(run, key)
	if !a.s.await(a.s.patience(), func() bool { return len(a.requests(j.called, a.s.cfg.KeyPrefix+key)) > 0 }) {
		a.s.miss("%s did not ask for %q", a.name, key)
	}
	a.s.step("%s waits for %q", a.name, key)
	return j
}

func (j *job) isPastItsWait() bool { return isClosed(j.started) || isClosed(j.returned) }

// awaitStart reports whether the function starts within d.
func (j *job) awaitStart(d time.Duration) bool {
	j.a.s.await(d, j.isPastItsWait)
	if !isClosed(j.started) {
		return false
	}
	if j.h == nil {
		j.a.s.violated(invariant.TimelySignal, "the work of %s on %q has a context without its lease", j.a.name, j.key)
	}
	j.a.granted(j.h)
	return true
}

// finish makes the function return err, and returns the error of the call.
func (j *job) finish(err error) error {
	j.result <- err
	return j.awaitReturn()
}

func (j *job) awaitReturn() error {
	if s := j.a.s; !s.await(s.ttl+s.patience(), func() bool { return isClosed(j.returned) }) {
		s.miss("the call of %s on %q did not return", j.a.name, j.key)
	}
	return j.err
}

// awaitLoss checks that the job is told to stop within a TTL of a fault that keeps it from renewing.
func (j *job) awaitLoss(fault time.Time) {
	s := j.a.s
	told := s.await(time.Until(fault.Add(s.ttl))+s.patience(), func() bool { return isClosed(j.told) })
	if j.h.ValidUntil().After(fault.Add(s.ttl)) {
		s.violated(invariant.EndsBeforeKeys, "the lease on %q was extended although no majority could answer", j.key)
	}
	if !told {
		s.late(invariant.TimelySignal, s.patience(), "the work on %q was not told to stop when its lease ended", j.key)
	}
	if j.toldAt.Before(fault) {
		s.miss("the lease on %q ended before the fault", j.key)
	}
	s.step("%s was told to stop its work on %q, %v after the fault", j.a.name, j.key, phrase.Duration(j.toldAt.Sub(fault)))
}

// takesOver checks that a waiting job starts, but not before the last lease and its grace have ended.
func (j *job) takesOver(last *distlock.Handle, grace time.Duration) {
	s := j.a.s
	within := 2*s.ttl + s.cfg.MaxRetryDelay + s.patience()
	switch {
	case j.awaitStart(within):
	case isClosed(j.returned) && j.err == nil:
		s.violated(invariant.OneSuccess,
			"the call of %s returned without a run of %q, although no run had succeeded", j.a.name, j.key)
	default:
		s.late(invariant.Recovery, s.patience(), "%s did not get %q within %v of its holder's end", j.a.name, j.key, within)
	}
	early := func(by time.Duration) string {
		return fmt.Sprintf("%s got %q %v before", j.a.name, j.key, phrase.Duration(by))
	}
	if by := last.ValidUntil().Sub(j.startedAt); by > 0 {
		s.violated(invariant.OneHolder, "%s its holder's lease ended", early(by))
	} else if by += grace; by > 0 {
		s.violated(invariant.EndsBeforeKeys, "%s its holder's grace period ended", early(by))
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
