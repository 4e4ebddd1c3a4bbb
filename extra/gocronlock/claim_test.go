package gocronlock_test

import (
	"context"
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

// lossyStore carries out the first acquisition, but returns another result and does not roll back.
type lossyStore struct {
	assemble.Store
	first *backend.AcquireResult
}

func (s *lossyStore) Acquire(ctx context.Context, req backend.AcquireRequest) backend.AcquireResult {
	res := s.Store.Acquire(ctx, req)
	if s.first != nil {
		res, s.first = *s.first, nil
	}
	return res
}

func TestTheLeftoverOfAFailedAttemptDoesNotSkipARun(t *testing.T) {
	for name, first := range map[string]backend.AcquireResult{
		"lost answer": {Decision: backend.Decision{Verdict: backend.Unanswered}},
		"split vote":  {Decision: backend.Decision{Verdict: backend.Denied}, Obstacle: backend.Obstacle{Split: true}},
		"late grant": {Decision: backend.Decision{Verdict: backend.Denied, Votes: []backend.Vote{
			{Outcome: backend.Granted}, {Outcome: backend.Refused}, {Outcome: backend.Unreachable},
		}}},
	} {
		t.Run(name, func(t *testing.T) {
			tier.Seeded(t, func(t *testing.T) {
				var server memstore.Server
				l := gocronlock.New(lockerOn(t, &lossyStore{server.Store(), &first}), time.Hour)
				_, err := l.Lock(background, "job")
				require.NoError(t, err)
			})
		})
	}
}

func TestAfterALostAnswerARunElsewhereStillSkipsTheJob(t *testing.T) {
	for _, duration := range []time.Duration{time.Second, 10 * time.Minute} {
		tier.Seeded(t, func(t *testing.T) {
			var server memstore.Server
			run := lock(t, newLocker(t, &server, time.Hour))
			time.AfterFunc(duration, func() { _ = run.Unlock(background) })
			l := gocronlock.New(lockerOn(t, &lossyStore{server.Store(), &backend.AcquireResult{}}), time.Hour)
			start := time.Now()
			_, err := l.Lock(background, "job")
			require.ErrorIs(t, err, distlock.ErrHeld)
			require.Less(t, time.Since(start), min(duration, 30*time.Second)+3*time.Second)
		})
	}
}
