package gocronlock

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/lilith/distlock"
)

// New returns a locker for gocron.WithDistributedLocker and gocron.WithDistributedJobLocker. Once
// an instance has run a job, no instance runs it again until period is over. The period starts when
// gocron asks for the lock, and may equal the interval of the job.
//
// gocron skips a run if the job is running or has run within the period. While a job runs, its
// lease is renewed. If its instance dies, the lease expires within the Locker's TTL, and another
// instance runs the job at its next tick. A run that takes longer than period leaves the job free
// for the next tick.
//
// A tick that comes shortly before the end of a period waits for that end instead of being skipped.
// The margin is a tenth of the period, and at most five seconds. The next period then counts from
// that end.
//
// A run can also be delayed:
//
//   - While Redis is down, the run waits for up to period, and is then skipped.
//     gocron.AfterLockError reports the cause.
//   - While Redis rejects requests, as during the rotation of a password, the run waits in the same
//     way, but for at most a minute. [distlock.Locker.Check] finds a wrong password at once.
//   - After a lost answer or a split vote, the key may be left over from a failed attempt, with no
//     job running. The instance waits for up to about one TTL to find out, and then runs or skips
//     the job.
//
// The completion record of a delayed run lasts at least ten seconds, or for period if that is
// shorter, so that other waiting instances learn of it.
//
// New panics if period is not positive, because gocron would skip every run and report nothing.
func New(l *distlock.Locker, period time.Duration) gocron.Locker { return Config{}.New(l, period) }

// New is the function [New] with the options of cfg.
func (cfg Config) New(l *distlock.Locker, period time.Duration) gocron.Locker {
	if period <= 0 {
		panic("gocronlock: the period must be positive")
	}
	return &locker{l, period, cfg.renewal(), make(chan struct{}, maxInFlight)}
}

type locker struct {
	locker   *distlock.Locker
	period   time.Duration
	renewal  distlock.Option
	inFlight chan struct{} // a semaphore for attempts
}

// maxInFlight keeps a burst of jobs from overloading the nodes. Otherwise their attempts time out,
// and the retries add to the load.
const maxInFlight = 64

// Lock implements gocron.Locker.
func (l *locker) Lock(ctx context.Context, key string) (gocron.Lock, error) {
	asked := time.Now()
	ctx, cancel := context.WithTimeout(ctx, l.period)
	defer cancel()
	for start := asked; ; { // of the period
		sent := time.Now()
		h, err := l.acquire(ctx, key)
		if err == nil {
			return &run{h, l.restOfPeriod(start)}, nil
		}
		rest := restOfRecord(err)
		if rest == 0 || time.Since(asked)+rest > l.margin() {
			return nil, err
		}
		// Each of the two milliseconds makes up for a rounding: Complete rounds up, and Redis rounds down.
		start = sent.Add(rest - time.Millisecond)
		select {
		case <-time.After(rest + time.Millisecond):
		case <-ctx.Done():
			return nil, err
		}
	}
}

// acquire gets the lock, unless another instance runs the job or has run it.
func (l *locker) acquire(ctx context.Context, key string) (*distlock.Handle, error) {
	// gocron cannot tell a job to stop, so a grace would only end the renewals sooner in an outage.
	c := claim{locker: l.locker, key: key, options: []distlock.Option{l.renewal, distlock.WithGrace(0)}}
	err := retry(ctx, func() error {
		select {
		case l.inFlight <- struct{}{}:
			defer func() { <-l.inFlight }()
			return c.attempt(ctx)
		case <-ctx.Done():
			return fmt.Errorf("gocronlock: waiting for a turn to lock %q: %w", key, ctx.Err())
		}
	})
	return c.handle, err
}

// margin returns by how much a tick may come before the end of a period. It is that of [distlock.Locker.Once].
func (l *locker) margin() time.Duration { return min(l.period/10, 5*time.Second) }

// restOfRecord returns when the first node drops the completion record that has caused err, or 0 if err has another cause.
func restOfRecord(err error) (rest time.Duration) {
	failed, is := errors.AsType[*distlock.AcquisitionError](err)
	if !is || !errors.Is(err, distlock.ErrCompleted) {
		return 0
	}
	for _, v := range failed.Votes {
		if v.Remaining > 0 && (rest == 0 || v.Remaining < rest) {
			rest = v.Remaining
		}
	}
	return rest
}

// restOfPeriod returns for how long a run that begins now counts, if its period has begun at start.
func (l *locker) restOfPeriod(start time.Time) time.Duration {
	delay := time.Since(start)
	if delay <= l.margin() {
		return l.period - delay
	}
	return max(l.period-delay, min(l.period, minPeriod))
}

// minPeriod is longer than instances that waited for the nodes differ in noticing that these answer again.
const minPeriod = 10 * time.Second

// A run is one run of a job. It implements gocron.Lock.
type run struct {
	handle *distlock.Handle
	period time.Duration // from the acquisition
}

// Unlock records that the job has run. It tries for as long as the lease would have lasted.
func (r *run) Unlock(ctx context.Context) error {
	ctx, cancel := context.WithDeadline(ctx, r.handle.ValidUntil())
	defer cancel()
	err := retry(ctx, func() error { return r.handle.Complete(ctx, r.period) })
	if r.handle.IsHeld() { // Complete has refused the period
		_ = r.handle.Release(ctx)
	}
	return err
}
