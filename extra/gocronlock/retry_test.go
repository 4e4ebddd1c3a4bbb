package gocronlock_test

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/extra/gocronlock"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/memstore"
	"github.com/lilith/distlock/internal/test/tier"
)

func lockerOn(t *testing.T, store assemble.Store) *distlock.Locker {
	t.Helper()
	l, err := assemble.Locker(store, distlock.Config{})
	require.NoError(t, err)
	return l
}

func TestARejectionSkipsARunOnlyAfterAMinute(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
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
	assemble.Store
	calls atomic.Int32
}

func (s *flakyStore) Acquire(context.Context, backend.AcquireRequest) backend.AcquireResult {
	if s.calls.Add(1)%20 == 0 {
		return backend.AcquireResult{Decision: backend.Decision{Verdict: backend.Unanswered}}
	}
	return backend.AcquireResult{Decision: backend.Decision{Verdict: backend.Rejected}}
}

func TestALostAnswerDoesNotRestartTheMinuteOfRejections(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		start := time.Now()
		_, err := gocronlock.New(lockerOn(t, &flakyStore{Store: server.Store()}), time.Hour).Lock(background, "job")
		require.ErrorIs(t, err, distlock.ErrRejected)
		require.Less(t, time.Since(start), 70*time.Second)
	})
}

// uninspectableStore fails every inspection with a verdict.
type uninspectableStore struct {
	assemble.Store
	verdict backend.Verdict
}

func (s uninspectableStore) Inspect(context.Context, backend.InspectRequest) backend.InspectResult {
	return backend.InspectResult{
		Decision: backend.Decision{Verdict: s.verdict, Votes: []backend.Vote{{Node: "a", Err: errors.New("the cause")}}},
	}
}

func TestLockReportsWhyItCannotFindTheOwner(t *testing.T) {
	for verdict, want := range map[backend.Verdict]error{
		backend.Unanswered: distlock.ErrUnavailable,
		backend.Rejected:   distlock.ErrRejected,
	} {
		tier.Seeded(t, func(t *testing.T) {
			var server memstore.Server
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
	assemble.Store
	inFlight atomic.Int32
}

func (s *limitedStore) Acquire(ctx context.Context, req backend.AcquireRequest) backend.AcquireResult {
	defer s.inFlight.Add(-1)
	overloaded := s.inFlight.Add(1) > 100
	time.Sleep(10 * time.Millisecond)
	if overloaded {
		return backend.AcquireResult{Decision: backend.Decision{Verdict: backend.Unanswered}}
	}
	return s.Store.Acquire(ctx, req)
}

func TestABurstNeitherOverloadsTheNodesNorSkipsARun(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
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
