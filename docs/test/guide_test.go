package docs_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/memory"
)

func process(ctx context.Context) error {
	select {
	case <-time.After(5 * time.Second): // your work
		return nil
	case <-ctx.Done(): // the lease is lost, or the caller has cancelled
		return context.Cause(ctx)
	}
}

func TestTheWorkStopsWhenItsLockIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		locker, _ := server.Locker(distlock.Config{TTL: 3 * time.Second})
		_ = locker.Do(t.Context(), "job", func(ctx context.Context) error {
			server.Delete("job") // with the KeyPrefix, if you set one
			if err := process(ctx); err == nil {
				t.Error("the work went on without its lock")
			}
			return nil
		})
	})
}

// shipHandler serves the route "POST /orders/{id}/ship".
func shipHandler(locker *distlock.Locker, ship func(ctx context.Context, id string) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		id := r.PathValue("id")
		ran, err := locker.TryDo(r.Context(), "order:"+id, func(ctx context.Context) error { return ship(ctx, id) })
		switch {
		case ran && err == nil:
			w.WriteHeader(http.StatusNoContent)
		case ran: // the work has failed, or its lease was lost
			slog.Error("shipping failed", "order", id, "error", err)
			http.Error(w, "the order may or may not be shipped", http.StatusInternalServerError)
		case err == nil:
			http.Error(w, "another request has this order", http.StatusConflict)
		default: // the work has not begun
			http.Error(w, "try again later", http.StatusServiceUnavailable)
		}
	}
}

// lockerOn returns the Locker of another process.
func lockerOn(t *testing.T, server *memory.Server) *distlock.Locker {
	t.Helper()
	locker, err := server.Locker(distlock.Config{})
	require.NoError(t, err)
	return locker
}

func TestTheHandlerTellsItsFourResultsApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		post := func(ship func(context.Context) error) int {
			w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", nil)
			r.SetPathValue("id", "42")
			shipHandler(lockerOn(t, &server), func(ctx context.Context, _ string) error { return ship(ctx) })(w, r)
			return w.Code
		}
		require.Equal(t, http.StatusNoContent, post(func(ctx context.Context) error {
			require.Equal(t, http.StatusConflict, post(process))
			return process(ctx)
		}))
		require.Equal(t, http.StatusInternalServerError, post(func(ctx context.Context) error {
			server.Delete("order:42")
			<-ctx.Done()
			return nil
		}))
		server.SetDown(true)
		require.Equal(t, http.StatusServiceUnavailable, post(process))
	})
}

func everyHour(ctx context.Context, locker *distlock.Locker, report func(context.Context) error) {
	for ctx.Err() == nil {
		ran, err := locker.Once(ctx, "report", time.Hour, report,
			distlock.WithMaxHold(50*time.Minute)) // stops a run that hangs, so choose more than the job ever takes
		if err != nil && ctx.Err() == nil {
			slog.Error("report failed", "ran", ran, "error", err)
		}
		pause(ctx, time.Minute)
	}
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

func TestThreeMachinesWriteOneReportAnHourAndRepeatAFailedOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		var runs atomic.Int32
		ctx, cancel := context.WithTimeout(t.Context(), 150*time.Minute)
		defer cancel()
		for range 3 {
			go everyHour(ctx, lockerOn(t, &server), func(ctx context.Context) error {
				if runs.Add(1) == 1 {
					return errors.New("the first run fails")
				}
				return process(ctx)
			})
		}
		<-ctx.Done()
		require.EqualValues(t, 1+3, runs.Load())
	})
}

func campaign(ctx context.Context, locker *distlock.Locker, dispatch func(context.Context) error) {
	for ctx.Err() == nil {
		err := locker.Lead(ctx, "dispatcher", dispatch) // dispatch works until its context is cancelled
		if err != nil && ctx.Err() == nil {
			slog.Error("leader failed", "error", err)
		}
		pause(ctx, 5*time.Second) // so that another candidate wins
	}
}

func TestALeaderStopsWithinTenSecondsOfLosingItsKeyAndLeadsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		var terms atomic.Int32
		go campaign(t.Context(), lockerOn(t, &server), func(ctx context.Context) error {
			terms.Add(1)
			<-ctx.Done()
			return context.Cause(ctx)
		})
		time.Sleep(time.Hour + time.Millisecond)
		require.EqualValues(t, 1, terms.Load())
		server.Delete("dispatcher")
		time.Sleep(10 * time.Second)
		require.EqualValues(t, 2, terms.Load())
	})
}

func TestTheConfigOfTheGuideOutlastsItsOutageAndLeavesItsGrace(t *testing.T) {
	requireOutageAndGrace(t, distlock.Config{}, 16*time.Second, 5300*time.Millisecond,
		func(ctx context.Context, locker *distlock.Locker, work func(context.Context) error) error {
			return locker.Do(ctx, "import", work)
		})
}
