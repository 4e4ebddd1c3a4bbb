package gocronlock_test

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/extra/gocronlock"
	"github.com/lilith/distlock/memory"
)

func lockerOn(t *testing.T, store distlock.Store) *distlock.Locker {
	t.Helper()
	l, err := distlock.New(store, distlock.Config{})
	require.NoError(t, err)
	return l
}

func TestARejectionSkipsARunOnlyAfterAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		start := time.Now()
		l := gocronlock.New(lockerOn(t, rejectingStore{server.Store(), start.Add(90 * time.Second)}), time.Hour)
		_, err := l.Lock(background, "job")
		require.ErrorIs(t, err, distlock.ErrRejected)
		require.InDelta(t, time.Minute, time.Since(start), float64(2*time.Second))
		_, err = l.Lock(background, "job")
		require.NoError(t, err)
	})
}

// flakyStore leaves every twentieth acquisition unanswered, and rejects the others.
type flakyStore struct {
	distlock.Store
	calls atomic.Int32
}

func (s *flakyStore) Acquire(context.Context, distlock.Request) distlock.Result {
	if s.calls.Add(1)%20 == 0 {
		return distlock.Result{Verdict: distlock.Unanswered}
	}
	return distlock.Result{Verdict: distlock.Rejected}
}

func TestALostAnswerDoesNotRestartTheMinuteOfRejections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		start := time.Now()
		_, err := gocronlock.New(lockerOn(t, &flakyStore{Store: server.Store()}), time.Hour).Lock(background, "job")
		require.ErrorIs(t, err, distlock.ErrRejected)
		require.Less(t, time.Since(start), 70*time.Second)
	})
}

// uninspectableStore fails every inspection with a verdict.
type uninspectableStore struct {
	distlock.Store
	verdict distlock.Verdict
}

func (s uninspectableStore) Inspect(context.Context, distlock.Request) distlock.Result {
	return distlock.Result{Verdict: s.verdict, Votes: []distlock.Vote{{Node: "a", Err: errors.New("the cause")}}}
}

func TestLockReportsWhyItCannotFindTheOwner(t *testing.T) {
	for verdict, want := range map[distlock.Verdict]error{
		distlock.Unanswered: distlock.ErrUnavailable,
		distlock.Rejected:   distlock.ErrRejected,
	} {
		synctest.Test(t, func(t *testing.T) {
			var server memory.Server
			store := uninspectableStore{splitStore{server.Store(), time.Now().Add(time.Hour)}, verdict}
			_, err := gocronlock.New(lockerOn(t, store), 10*time.Second).Lock(background, "job")
			require.ErrorIs(t, err, want)
			require.ErrorAs(t, err, new(*distlock.OperationError))
			require.ErrorContains(t, err, "the cause")
		})
	}
}

// limitedStore works on 100 acquisitions at a time, and leaves further ones unanswered.
type limitedStore struct {
	distlock.Store
	inFlight atomic.Int32
}

func (s *limitedStore) Acquire(ctx context.Context, req distlock.Request) distlock.Result {
	defer s.inFlight.Add(-1)
	overloaded := s.inFlight.Add(1) > 100
	time.Sleep(10 * time.Millisecond)
	if overloaded {
		return distlock.Result{Verdict: distlock.Unanswered}
	}
	return s.Store.Acquire(ctx, req)
}

func TestABurstNeitherOverloadsTheNodesNorSkipsARun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		l := gocronlock.New(lockerOn(t, &limitedStore{Store: server.Store()}), 30*time.Second)
		start := time.Now()
		var skipped atomic.Int32
		var wg sync.WaitGroup
		for i := range 3000 {
			wg.Go(func() {
				if _, err := l.Lock(background, strconv.Itoa(i)); err != nil {
					skipped.Add(1)
				}
			})
		}
		wg.Wait()
		require.Zero(t, skipped.Load())
		require.Less(t, time.Since(start), 500*time.Millisecond, "no attempt needs a retry")
	})
}
