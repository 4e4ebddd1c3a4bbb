package gocronlock_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/extra/gocronlock"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/memstore"
	"github.com/lilith/distlock/internal/test/tier"
	"github.com/lilith/distlock/memory"
)

func newElector(t *testing.T, server *memstore.Server) *gocronlock.Elector {
	t.Helper()
	l, err := server.Locker(distlock.Config{})
	require.NoError(t, err)
	e := gocronlock.NewElector(l, "leader")
	synctest.Wait()
	return e
}

func TestOneInstanceLeads(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		a, b := newElector(t, &server), newElector(t, &server)
		time.Sleep(time.Hour)
		require.NoError(t, a.IsLeader(background))
		require.ErrorContains(t, b.IsLeader(background), `another instance is the leader for "leader"`)

		require.NoError(t, a.Close())
		synctest.Wait()
		require.ErrorContains(t, a.IsLeader(background), "takes no part in the election")
		require.NoError(t, b.IsLeader(background), "it takes over at once")
		require.NoError(t, b.Close())
	})
}

func TestALostLeadershipEnds(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		e := newElector(t, &server)
		server.SetDown(true)
		time.Sleep(time.Minute)
		require.Error(t, e.IsLeader(background))
		server.SetDown(false)
		time.Sleep(time.Minute)
		require.NoError(t, e.IsLeader(background), "it is elected again")
		require.NoError(t, e.Close())
	})
}

func TestAnElectorReportsItsError(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, err := memory.New(distlock.Config{})
		require.NoError(t, err)
		require.NoError(t, l.Close())
		e := gocronlock.NewElector(l, "leader")
		synctest.Wait()
		require.ErrorIs(t, e.IsLeader(background), distlock.ErrClosed)
		require.ErrorIs(t, e.Close(), distlock.ErrClosed)
	})
}

// rejectingStore rejects requests for some time, like a Redis that has forgotten its users.
type rejectingStore struct {
	assemble.Store
	until time.Time
}

func (s rejectingStore) Acquire(ctx context.Context, req backend.AcquireRequest) backend.AcquireResult {
	if time.Now().Before(s.until) {
		return backend.AcquireResult{Decision: backend.Decision{Verdict: backend.Rejected}}
	}
	return s.Store.Acquire(ctx, req)
}

func TestAnElectorGoesOnAfterARejection(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		l, err := assemble.Locker(rejectingStore{server.Store(), time.Now().Add(time.Minute)}, distlock.Config{})
		require.NoError(t, err)
		e := gocronlock.NewElector(l, "leader")
		require.ErrorIs(t, e.IsLeader(background), distlock.ErrRejected, "when the wait times out")
		time.Sleep(49 * time.Second)
		require.ErrorIs(t, e.IsLeader(background), distlock.ErrRejected)
		time.Sleep(4 * time.Second)
		require.NoError(t, e.IsLeader(background))
		require.NoError(t, e.Close())
	})
}

func TestAnElectorReportsARejectionWhenItIsClosed(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		l, err := assemble.Locker(rejectingStore{server.Store(), time.Now().Add(time.Minute)}, distlock.Config{})
		require.NoError(t, err)
		e := gocronlock.NewElector(l, "leader")
		synctest.Wait()
		require.ErrorIs(t, e.Close(), distlock.ErrRejected)
	})
}

func TestOnlyTheLeaderRunsJobs(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		var ran [2]int
		for i := range ran {
			e := newElector(t, &server)
			s, err := gocron.NewScheduler(gocron.WithDistributedElector(e))
			require.NoError(t, err)
			_, err = s.NewJob(gocron.DurationJob(time.Minute), gocron.NewTask(func() { ran[i]++ }))
			require.NoError(t, err)
			s.Start()
			defer func() {
				require.NoError(t, s.Shutdown())
				require.NoError(t, e.Close())
			}()
		}
		time.Sleep(time.Hour + time.Second)
		synctest.Wait()
		require.Equal(t, [2]int{60, 0}, ran)
	})
}

// distantStore takes a round trip for each acquisition.
type distantStore struct{ assemble.Store }

const roundTrip = 20 * time.Millisecond

func (s distantStore) Acquire(ctx context.Context, req backend.AcquireRequest) backend.AcquireResult {
	time.Sleep(roundTrip)
	return s.Store.Acquire(ctx, req)
}

func TestJobsThatAreDueBeforeTheFirstElectionRunOnce(t *testing.T) {
	const fault = 3 * time.Second
	for name, store := range map[string]func(*memstore.Server) assemble.Store{
		"no fault": func(s *memstore.Server) assemble.Store { return s.Store() },
		"split":    func(s *memstore.Server) assemble.Store { return splitStore{s.Store(), time.Now().Add(fault)} },
		"rejected": func(s *memstore.Server) assemble.Store { return rejectingStore{s.Store(), time.Now().Add(fault)} },
		"outage": func(s *memstore.Server) assemble.Store {
			s.SetDown(true)
			time.AfterFunc(fault, func() { s.SetDown(false) })
			return s.Store()
		},
	} {
		t.Run(name, func(t *testing.T) {
			tier.Seeded(t, func(t *testing.T) {
				var server memstore.Server
				var runs [20]atomic.Int32
				for range 3 {
					e := gocronlock.NewElector(lockerOn(t, distantStore{store(&server)}), "leader")
					s, err := gocron.NewScheduler(gocron.WithDistributedElector(e))
					require.NoError(t, err)
					for i := range runs {
						_, err = s.NewJob(gocron.DurationJob(time.Hour), gocron.NewTask(func() { runs[i].Add(1) }),
							gocron.WithStartAt(gocron.WithStartImmediately()))
						require.NoError(t, err)
					}
					s.Start()
					defer func() {
						require.NoError(t, s.Shutdown())
						require.NoError(t, e.Close())
					}()
				}
				time.Sleep(time.Minute)
				for i := range runs {
					require.EqualValues(t, 1, runs[i].Load())
				}
			})
		})
	}
}

func TestAFollowerWaitsOnlyUntilItKnowsOfTheLeader(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		leader := newElector(t, &server)
		defer func() { require.NoError(t, leader.Close()) }()
		start := time.Now()
		e := gocronlock.NewElector(lockerOn(t, distantStore{server.Store()}), "leader")
		defer func() { require.NoError(t, e.Close()) }()
		for range 2 {
			require.ErrorContains(t, e.IsLeader(background), "another instance")
			require.Equal(t, roundTrip, time.Since(start))
		}
	})
}

func TestTheWaitForTheFirstElectionIsBounded(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		server.SetDown(true)
		start := time.Now()
		e, closed := newElector(t, &server), newElector(t, &server)
		defer func() { require.NoError(t, e.Close()) }()

		require.NoError(t, closed.Close())
		require.ErrorContains(t, closed.IsLeader(background), "takes no part")
		ctx, cancel := context.WithTimeout(background, time.Second)
		defer cancel()
		require.ErrorIs(t, e.IsLeader(ctx), context.DeadlineExceeded)
		require.Equal(t, time.Second, time.Since(start))
		for range 2 {
			require.ErrorIs(t, e.IsLeader(background), distlock.ErrUnavailable)
			require.Equal(t, 10*time.Second, time.Since(start))
		}

		server.SetDown(false)
		time.Sleep(time.Minute)
		require.NoError(t, e.IsLeader(background), "the instance is still a candidate")
	})
}

func TestAShortOutageDoesNotInterruptTheLeader(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var server memstore.Server
		e := newElector(t, &server)
		for second := range 60 {
			server.SetDown(second >= 9 && second < 24) // from just before the first extension
			require.NoError(t, e.IsLeader(background))
			time.Sleep(time.Second)
		}
		require.NoError(t, e.Close())
	})
}
