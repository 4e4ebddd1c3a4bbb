package main

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/memory"
)

// The tests in this file run on virtual time, where a night takes no time. A memory.Server stands for Redis.

const grace, patience = 10 * time.Second, 15 * time.Second

// newService returns one machine's service, without any work.
func newService(t *testing.T, server *memory.Server, cfg distlock.Config) *service {
	t.Helper()
	locker, err := server.Locker(cfg)
	require.NoError(t, err)
	p := &probes{locker: locker, patience: patience, grace: grace}
	return &service{locker: locker, log: slog.New(slog.DiscardHandler), probes: p}
}

// onThreeMachines runs job for the given time in three services.
func onThreeMachines(t *testing.T, cfg distlock.Config, d time.Duration, job func(context.Context, *service)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	var server memory.Server
	var machines sync.WaitGroup
	for range 3 {
		s := newService(t, &server, cfg)
		machines.Go(func() { job(ctx, s) })
	}
	machines.Wait()
}

func (s *service) post(order string) int {
	answer := httptest.NewRecorder()
	s.routes().ServeHTTP(answer, httptest.NewRequest(http.MethodPost, "/orders/"+order+"/ship", nil))
	return answer.Code
}

func TestAnAddressWithoutAHostIsRefused(t *testing.T) {
	defer func(s string, n int) { *servers, *replicas = s, n }(*servers, *replicas)
	for _, list := range []string{":", ","} {
		*servers, *replicas = list, 0
		require.ErrorContains(t, run(t.Context(), work{}), "look for a variable that is not set")
	}
}

func TestAnOrderIsShippedByOneRequestAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		one, other := newService(t, &server, distlock.Config{}), newService(t, &server, distlock.Config{})
		other.ship = func(context.Context, uint64) error { return nil }
		one.ship = func(context.Context, uint64) error {
			require.Equal(t, http.StatusConflict, other.post("42"))
			require.Equal(t, http.StatusConflict, other.post("042"))
			require.Equal(t, http.StatusNoContent, other.post("43"))
			return nil
		}
		require.Equal(t, http.StatusNoContent, one.post("42"))
		require.Equal(t, http.StatusNoContent, other.post("42"))
		require.Equal(t, http.StatusBadRequest, other.post("42:fence"))
	})
}

func TestARequestOutlastsAQuickRestartOfRedis(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		s := newService(t, &server, distlock.Config{})
		s.ship = func(context.Context, uint64) error { return nil }
		server.SetDown(true)
		time.AfterFunc(1600*time.Millisecond, func() { server.SetDown(false) })
		require.Equal(t, http.StatusNoContent, s.post("42"))
	})
}

func TestWorkThatHasBegunNeverLooksLikeARefusal(t *testing.T) {
	for name, ship := range map[string]func(context.Context, *memory.Server) error{
		"an inner lock is held":        func(context.Context, *memory.Server) error { return distlock.ErrHeld },
		"an inner lock is unavailable": func(context.Context, *memory.Server) error { return distlock.ErrUnavailable },
		"the work hangs":               func(ctx context.Context, _ *memory.Server) error { return sleep(ctx, time.Hour) },
		"the lock is lost": func(ctx context.Context, server *memory.Server) error {
			server.Delete("order:42")
			return sleep(ctx, time.Second)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			var server memory.Server
			s := newService(t, &server, distlock.Config{})
			s.ship = func(ctx context.Context, _ uint64) error { return ship(ctx, &server) }
			require.Equal(t, http.StatusInternalServerError, s.post("42"), name)
		})
	}
}

func TestACallerThatHangsUpCutsNoWorkShort(t *testing.T) {
	s := newService(t, new(memory.Server), distlock.Config{})
	request, hangUp := context.WithCancel(t.Context())
	s.ship = func(ctx context.Context, _ uint64) error { hangUp(); return ctx.Err() }
	answer := httptest.NewRecorder()
	s.routes().ServeHTTP(answer, httptest.NewRequestWithContext(request, http.MethodPost, "/orders/42/ship", nil))
	require.Equal(t, http.StatusNoContent, answer.Code)
}

func TestAllWorkHasTimeToStopBeforeItsKeyExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(t, new(memory.Server), distlock.Config{Grace: grace})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var leases []time.Duration
		measure := func(ctx context.Context) error {
			leases = append(leases, time.Until(distlock.FromContext(ctx).ValidUntil()))
			return ctx.Err()
		}
		s.work = work{
			ship:     func(ctx context.Context, _ uint64) error { return measure(ctx) },
			report:   measure,
			dispatch: func(ctx context.Context, _ func()) error { return measure(ctx) },
		}
		s.post("42")
		s.everyNight(ctx)
		ctx, cancel = context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		s.campaign(ctx)
		require.Len(t, leases, 3)
		require.Less(t, slices.Max(leases), 30*time.Second-grace)
	})
}

func TestAReportWhoseSuccessIsNotRecordedIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		var log strings.Builder
		s := newService(t, &server, distlock.Config{})
		s.log, s.report = slog.New(slog.NewTextHandler(&log, nil)), func(context.Context) error { server.SetDown(true); return nil }
		defer server.SetDown(false)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		s.everyNight(ctx)
		require.Contains(t, log.String(), "report written, but it may be repeated")
	})
}

func TestAnotherMachineWritesTheReportThatOneDoesNot(t *testing.T) {
	for name, fault := range map[string]func(context.Context) error{
		"it fails": func(context.Context) error { return errors.New("disk full") },
		"it hangs": func(ctx context.Context) error { return sleep(ctx, 100*time.Hour) },
	} {
		synctest.Test(t, func(t *testing.T) {
			runs := 0 // guarded by the lock
			onThreeMachines(t, distlock.Config{}, 72*time.Hour, func(ctx context.Context, s *service) {
				s.report = func(ctx context.Context) error {
					if runs++; runs == 2 {
						return fault(ctx)
					}
					return nil
				}
				s.everyNight(ctx)
			})
			require.Equal(t, 5, runs, "%s: one run at the start, one in each of three nights, and the faulty one", name)
		})
	}
}

func TestEachMachineTriesAFailingReportFourTimesAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		runs := 0 // guarded by the lock
		onThreeMachines(t, distlock.Config{}, 59*time.Minute, func(ctx context.Context, s *service) {
			s.report = func(context.Context) error { runs++; return errors.New("disk full") }
			s.everyNight(ctx)
		})
		require.Equal(t, 3*4, runs)
	})
}

func TestAnOutageIsLoggedAndOnlyDelaysTheReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		var log strings.Builder
		s := newService(t, &server, distlock.Config{})
		s.log, s.report = slog.New(slog.NewTextHandler(&log, nil)), func(context.Context) error { return nil }
		server.SetDown(true)
		time.AfterFunc(26*time.Second, func() { server.SetDown(false) })
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		s.everyNight(ctx)
		require.Regexp(t, `^.*"report not started".*unavailable.*\n.*"report written".*\n$`, log.String())
	})
}

func TestAnotherCandidateLeadsAfterAFailure(t *testing.T) {
	for _, polls := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var leaders []*service // guarded by the lock
			onThreeMachines(t, distlock.Config{NoWakeups: polls}, 20*time.Minute, func(ctx context.Context, s *service) {
				s.dispatch = func(ctx context.Context, _ func()) error {
					leaders = append(leaders, s)
					return errors.Join(sleep(ctx, time.Minute), errors.New("disk full"))
				}
				s.campaign(ctx)
			})
			require.Greater(t, len(leaders), 15)
			for i := range leaders[1:] {
				require.NotSame(t, leaders[i], leaders[i+1])
			}
		})
	}
}
