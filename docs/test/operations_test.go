package docs_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	otelprom "go.opentelemetry.io/otel/exporters/prometheus"
	"go.opentelemetry.io/otel/sdk/metric"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/extra/otellock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/memory"
	"github.com/lilith/distlock/single"
	"github.com/lilith/distlock/sloglock"
)

func newLocker(t *testing.T, cfg distlock.Config) *distlock.Locker {
	t.Helper()
	locker, err := memory.New(cfg)
	require.NoError(t, err)
	return locker
}

func loggedLocker(client *redis.Client, logger *slog.Logger) (*distlock.Locker, error) {
	locker, err := single.New(client, distlock.Config{KeyPrefix: "myapp:", Trace: sloglock.New(logger)})
	return locker, err
}

func exportingHooks(mux *http.ServeMux, logger *slog.Logger) (*distlock.Trace, error) {
	registry := prometheus.NewRegistry() // or the one that your program has
	mux.Handle("/metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	exporter, err := otelprom.New(otelprom.WithRegisterer(registry))
	if err != nil {
		return nil, err
	}
	return otellock.New(
		otellock.WithMeterProvider(metric.NewMeterProvider(metric.WithReader(exporter))),
		otellock.WithTrace(sloglock.New(logger)),
	)
}

func scrape(mux *http.ServeMux) string {
	answer := httptest.NewRecorder()
	mux.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	return answer.Body.String()
}

func TestTheLogHasTheKeyThatRedisHas(t *testing.T) {
	var log strings.Builder
	servers, _ := redistest.Minis(t, 1)
	locker, err := loggedLocker(redistest.NewClient(t, servers[0].Addr()), slog.New(slog.NewTextHandler(&log, nil)))
	require.NoError(t, err)
	defer locker.Close()
	require.ErrorIs(t, locker.Do(t.Context(), "export", func(ctx context.Context) error {
		require.True(t, servers[0].Del("myapp:export"))
		return distlock.FromContext(ctx).Extend(ctx, 0)
	}), distlock.ErrLost)
	require.Contains(t, log.String(), `level=ERROR msg="distlock: lease lost" key=myapp:export `)
}

func TestThePageHasEachExportedMetricAndItsHooksAlsoLog(t *testing.T) {
	var log strings.Builder
	var server memory.Server
	mux := http.NewServeMux()
	hooks, err := exportingHooks(mux, slog.New(slog.NewTextHandler(&log, nil)))
	require.NoError(t, err)
	locker, err := server.Locker(distlock.Config{Trace: hooks})
	require.NoError(t, err)
	require.Error(t, locker.Do(t.Context(), "export", func(context.Context) error { server.Delete("export"); return nil }))
	require.Contains(t, log.String(), "lease lost")

	names := regexp.MustCompile(`# TYPE (distlock\w+)`).FindAllStringSubmatch(scrape(mux), -1)
	require.Len(t, names, 7)
	for _, name := range names {
		require.Contains(t, read(t, manual("operations.md")), "| `"+name[1]+"` |")
	}
}
