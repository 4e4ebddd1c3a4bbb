package docs_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/extra/otellock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/memory"
	"github.com/lilith/distlock/single"
)

func newLocker(t *testing.T, cfg distlock.Config) *distlock.Locker {
	t.Helper()
	locker, err := memory.New(cfg)
	require.NoError(t, err)
	return locker
}

func measuredLocker(client *redis.Client) (*distlock.Locker, error) {
	hooks, err := otellock.New()
	if err != nil {
		return nil, err
	}
	return single.New(client, distlock.Config{KeyPrefix: "myapp:", Trace: hooks})
}

func TestTheGlobalProviderGetsMetricsOfThePage(t *testing.T) {
	reader := metric.NewManualReader()
	otel.SetMeterProvider(metric.NewMeterProvider(metric.WithReader(reader)))
	servers, _ := redistest.Minis(t, 1)
	locker, err := measuredLocker(redistest.NewClient(t, servers[0].Addr()))
	require.NoError(t, err)
	defer locker.Close()
	require.NoError(t, locker.Do(t.Context(), "export", work))

	var collected metricdata.ResourceMetrics
	require.NoError(t, reader.Collect(t.Context(), &collected))
	require.NotEmpty(t, collected.ScopeMetrics)
	for _, m := range collected.ScopeMetrics[0].Metrics {
		require.Contains(t, read(t, manual("observability.md")), "| `"+m.Name+"` |")
	}
}

func loggingHooks(log *slog.Logger) *distlock.Trace {
	return &distlock.Trace{
		Attempt: func(e distlock.Event) { // also while Once or Lead waits
			if errors.Is(e.Err, distlock.ErrUnavailable) || errors.Is(e.Err, distlock.ErrRejected) {
				log.Warn("Redis failed", "key", e.Key, "error", e.Err)
			}
		},
		Lost: func(e distlock.Event) { log.Error("lock lost", "key", e.Key, "error", e.Err) },
	}
}

func TestTheHooksLogAnOutageAndALossButNoRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		var log strings.Builder
		locker, err := server.Locker(distlock.Config{Trace: loggingHooks(slog.New(slog.NewTextHandler(&log, nil)))})
		require.NoError(t, err)
		require.ErrorIs(t, locker.Do(t.Context(), "job", func(ctx context.Context) error {
			require.ErrorIs(t, locker.Do(t.Context(), "job", work), distlock.ErrHeld)
			require.Empty(t, log.String())
			server.Delete("job")
			<-ctx.Done()
			return nil
		}), distlock.ErrLost)
		server.SetDown(true)
		defer server.SetDown(false)
		require.ErrorIs(t, locker.Do(t.Context(), "job", work), distlock.ErrUnavailable)
		synctest.Wait()
		require.Regexp(t, `(?s)"lock lost" key=job.*"Redis failed" key=job`, log.String())
	})
}
