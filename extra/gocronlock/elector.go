package gocronlock

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/lilith/distlock"
)

// An Elector chooses one of several instances to run all jobs. It implements gocron.Elector.
type Elector struct {
	key       string
	renewal   distlock.Option
	handle    atomic.Pointer[distlock.Handle] // nil while another instance leads
	failed    atomic.Pointer[error]           // why it takes no part in the election, or nil
	undecided atomic.Pointer[error]           // why the first election has no result yet, or nil
	cancel    context.CancelFunc
	ended     chan struct{}

	// decided is closed when the first election has a result or has timed out, and by Close. The
	// winner sets handle before.
	decided <-chan struct{}
}

var _ gocron.Elector = (*Elector)(nil)

// NewElector makes this instance a candidate in the election of the leader, until Close is called.
// The instance that holds the lock on key leads. If the leader dies or cannot reach Redis, another
// instance leads within about one TTL of the Locker.
//
// NewElector does not wait for the first election, but [Elector.IsLeader] does. The instance
// remains a candidate however long Redis is down or rejects its requests.
//
// Jobs that are due between two leaders are skipped, so use [New] for a job that runs once a day.
// The package documentation has the details.
func NewElector(l *distlock.Locker, key string) *Elector { return Config{}.NewElector(l, key) }

// NewElector is the function [NewElector] with the options of cfg.
func (cfg Config) NewElector(l *distlock.Locker, key string) *Elector {
	renewal := cfg.renewal()
	key = strings.Clone(key) // The caller may reuse the bytes of its own string.
	ctx, cancel := context.WithCancel(context.Background())
	first, decide := context.WithTimeout(ctx, firstElectionTimeout)
	e := &Elector{key: key, renewal: renewal, cancel: cancel, ended: make(chan struct{}), decided: first.Done()}
	go func() { // ends with ctx
		defer close(e.ended)
		// Unlike Lead, a claim reports that another instance has won. A follower must not wait for
		// confirmation: if it took over meanwhile, it would repeat the jobs that were waiting.
		c := claim{locker: l, key: key, options: []distlock.Option{renewal}, trustOwner: true}
		// The claim outlasts the timeout, because Lead does not report why it is still waiting.
		err := retry(ctx, func() error {
			err := c.attempt(ctx)
			if err != nil {
				e.undecided.Store(&err)
			}
			return err
		})
		e.handle.Store(c.handle)
		if isPermanent(err) || errors.Is(err, distlock.ErrRejected) {
			e.failed.Store(&err)
		}
		e.undecided.Store(nil)
		decide()
		if h := c.handle; h != nil {
			select {
			case <-h.Done():
			case <-ctx.Done():
			}
			_ = h.Release(ctx) // if that fails, the key expires
			e.handle.Store(nil)
		}
		e.campaign(ctx, l, err)
	}()
	return e
}

// firstElectionTimeout counts from NewElector, not from each call of IsLeader, so that the waits of
// jobs in a queue do not add up.
const firstElectionTimeout = 10 * time.Second

// campaign takes part in the elections after the first one, which ended with err.
func (e *Elector) campaign(ctx context.Context, l *distlock.Locker, err error) {
	for !isPermanent(err) {
		if errors.Is(err, distlock.ErrRejected) {
			select { // an administrator may correct a password or a permission
			case <-time.After(maxRetryDelay):
				e.failed.Store(nil)
			case <-ctx.Done():
				return
			}
		}
		err = l.Lead(ctx, e.key, e.lead, e.renewal)
		e.failed.Store(new(err))
	}
}

// isPermanent reports whether err ends the candidacy.
func isPermanent(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, distlock.ErrClosed) ||
		errors.Is(err, distlock.ErrInvalidArgument)
}

// lead runs while this instance is the leader.
func (e *Elector) lead(ctx context.Context) error {
	e.handle.Store(distlock.FromContext(ctx))
	defer e.handle.Store(nil)
	<-ctx.Done()
	return nil
}

// IsLeader returns nil if this instance leads. It waits for the result of the first election, but
// only until ctx is cancelled or until ten seconds after NewElector. Later calls do not wait.
//
// Until the first election has a result, the error wraps that of the last attempt. It does not name
// an outage that begins later.
func (e *Elector) IsLeader(ctx context.Context) error {
	select {
	case <-e.decided:
	case <-ctx.Done():
	}
	if h := e.handle.Load(); h != nil && h.IsHeld() {
		return nil
	}
	if err := e.failed.Load(); err != nil {
		return fmt.Errorf("gocronlock: this instance takes no part in the election for %q: %w", e.key, *err)
	}
	err := ctx.Err()
	if cause := e.undecided.Load(); cause != nil {
		err = errors.Join(err, *cause)
	}
	if err != nil {
		return fmt.Errorf("gocronlock: this instance has not been elected for %q: %w", e.key, err)
	}
	return fmt.Errorf("gocronlock: another instance is the leader for %q, or none is", e.key)
}

// Close ends the leadership, so that another instance can take over at once. Call it after the scheduler's Shutdown,
// which waits for running jobs. It returns the error that has kept this instance from the election, if any.
func (e *Elector) Close() error {
	e.cancel()
	<-e.ended
	if err := e.failed.Load(); err != nil && !errors.Is(*err, context.Canceled) {
		return *err
	}
	return nil
}
