package main

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/memory"
)

func (s *service) get(path string) *httptest.ResponseRecorder {
	answer := httptest.NewRecorder()
	s.routes().ServeHTTP(answer, httptest.NewRequest(http.MethodGet, path, nil))
	return answer
}

// candidate returns a service that campaigns until the test ends. Its work needs timeToStop after its context has ended.
func candidate(t *testing.T, server *memory.Server, timeToStop time.Duration) *service {
	s := newService(t, server, distlock.Config{Grace: grace, RenewEvery: time.Second})
	s.dispatch = func(ctx context.Context, progress func()) error {
		for sleep(ctx, time.Second) == nil {
			progress()
		}
		return sleep(t.Context(), timeToStop)
	}
	go s.campaign(t.Context())
	synctest.Wait()
	return s
}

const (
	leads   = "distlock_lock_count{distlock_lock_key=\"dispatcher\"} 1\n"
	follows = "distlock_lock_count{distlock_lock_key=\"dispatcher\"} 0\n"
)

func TestAnOutageFailsNoProbeOfALeaderOrAStandby(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		leader, standby := candidate(t, &server, grace-time.Second), candidate(t, &server, 0)
		require.Equal(t, leads, leader.get("/metrics").Body.String())
		require.Equal(t, follows, standby.get("/metrics").Body.String())
		for range 120 {
			for _, s := range []*service{leader, standby} {
				require.Equal(t, http.StatusOK, s.get("/readyz").Code)
				require.Equal(t, http.StatusOK, s.get("/livez").Code)
			}
			server.SetDown(true)
			time.Sleep(500 * time.Millisecond)
		}
		require.Equal(t, follows, leader.get("/metrics").Body.String())
	})
}

func TestANewProcessIsAliveButNotReadyUntilRedisAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		server.SetDown(true)
		s := candidate(t, &server, 0)
		require.Equal(t, http.StatusOK, s.get("/livez").Code)
		require.Equal(t, http.StatusServiceUnavailable, s.get("/readyz").Code)
		server.SetDown(false)
		require.Equal(t, http.StatusOK, s.get("/readyz").Code)
	})
}

// That lock may yet fail, as for lack of replicas.
func TestTheTrialLockOfAnotherProcessMakesNoProcessReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		s, other := candidate(t, &server, 0), candidate(t, &server, 0)
		trial, err := other.locker.Acquire(t.Context(), "ready")
		require.NoError(t, err)
		require.Equal(t, http.StatusServiceUnavailable, s.get("/readyz").Code)
		require.NoError(t, trial.Release(t.Context()))
		require.Equal(t, http.StatusOK, s.get("/readyz").Code)
	})
}

func TestALeaderIsAliveOnlyWhileItsWorkReportsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, new(memory.Server), distlock.Config{})
		s.dispatch = func(ctx context.Context, progress func()) error {
			for sleep(ctx, time.Minute) == nil {
				progress()
			}
			return nil
		}
		go s.campaign(t.Context())
		for range 2 {
			time.Sleep(patience - time.Second)
			require.Equal(t, http.StatusOK, s.get("/livez").Code)
			time.Sleep(2 * time.Second)
			require.Equal(t, http.StatusServiceUnavailable, s.get("/livez").Code)
			time.Sleep(time.Minute - patience - time.Second)
		}
	})
}

// The process would exit a moment later. The tests of the manual play that with processes.
func TestAfterALostLeaseTheWorkGetsItsGraceWhateverItReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		s := newService(t, &server, distlock.Config{RenewEvery: time.Second})
		s.probes.grace = 3 * patience
		s.dispatch = func(_ context.Context, progress func()) error {
			for sleep(t.Context(), time.Second) == nil {
				progress()
			}
			return nil
		}
		go s.campaign(t.Context())
		time.Sleep(time.Minute)
		server.Delete("dispatcher")
		time.Sleep(s.probes.grace - time.Second)
		require.Equal(t, follows, s.get("/metrics").Body.String())
		require.Equal(t, http.StatusOK, s.get("/livez").Code)
		require.LessOrEqual(t, time.Until(*s.probes.term.Load().due.Load()), 3*time.Second)
	})
}

func TestWorkThatReportsProgressMayOutlastTheGraceAtAShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, new(memory.Server), distlock.Config{})
		ctx, shutDown := context.WithCancel(t.Context())
		s.dispatch = func(ctx context.Context, progress func()) error {
			shutDown()
			for range 10 {
				time.Sleep(patience / 2)
				progress()
			}
			require.True(t, distlock.FromContext(ctx).IsHeld())
			return nil
		}
		s.campaign(ctx)
		time.Sleep(time.Second) // until exitIfStuck has returned
	})
}
