// Code generated from the exported names of commit cb0c885. DO NOT EDIT.

// Package released uses every exported name of an earlier version. It has to compile with every later one.
package released

import (
	context "context"
	distlock "github.com/lilith/distlock"
	time "time"
)

func useDistlock() {
	var _ distlock.Outcome = distlock.Abstained
	_ = func(v *distlock.AcquisitionError) {
		is[string](&v.Key)
		is[int](&v.Attempts)
		is[time.Duration](&v.Elapsed)
		is[[]distlock.Vote](&v.Votes)
		var _ func() string = v.Error
		var _ func() []error = v.Unwrap
	}
	var _ distlock.Severity = distlock.Advice
	var _ distlock.Verdict = distlock.Agreed
	_ = func(v *distlock.Checker) {
	}
	_ = func(v *distlock.Completer) {
	}
	_ = func(v *distlock.Config) {
		is[string](&v.KeyPrefix)
		is[string](&v.Owner)
		is[time.Duration](&v.TTL)
		is[int](&v.MaxRetries)
		is[time.Duration](&v.RetryDelay)
		is[time.Duration](&v.MaxRetryDelay)
		is[time.Duration](&v.NodeTimeout)
		is[float64](&v.DriftFactor)
		is[time.Duration](&v.RestartGuard)
		is[int](&v.MinReplicas)
		is[bool](&v.NoPipelining)
		is[bool](&v.NoFencing)
		is[bool](&v.NoWakeups)
		is[*distlock.Trace](&v.Trace)
		var _ func() (distlock.Config, error) = v.Validate
	}
	var _ distlock.Verdict = distlock.Denied
	_ = func(v *distlock.Entry) {
		is[string](&v.Key)
		is[distlock.Status](&v.Status)
	}
	var _ error = distlock.ErrClosed
	var _ error = distlock.ErrCompleted
	var _ error = distlock.ErrHeld
	var _ error = distlock.ErrInvalidArgument
	var _ error = distlock.ErrLost
	var _ error = distlock.ErrRejected
	var _ error = distlock.ErrReleased
	var _ error = distlock.ErrUnavailable
	_ = func(v *distlock.Event) {
		is[context.Context](&v.Context)
		is[string](&v.Key)
		is[string](&v.Token)
		is[int64](&v.FencingToken)
		is[int](&v.Permit)
		is[bool](&v.Shared)
		is[string](&v.Op)
		is[int](&v.Attempt)
		is[time.Duration](&v.Elapsed)
		is[time.Duration](&v.Delay)
		is[time.Duration](&v.TTL)
		is[time.Time](&v.ValidUntil)
		is[distlock.Vote](&v.Vote)
		is[error](&v.Err)
	}
	_ = func(v *distlock.Finding) {
		is[distlock.Severity](&v.Severity)
		is[string](&v.Node)
		is[string](&v.Problem)
		is[string](&v.Remedy)
		var _ func() string = v.String
	}
	var _ func(ctx context.Context) *distlock.Handle = distlock.FromContext
	var _ distlock.Outcome = distlock.Granted
	_ = func(v *distlock.Group) {
		var _ func(parent context.Context) (context.Context, context.CancelFunc) = v.Context
		var _ func(ctx context.Context, ttl time.Duration) error = v.Extend
		var _ func(key string) *distlock.Handle = v.Handle
		var _ func(ctx context.Context) error = v.Release
	}
	_ = func(v *distlock.Handle) {
		var _ func(ctx context.Context, period time.Duration) error = v.Complete
		var _ func(parent context.Context) (context.Context, context.CancelFunc) = v.Context
		var _ func() (distlock.Info, error) = v.Detach
		var _ func() <-chan struct{} = v.Done
		var _ func() error = v.Err
		var _ func(ctx context.Context, ttl time.Duration) error = v.Extend
		var _ func() int64 = v.FencingToken
		var _ func() distlock.Info = v.Info
		var _ func() bool = v.IsHeld
		var _ func() string = v.Key
		var _ func() int = v.Permit
		var _ func(ctx context.Context) error = v.Release
		var _ func() string = v.Token
		var _ func() time.Time = v.ValidUntil
	}
	_ = func(v *distlock.Info) {
		is[string](&v.Key)
		is[string](&v.Token)
		is[int64](&v.FencingToken)
		is[time.Duration](&v.TTL)
		is[time.Time](&v.AcquiredAt)
		is[time.Time](&v.ValidUntil)
		is[int](&v.Extensions)
	}
	_ = func(v *distlock.InvalidLockError) {
		is[string](&v.Key)
		is[string](&v.Token)
		is[string](&v.Op)
		is[[]distlock.Vote](&v.Votes)
		var _ func() string = v.Error
		var _ func() error = v.Unwrap
	}
	_ = func(v *distlock.Lister) {
	}
	_ = func(v *distlock.Locker) {
		var _ func(ctx context.Context, key string, opts ...distlock.Option) (*distlock.Handle, error) = v.Acquire
		var _ func(ctx context.Context, keys []string, opts ...distlock.Option) (*distlock.Group, error) = v.AcquireAll
		var _ func(ctx context.Context) ([]distlock.Finding, error) = v.Check
		var _ func() (err error) = v.Close
		var _ func(ctx context.Context, key string, fn func(ctx context.Context) error, opts ...distlock.Option) error = v.Do
		var _ func(ctx context.Context, keys []string, fn func(context.Context, *distlock.Group) error, opts ...distlock.Option) (err error) = v.DoAll
		var _ func(ctx context.Context, key string) (distlock.Status, error) = v.Inspect
		var _ func(ctx context.Context, key string) (bool, error) = v.IsLocked
		var _ func(ctx context.Context, key string, fn func(ctx context.Context) error, opts ...distlock.Option) error = v.Lead
		var _ func(ctx context.Context, prefix string) ([]distlock.Entry, error) = v.List
		var _ func(ctx context.Context, key string, period time.Duration, fn func(ctx context.Context) error, opts ...distlock.Option) (ran bool, err error) = v.Once
		var _ func(ctx context.Context, info distlock.Info, opts ...distlock.Option) (*distlock.Handle, error) = v.Resume
		var _ func(ctx context.Context, key string, opts ...distlock.Option) (*distlock.Handle, error) = v.TryAcquire
		var _ func(ctx context.Context, key string, timeout time.Duration, opts ...distlock.Option) (*distlock.Handle, error) = v.WaitForLock
	}
	var _ func(store distlock.Store, cfg distlock.Config) (*distlock.Locker, error) = distlock.New
	_ = distlock.NoRetries
	_ = func(v *distlock.OperationError) {
		is[string](&v.Key)
		is[string](&v.Op)
		is[[]distlock.Vote](&v.Votes)
		var _ func() string = v.Error
		var _ func() []error = v.Unwrap
	}
	_ = func(v *distlock.Option) {
	}
	_ = func(v *distlock.Outcome) {
		var _ func() string = v.String
	}
	_ = func(v *distlock.Poller) {
	}
	var _ distlock.Outcome = distlock.Refused
	var _ distlock.Verdict = distlock.Rejected
	_ = func(v *distlock.Replicator) {
	}
	_ = func(v *distlock.Request) {
		is[string](&v.Key)
		is[string](&v.Token)
		is[time.Duration](&v.TTL)
		is[time.Duration](&v.NodeTimeout)
		is[time.Duration](&v.RestartGuard)
		is[string](&v.PermitOf)
		is[int](&v.Permits)
		is[bool](&v.Shared)
		is[string](&v.Waiter)
		is[bool](&v.Overtake)
		is[int64](&v.FencingToken)
		is[time.Duration](&v.RepairTTL)
		is[bool](&v.Resume)
		is[func() bool](&v.Held)
		is[bool](&v.Retried)
		is[bool](&v.Abandon)
		is[bool](&v.Repeated)
		is[string](&v.Completed)
		is[time.Duration](&v.Keep)
		is[*distlock.Request](&v.Successor)
		is[bool](&v.Wake)
		is[time.Duration](&v.Waited)
		is[bool](&v.Recheck)
		is[bool](&v.OwnerOnly)
		is[bool](&v.NeedsSuccess)
		is[context.Context](&v.Context)
		is[func(distlock.Result)](&v.OnLate)
		is[func(distlock.Vote)](&v.OnVote)
	}
	_ = func(v *distlock.Result) {
		is[distlock.Verdict](&v.Verdict)
		is[[]distlock.Vote](&v.Votes)
		is[bool](&v.Woken)
		is[int64](&v.FencingToken)
		is[bool](&v.Held)
		is[string](&v.Owner)
		is[time.Duration](&v.Succeeded)
		is[time.Duration](&v.Remaining)
		is[bool](&v.Split)
		is[[]int](&v.Free)
		is[bool](&v.Shared)
		is[int](&v.Readers)
	}
	_ = distlock.RetryForever
	var _ distlock.Severity = distlock.Risky
	_ = func(v *distlock.Semaphore) {
	}
	_ = func(v *distlock.Severity) {
		var _ func() ([]byte, error) = v.MarshalText
		var _ func() string = v.String
	}
	_ = func(v *distlock.Sharer) {
	}
	_ = func(v *distlock.Status) {
		is[bool](&v.Locked)
		is[int](&v.Readers)
		is[bool](&v.Completed)
		is[string](&v.Token)
		is[string](&v.Owner)
		is[int64](&v.FencingToken)
		is[time.Duration](&v.Remaining)
		is[time.Duration](&v.SinceSuccess)
		is[[]distlock.Vote](&v.Votes)
	}
	_ = func(v *distlock.Store) {
	}
	_ = func(v *distlock.Trace) {
		is[func(distlock.Event)](&v.Waiting)
		is[func(distlock.Event)](&v.Attempt)
		is[func(distlock.Event)](&v.Vote)
		is[func(distlock.Event)](&v.Acquired)
		is[func(distlock.Event)](&v.GaveUp)
		is[func(distlock.Event)](&v.Extended)
		is[func(distlock.Event)](&v.Lost)
		is[func(distlock.Event)](&v.Released)
		is[func(distlock.Event)](&v.Ended)
	}
	var _ distlock.Verdict = distlock.Unanswered
	var _ distlock.Outcome = distlock.Unreachable
	var _ distlock.Severity = distlock.Unsafe
	_ = func(v *distlock.Verdict) {
	}
	_ = func(v *distlock.Vote) {
		is[string](&v.Node)
		is[distlock.Outcome](&v.Outcome)
		is[time.Duration](&v.Latency)
		is[string](&v.Owner)
		is[time.Duration](&v.Remaining)
		is[error](&v.Err)
		var _ func() string = v.String
	}
	var _ func() distlock.Option = distlock.WithAutoExtend
	var _ func(d time.Duration) distlock.Option = distlock.WithMaxHold
	var _ func(n int) distlock.Option = distlock.WithPermits
	var _ func() distlock.Option = distlock.WithReentry
	var _ func() distlock.Option = distlock.WithShared
	var _ func(ttl time.Duration) distlock.Option = distlock.WithTTL
	var _ func(d time.Duration) distlock.Option = distlock.WithWait
}

type ownDistlockChecker struct{}

var _ distlock.Checker = ownDistlockChecker{}

func (ownDistlockChecker) Check(ctx context.Context, cfg distlock.Config) ([]distlock.Finding, error) {
	panic(0)
}

type ownDistlockCompleter struct{}

var _ distlock.Completer = ownDistlockCompleter{}

func (ownDistlockCompleter) Complete(ctx context.Context, req distlock.Request) distlock.Result {
	panic(0)
}

type ownDistlockLister struct{}

var _ distlock.Lister = ownDistlockLister{}

func (ownDistlockLister) List(ctx context.Context, req distlock.Request) (keys []string, res distlock.Result) {
	panic(0)
}

type ownDistlockPoller struct{}

var _ distlock.Poller = ownDistlockPoller{}

func (ownDistlockPoller) Polls() bool { panic(0) }

type ownDistlockReplicator struct{}

var _ distlock.Replicator = ownDistlockReplicator{}

func (ownDistlockReplicator) MinReplicas() int { panic(0) }

type ownDistlockSemaphore struct{}

var _ distlock.Semaphore = ownDistlockSemaphore{}

func (ownDistlockSemaphore) FreePermits(ctx context.Context, req distlock.Request) distlock.Result {
	panic(0)
}

func (ownDistlockSemaphore) PermitKey(key string, permit int) string { panic(0) }

type ownDistlockSharer struct{}

var _ distlock.Sharer = ownDistlockSharer{}

func (ownDistlockSharer) Announce(ctx context.Context, req distlock.Request) { panic(0) }

type ownDistlockStore struct{}

var _ distlock.Store = ownDistlockStore{}

func (ownDistlockStore) Acquire(ctx context.Context, req distlock.Request) distlock.Result { panic(0) }

func (ownDistlockStore) Await(req distlock.Request, wake func(released bool)) (stop func()) { panic(0) }

func (ownDistlockStore) Close() error { panic(0) }

func (ownDistlockStore) Extend(ctx context.Context, req distlock.Request) distlock.Result { panic(0) }

func (ownDistlockStore) HandOver(ctx context.Context, req distlock.Request, granted func(distlock.Result)) distlock.Result {
	panic(0)
}

func (ownDistlockStore) Inspect(ctx context.Context, req distlock.Request) distlock.Result { panic(0) }

func (ownDistlockStore) Release(ctx context.Context, req distlock.Request) distlock.Result { panic(0) }
