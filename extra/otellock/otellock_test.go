package otellock_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/goleak"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/extra/otellock"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/memstore"
	"github.com/lilith/distlock/internal/test/tier"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var background = context.Background()

// A fixture is a Locker with exporters for its spans and metrics.
type fixture struct {
	*distlock.Locker
	t      *testing.T
	server memstore.Server
	hooks  *distlock.Trace
	tracer trace.Tracer
	spans  *tracetest.InMemoryExporter
	reader *sdkmetric.ManualReader
}

func newFixture(t *testing.T, cfg distlock.Config, opts ...otellock.Option) *fixture {
	t.Helper()
	r := &fixture{t: t, spans: tracetest.NewInMemoryExporter(), reader: sdkmetric.NewManualReader()}
	tracers := sdktrace.NewTracerProvider(sdktrace.WithSyncer(r.spans))
	r.tracer = tracers.Tracer("test")
	hooks, err := otellock.New(append(opts, otellock.WithTracerProvider(tracers),
		otellock.WithMeterProvider(sdkmetric.NewMeterProvider(sdkmetric.WithReader(r.reader))))...)
	require.NoError(t, err)
	cfg.Trace, r.hooks = hooks, hooks
	r.Locker, err = r.server.Locker(cfg)
	require.NoError(t, err)
	return r
}

// span returns the only span of that name.
func (r *fixture) span(name string) tracetest.SpanStub {
	r.t.Helper()
	var found []tracetest.SpanStub
	for _, s := range r.spans.GetSpans() {
		if s.Name == name {
			found = append(found, s)
		}
	}
	require.Len(r.t, found, 1)
	return found[0]
}

// metrics returns the data of each metric by its name without "distlock.lock.".
func (r *fixture) metrics() map[string]metricdata.Metrics {
	r.t.Helper()
	var all metricdata.ResourceMetrics
	require.NoError(r.t, r.reader.Collect(background, &all))
	byName := make(map[string]metricdata.Metrics)
	for _, scope := range all.ScopeMetrics {
		for _, m := range scope.Metrics {
			name, ok := strings.CutPrefix(m.Name, "distlock.lock.")
			require.True(r.t, ok, m.Name)
			byName[name] = m
		}
	}
	return byName
}

// sums returns the value of a counter for each set of attributes.
func (r *fixture) sums(name string) map[string]int64 {
	r.t.Helper()
	sums := make(map[string]int64)
	data, _ := r.metrics()[name].Data.(metricdata.Sum[int64])
	for _, p := range data.DataPoints {
		sums[text(p.Attributes)] = p.Value
	}
	return sums
}

// errors returns the sums of that counter, without the series that are still at 0.
func (r *fixture) errors() map[string]int64 {
	sums := r.sums("errors")
	maps.DeleteFunc(sums, func(_ string, sum int64) bool { return sum == 0 })
	return sums
}

// seconds returns the sum of a histogram for each set of attributes.
func (r *fixture) seconds(name string) map[string]float64 {
	r.t.Helper()
	sums := make(map[string]float64)
	data, _ := r.metrics()[name].Data.(metricdata.Histogram[float64])
	for _, p := range data.DataPoints {
		sums[text(p.Attributes)] = p.Sum
	}
	return sums
}

func text(set attribute.Set) string { return set.Encoded(attribute.DefaultEncoder()) }

func attributes(s tracetest.SpanStub) string { return text(attribute.NewSet(s.Attributes...)) }

func TestTheWaitAndTheLeaseAreChildrenOfTheCallersSpan(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		r := newFixture(t, distlock.Config{MaxRetries: distlock.RetryForever})
		other, err := r.server.Locker(distlock.Config{})
		require.NoError(t, err)
		held, err := other.Acquire(background, "k")
		require.NoError(t, err)
		time.AfterFunc(3*time.Second, func() { _ = held.Release(background) })

		start := time.Now()
		ctx, caller := r.tracer.Start(background, "caller")
		h, err := r.Acquire(ctx, "k")
		require.NoError(t, err)
		time.Sleep(5 * time.Second)
		require.NoError(t, h.Release(ctx))

		wait, hold := r.span("acquire lock"), r.span("hold lock")
		for _, s := range []tracetest.SpanStub{wait, hold} {
			require.Equal(t, caller.SpanContext().SpanID(), s.Parent.SpanID())
			require.Equal(t, trace.SpanKindInternal, s.SpanKind)
			require.Equal(t, codes.Unset, s.Status.Code)
			require.Empty(t, s.Links)
			require.Contains(t, attributes(s), "distlock.lock.key=k")
			require.Contains(t, s.Attributes, attribute.Int64("distlock.lock.fencing_token", h.FencingToken()))
		}
		require.Contains(t, attributes(wait), "distlock.lock.outcome=acquired")
		requireTime(t, start, wait.StartTime)
		requireTime(t, start.Add(3*time.Second), wait.EndTime)
		requireTime(t, start.Add(3*time.Second), hold.StartTime)
		requireTime(t, start.Add(8*time.Second), hold.EndTime)

		requireSeconds(t, map[string]float64{"distlock.lock.outcome=acquired": 3}, r.seconds("wait_time"))
		requireSeconds(t, map[string]float64{"": 5}, r.seconds("hold_time"))
	})
}

// requireTime allows for the inaccuracy of the clock that counts suspends.
func requireTime(t *testing.T, want, got time.Time) {
	t.Helper()
	require.WithinDuration(t, want, got, 50*time.Millisecond)
}

func requireSeconds(t *testing.T, want, got map[string]float64) {
	t.Helper()
	require.InDeltaMapValues(t, want, got, 0.05)
}

func TestMetricsHaveUnits(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		r := newFixture(t, distlock.Config{})
		_, err := r.Acquire(background, "k")
		require.NoError(t, err)
		time.Sleep(time.Minute) // the lease expires
		units := make(map[string]string)
		for name, m := range r.metrics() {
			units[name] = m.Unit
			require.NotEmpty(t, m.Description)
		}
		require.Equal(t, map[string]string{
			"wait_time": "s", "hold_time": "s", "count": "{lock}", "losses": "{loss}", "errors": "{error}", "warnings": "{warning}",
			"votes": "{vote}",
		}, units)
	})
}

func TestTheCountOfHeldLocksReturnsToZero(t *testing.T) {
	for name, end := range map[string]func(r *fixture, h *distlock.Handle){
		"released":       func(_ *fixture, h *distlock.Handle) { _ = h.Release(background) },
		"detached":       func(_ *fixture, h *distlock.Handle) { _, _ = h.Detach() },
		"left to expire": func(*fixture, *distlock.Handle) { time.Sleep(time.Minute) },
		"deleted":        func(r *fixture, h *distlock.Handle) { r.server.Delete("k"); _ = h.Extend(background, 0) },
		"released late":  func(_ *fixture, h *distlock.Handle) { time.Sleep(time.Minute); _ = h.Release(background) },
		"server down":    func(r *fixture, _ *distlock.Handle) { r.server.SetDown(true); time.Sleep(time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			tier.Seeded(t, func(t *testing.T) {
				r := newFixture(t, distlock.Config{})
				h, err := r.Acquire(background, "k")
				require.NoError(t, err)
				require.Equal(t, map[string]int64{"": 1}, r.sums("count"))
				end(r, h)
				require.Equal(t, map[string]int64{"": 0}, r.sums("count"))
				hold := r.span("hold lock")
				if name == "released" || name == "detached" {
					require.Equal(t, map[string]int64{"": 0}, r.sums("losses"))
					require.Equal(t, codes.Unset, hold.Status.Code)
					return
				}
				require.Equal(t, map[string]int64{"": 1}, r.sums("losses"))
				require.Equal(t, codes.Error, hold.Status.Code)
				require.Contains(t, hold.Status.Description, "lease lost")
				require.Contains(t, attributes(hold), "error.type=lost")
				require.Contains(t, r.seconds("hold_time"), "error.type=lost")
			})
		})
	}
}

func TestSpansTellPermitsAndSharedLeases(t *testing.T) {
	for name, c := range map[string]struct {
		option distlock.Option
		want   attribute.KeyValue
	}{
		"permit": {distlock.WithPermits(2), attribute.Int("distlock.lock.permit", 1)},
		"shared": {distlock.WithShared(), attribute.Bool("distlock.lock.shared", true)},
	} {
		t.Run(name, func(t *testing.T) {
			r := newFixture(t, distlock.Config{})
			other, err := r.server.Locker(distlock.Config{})
			require.NoError(t, err)
			first, err := other.Acquire(background, "k", c.option)
			require.NoError(t, err)
			second, err := r.Acquire(background, "k", c.option)
			require.NoError(t, err)
			require.NoError(t, second.Release(background))
			require.NoError(t, first.Release(background))
			require.Contains(t, r.span("acquire lock").Attributes, c.want)
			require.Contains(t, r.span("hold lock").Attributes, c.want)

			r.spans.Reset()
			require.NoError(t, r.Do(background, "k", func(context.Context) error { return nil }))
			require.NotContains(t, attributes(r.span("hold lock")), string(c.want.Key))
		})
	}
}

func TestALockOfAnotherOwnerIsNoError(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		r := newFixture(t, distlock.Config{})
		r.server.Store().Acquire(background, backend.AcquireRequest{Key: "k", Token: "another", TTL: time.Hour})
		_, err := r.WaitForLock(background, "k", 2*time.Second)
		require.ErrorIs(t, err, distlock.ErrHeld)
		wait := r.span("acquire lock")
		require.Equal(t, codes.Unset, wait.Status.Code)
		require.Equal(t, "distlock.lock.key=k,distlock.lock.outcome=refused", attributes(wait))
		requireSeconds(t, map[string]float64{"distlock.lock.outcome=refused": 2}, r.seconds("wait_time"))
		require.Equal(t, map[string]int64{"": 0}, r.sums("count"))
	})
}

func TestACompletedLockIsNoError(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		r := newFixture(t, distlock.Config{})
		ran, err := r.Once(background, "k", time.Hour, func(context.Context) error { return nil })
		require.NoError(t, err)
		require.True(t, ran)
		require.Equal(t, codes.Unset, r.span("hold lock").Status.Code)
		_, err = r.TryAcquire(background, "k")
		require.ErrorIs(t, err, distlock.ErrCompleted)
		require.Contains(t, r.seconds("wait_time"), "distlock.lock.outcome=completed")
	})
}

func TestSpansOfErrorsHaveATypeAndAStatus(t *testing.T) {
	ended, cancel := context.WithCancel(background)
	cancel()
	for name, acquire := range map[string]func(r *fixture) error{
		"unavailable": func(r *fixture) error {
			r.server.SetDown(true)
			_, err := r.TryAcquire(background, "k")
			return err
		},
		"closed": func(r *fixture) error {
			_ = r.Close()
			_, err := r.TryAcquire(background, "k")
			return err
		},
		"canceled": func(r *fixture) error {
			_, err := r.TryAcquire(ended, "k")
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			tier.Seeded(t, func(t *testing.T) {
				r := newFixture(t, distlock.Config{})
				err := acquire(r)
				wait := r.span("acquire lock")
				require.Equal(t, sdktrace.Status{Code: codes.Error, Description: err.Error()}, wait.Status)
				want := "distlock.lock.outcome=error,error.type=" + name
				require.Equal(t, "distlock.lock.key=k,"+want, attributes(wait))
				require.Contains(t, r.seconds("wait_time"), want)
			})
		})
	}
}

func TestALeaseHasALinkToTheSpanThatReleasesIt(t *testing.T) {
	r := newFixture(t, distlock.Config{})
	acquiring, caller := r.tracer.Start(background, "caller")
	h, err := r.Acquire(acquiring, "k")
	require.NoError(t, err)
	caller.End()
	releasing, releaser := r.tracer.Start(background, "releaser")
	require.NoError(t, h.Release(releasing))

	hold := r.span("hold lock")
	require.Equal(t, caller.SpanContext().SpanID(), hold.Parent.SpanID())
	require.Len(t, hold.Links, 1)
	require.Equal(t, releaser.SpanContext().SpanID(), hold.Links[0].SpanContext.SpanID())
}

func TestMetricsHaveTheMappedKeyNames(t *testing.T) {
	r := newFixture(t, distlock.Config{KeyPrefix: "app:"}, otellock.WithKeyName(func(key string) string {
		kind, _, _ := strings.Cut(key, ":")
		return kind
	}))
	for _, key := range []string{"order:1", "order:2", "report:1"} {
		h, err := r.Acquire(background, key)
		require.NoError(t, err)
		if key != "order:1" {
			require.NoError(t, h.Release(background))
		}
	}
	require.Equal(t, map[string]int64{"distlock.lock.key=order": 1, "distlock.lock.key=report": 0}, r.sums("count"))
	require.Len(t, r.seconds("wait_time"), 2)
	require.Len(t, r.seconds("hold_time"), 2)
}

func TestTheHooksOfTheUserAreCalledToo(t *testing.T) {
	var called []string
	note := func(name string) func(distlock.Event) {
		return func(distlock.Event) { called = append(called, name) }
	}
	r := newFixture(t, distlock.Config{}, otellock.WithTrace(&distlock.Trace{
		Attempt: note("attempt"), Acquired: note("acquired"), Ended: note("ended"), GaveUp: note("gave up"),
	}), otellock.WithTrace(nil))
	h, err := r.Acquire(background, "k")
	require.NoError(t, err)
	_, err = r.TryAcquire(background, "k")
	require.ErrorIs(t, err, distlock.ErrHeld)
	require.NoError(t, h.Release(background))
	require.Equal(t, []string{"attempt", "acquired", "attempt", "gave up", "ended"}, called)
	require.Equal(t, map[string]int64{"": 0}, r.sums("count"))
}

func TestAnOutageIsCountedWhileNoCallFails(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		r := newFixture(t, distlock.Config{})
		h, err := r.Acquire(background, "k", distlock.WithAutoExtend())
		require.NoError(t, err)
		standby := make(chan error)
		go func() { standby <- r.Lead(background, "k", func(context.Context) error { return nil }) }()
		time.Sleep(5 * time.Second)
		require.Empty(t, r.errors(), "a held lock is no error")

		r.server.SetDown(true)
		time.Sleep(10 * time.Second)
		require.Positive(t, r.errors()["distlock.lock.operation=acquire,error.type=unavailable"])
		require.Positive(t, r.errors()["distlock.lock.operation=extend,error.type=unavailable"])
		require.Len(t, r.errors(), 2)

		r.server.SetDown(false)
		require.NoError(t, h.Release(background))
		require.NoError(t, <-standby)
	})
}

func TestCountersExistBeforeTheirFirstEvent(t *testing.T) {
	for _, opts := range [][]otellock.Option{nil, {otellock.WithKeyName(strings.ToUpper)}} {
		r := newFixture(t, distlock.Config{}, opts...)
		if opts == nil {
			require.Equal(t, map[string]int64{"": 0}, r.sums("losses"), "before any call")
		}
		h, err := r.Acquire(background, "k")
		require.NoError(t, err)
		before := map[string]map[string]int64{"losses": r.sums("losses"), "errors": r.sums("errors")}

		r.server.SetDown(true)
		require.Error(t, h.Extend(background, 0))
		r.server.SetDown(false)
		r.server.Delete("k")
		require.ErrorIs(t, h.Release(background), distlock.ErrLost)
		for name, old := range before {
			var increase int64
			for series, value := range old {
				increase += r.sums(name)[series] - value
			}
			require.EqualValues(t, 1, increase, name)
		}
	}
}

func TestFrequentRenewalsAddNoSpanAndNoErrorOfTheirOwn(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		r := newFixture(t, distlock.Config{Grace: distlock.NoGrace})
		h, err := r.Acquire(background, "leader", distlock.WithRenewEvery(250*time.Millisecond))
		require.NoError(t, err)
		outage := func(d time.Duration) {
			r.server.SetDown(true)
			time.Sleep(d)
			r.server.SetDown(false)
			time.Sleep(time.Minute)
		}
		time.Sleep(100 * time.Millisecond) // No outage may begin or end at the instant of a renewal: either could come first.
		outage(9 * time.Second)
		require.Empty(t, r.errors())
		outage(5 * time.Second) // It includes a usual renewal, and four seconds of retries.
		require.Equal(t, map[string]int64{"distlock.lock.operation=extend,error.type=unavailable": 5}, r.errors())
		require.NoError(t, h.Release(background))
		require.Len(t, r.spans.GetSpans(), 2)
		require.Empty(t, r.span("hold lock").Events)
	})
}

func TestOnlyWarningsAboutTheFailoverGuardAreCounted(t *testing.T) {
	r := newFixture(t, distlock.Config{})
	r.hooks.Warning(distlock.Event{Context: background, Err: fmt.Errorf("the recovery is off: %w", errors.ErrUnsupported)})
	require.Zero(t, r.sums("warnings")[""])
	r.hooks.Warning(distlock.Event{Context: background, Err: errors.New("too many replicas")})
	require.Equal(t, map[string]int64{"": 1}, r.sums("warnings"))
}
