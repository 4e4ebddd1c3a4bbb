package contest_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/lilith/distlock/bench/internal/contest"
	"github.com/lilith/distlock/bench/internal/peer"
)

// checkContexts makes t fail if a turn of w calls a contestant with a context that cannot be
// cancelled.
func checkContexts(t *testing.T, w *contest.Workload) {
	var once sync.Once
	check := func(ctx context.Context, call string) {
		if ctx.Done() == nil {
			once.Do(func() { t.Errorf("%s got a context that cannot be cancelled", call) })
		}
	}
	measure := w.Measure
	w.Measure = func(ctx context.Context, e *contest.Entrant, b contest.Budget) (contest.Sample, error) {
		checked := *e
		checked.Lockers = slices.Clone(e.Lockers)
		for i, l := range e.Lockers {
			checked.Lockers[i] = checkedLocker{l, check}
		}
		return measure(ctx, &checked, b)
	}
}

// A checkedLocker passes the context of each acquisition and release to check.
type checkedLocker struct {
	peer.Locker
	check func(ctx context.Context, call string)
}

func (l checkedLocker) Acquire(ctx context.Context, key string) (peer.Lock, error) {
	l.check(ctx, "Acquire")
	lock, err := l.Locker.Acquire(ctx, key)
	if err != nil {
		return nil, err
	}
	return checkedLock{lock, l.check}, nil
}

func (l checkedLocker) AcquireRenewed(ctx context.Context, key string, ttl time.Duration) (peer.Lease, error) {
	l.check(ctx, "AcquireRenewed")
	lease, err := l.Locker.(peer.Renewer).AcquireRenewed(ctx, key, ttl)
	if err != nil {
		return nil, err
	}
	return checkedLock{lease, l.check}, nil
}

type checkedLock struct {
	peer.Lock
	check func(ctx context.Context, call string)
}

func (l checkedLock) Release(ctx context.Context) error {
	l.check(ctx, "Release")
	return l.Lock.Release(ctx)
}

func (l checkedLock) IsHeld() bool { return l.Lock.(peer.Lease).IsHeld() }
