package otellock

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"

	"github.com/lilith/distlock"
)

const (
	scope = "github.com/lilith/distlock/extra/otellock"

	keyAttribute       = attribute.Key("distlock.lock.key")
	tokenAttribute     = attribute.Key("distlock.lock.fencing_token")
	permitAttribute    = attribute.Key("distlock.lock.permit")
	sharedAttribute    = attribute.Key("distlock.lock.shared")
	outcomeAttribute   = attribute.Key("distlock.lock.outcome")
	operationAttribute = attribute.Key("distlock.lock.operation")
	errorAttribute     = attribute.Key("error.type")
)

// An Option changes what New returns.
type Option func(*recorder)

// WithTracerProvider sets the provider of the tracer. The default is the global one.
func WithTracerProvider(p trace.TracerProvider) Option {
	return func(r *recorder) { r.tracers = p }
}

// WithMeterProvider sets the provider of the meter. The default is the global one.
func WithMeterProvider(p metric.MeterProvider) Option {
	return func(r *recorder) { r.meters = p }
}

// WithKeyName splits the metrics by a name that you derive from each key. It adds the attribute
// distlock.lock.key, with the value name(key), to all metrics but distlock.lock.votes.
//
// Each value is a time series of its own, so name must map keys like "order:4711" to one name like
// "order". The counters of a name exist from its first attempt.
func WithKeyName(name func(key string) string) Option {
	return func(r *recorder) { r.keyName = name }
}

// WithTrace also calls the hooks of t, after those of this package. Pass the result of sloglock.New
// to get logs as well as metrics.
func WithTrace(t *distlock.Trace) Option {
	return func(r *recorder) {
		if t != nil {
			r.next = *t
		}
	}
}

// New returns hooks for [distlock.Config]. Several Lockers may share them. It fails if the provider refuses an
// instrument.
func New(opts ...Option) (*distlock.Trace, error) {
	r := &recorder{tracers: otel.GetTracerProvider(), meters: otel.GetMeterProvider()}
	r.voteSeries.nodes = make(map[string]map[voteKind][]metric.AddOption)
	for _, opt := range opts {
		opt(r)
	}
	r.tracer = r.tracers.Tracer(scope)
	if err := r.createInstruments(r.meters.Meter(scope)); err != nil {
		return nil, err
	}
	if r.keyName == nil {
		r.startCounters(distlock.Event{})
	}
	hooks := r.next
	hooks.Released = both(r.released, hooks.Released)
	hooks.Attempt = both(r.attempted, hooks.Attempt)
	hooks.Extended = both(r.extended, hooks.Extended)
	hooks.Acquired = both(r.acquired, hooks.Acquired)
	hooks.GaveUp = both(r.gaveUp, hooks.GaveUp)
	hooks.Ended = both(r.ended, hooks.Ended)
	hooks.Warning = both(r.warned, hooks.Warning)
	hooks.Vote = both(r.voted, hooks.Vote)
	return &hooks, nil
}

func both(first, second func(distlock.Event)) func(distlock.Event) {
	if second == nil {
		return first
	}
	return func(e distlock.Event) {
		first(e)
		second(e)
	}
}

// A recorder has the hooks of this package.
type recorder struct {
	tracers trace.TracerProvider
	meters  metric.MeterProvider
	keyName func(key string) string // nil: no attribute
	next    distlock.Trace

	tracer   trace.Tracer
	waitTime metric.Float64Histogram
	holdTime metric.Float64Histogram
	count    metric.Int64UpDownCounter
	losses   metric.Int64Counter
	errors   metric.Int64Counter
	warnings metric.Int64Counter
	votes    metric.Int64Counter
	holds    sync.Map // hold of each lease, by its token

	voteSeries voteSeries

	started   sync.Map // the names whose counters were started within the second startedIn
	startedIn atomic.Int64
}

// A hold is the span of a lease that has not ended.
type hold struct {
	span   trace.Span
	caller trace.SpanContext // its parent
}

func (r *recorder) createInstruments(meter metric.Meter) error {
	// The default boundaries are for milliseconds.
	seconds := metric.WithExplicitBucketBoundaries(0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 10, 60, 600, 3600)
	var errs [7]error
	r.waitTime, errs[0] = meter.Float64Histogram("distlock.lock.wait_time", metric.WithUnit("s"), seconds,
		metric.WithDescription("The time it took to acquire a lock, or to give up."))
	r.holdTime, errs[1] = meter.Float64Histogram("distlock.lock.hold_time", metric.WithUnit("s"), seconds,
		metric.WithDescription("The time for which a lock was held."))
	r.count, errs[2] = meter.Int64UpDownCounter("distlock.lock.count", metric.WithUnit("{lock}"),
		metric.WithDescription("The number of locks that are held at present."))
	r.losses, errs[3] = meter.Int64Counter("distlock.lock.losses", metric.WithUnit("{loss}"),
		metric.WithDescription("The number of leases that were lost."))
	r.errors, errs[4] = meter.Int64Counter("distlock.lock.errors", metric.WithUnit("{error}"),
		metric.WithDescription("The number of attempts and extensions that Redis did not answer, or rejected."))
	r.warnings, errs[5] = meter.Int64Counter("distlock.lock.warnings", metric.WithUnit("{warning}"),
		metric.WithDescription("The number of warnings that locks are at risk, that Redis evicts keys, or that it has lost a lock."))
	r.votes, errs[6] = meter.Int64Counter("distlock.lock.votes", metric.WithUnit("{vote}"),
		metric.WithDescription("The number of each node's answers to attempts and extensions, and of its failures to answer."))
	return errors.Join(errs[:]...)
}

// startCounters makes the counters for the key of e exist. Prometheus sees no increase in a series that begins with
// its first event.
func (r *recorder) startCounters(e distlock.Event) {
	ctx := context.Background() // The caller's span must not become an exemplar.
	r.losses.Add(ctx, 0, r.attributes(e))
	r.warnings.Add(ctx, 0, r.attributes(e))
	r.count.Add(ctx, 0, r.attributes(e))
	for _, operation := range []string{"acquire", "extend"} {
		for _, kind := range redisErrors {
			r.errors.Add(ctx, 0, r.errorAttributes(e, operation, kind))
		}
	}
}

// ensureCounters calls startCounters once a second for each name. Once would not do, because the global provider
// drops measurements until the program has set it.
func (r *recorder) ensureCounters(e distlock.Event) {
	if second := time.Now().Unix(); r.startedIn.Swap(second) != second {
		r.started.Clear()
	}
	name := ""
	if r.keyName != nil {
		name = r.keyName(e.Key)
	}
	if _, isStarted := r.started.LoadOrStore(name, nil); !isStarted {
		r.startCounters(e)
	}
}

// redisErrors are the failures that distlock.lock.errors counts. A call may wait through them for hours.
var redisErrors = []error{distlock.ErrUnavailable, distlock.ErrRejected}

func (r *recorder) errorAttributes(e distlock.Event, operation string, kind error) metric.MeasurementOption {
	return r.attributes(e, operationAttribute.String(operation), errorAttribute.String(errorType(kind)))
}

func (r *recorder) countError(e distlock.Event, operation string) {
	for _, kind := range redisErrors {
		if errors.Is(e.Err, kind) {
			r.errors.Add(e.Context, 1, r.errorAttributes(e, operation, kind))
		}
	}
}

func (r *recorder) attempted(e distlock.Event) {
	if e.Err != nil {
		r.ensureCounters(e)
		r.countError(e, "acquire")
	}
}

// extended leaves out early renewals. Several of them fail in even a short interruption, which would fire alerts.
func (r *recorder) extended(e distlock.Event) {
	if !e.Early {
		r.countError(e, "extend")
	}
}

// warned counts the warnings about the failover guard and about evictions. That about a server without the recovery comes
// once in each process, so it would set off the alert on this counter at each deployment.
func (r *recorder) warned(e distlock.Event) {
	if !errors.Is(e.Err, errors.ErrUnsupported) {
		r.warnings.Add(e.Context, 1, r.attributes(e))
	}
}

func (r *recorder) acquired(e distlock.Event) {
	r.ensureCounters(e)
	r.waited(e, outcomeAttribute.String("acquired"))
	r.count.Add(e.Context, 1, r.attributes(e))
	_, span := r.tracer.Start(e.Context, "hold lock", trace.WithAttributes(spanAttributes(e)...))
	r.holds.Store(e.Token, hold{span, trace.SpanContextFromContext(e.Context)})
}

func (r *recorder) gaveUp(e distlock.Event) {
	switch {
	case errors.Is(e.Err, distlock.ErrCompleted):
		r.waited(e, outcomeAttribute.String("completed"))
	case errors.Is(e.Err, distlock.ErrHeld):
		r.waited(e, outcomeAttribute.String("refused"))
	default:
		r.waited(e, outcomeAttribute.String("error"), errorAttribute.String(errorType(e.Err)))
	}
}

// waited records a call that has ended.
func (r *recorder) waited(e distlock.Event, outcome ...attribute.KeyValue) {
	r.waitTime.Record(e.Context, e.Elapsed.Seconds(), r.attributes(e, outcome...))
	now := time.Now()
	_, span := r.tracer.Start(e.Context, "acquire lock", trace.WithTimestamp(now.Add(-e.Elapsed)),
		trace.WithAttributes(spanAttributes(e)...), trace.WithAttributes(outcome...))
	if len(outcome) > 1 {
		span.SetStatus(codes.Error, sanitize(e.Err.Error(), maxStatusBytes))
	}
	span.End(trace.WithTimestamp(now))
}

// released counts a loss that only the release has found. The lease's span has ended before that.
func (r *recorder) released(e distlock.Event) {
	if e.FoundLost {
		r.losses.Add(e.Context, 1, r.attributes(e))
	}
}

func (r *recorder) ended(e distlock.Event) {
	var lost []attribute.KeyValue
	if e.Err != nil {
		lost = append(lost, errorAttribute.String(errorType(e.Err)))
		r.losses.Add(e.Context, 1, r.attributes(e))
	}
	r.count.Add(e.Context, -1, r.attributes(e))
	r.holdTime.Record(e.Context, e.Elapsed.Seconds(), r.attributes(e, lost...))

	v, ok := r.holds.LoadAndDelete(e.Token)
	if !ok {
		return
	}
	h := v.(hold)
	if here := trace.SpanContextFromContext(e.Context); here.IsValid() && !here.Equal(h.caller) {
		h.span.AddLink(trace.Link{SpanContext: here})
	}
	if e.Err != nil {
		h.span.SetAttributes(lost...)
		h.span.SetStatus(codes.Error, sanitize(e.Err.Error(), maxStatusBytes))
	}
	h.span.End()
}

// attributes returns the attributes of a measurement.
func (r *recorder) attributes(e distlock.Event, more ...attribute.KeyValue) metric.MeasurementOption {
	if r.keyName != nil {
		more = append(more, keyAttribute.String(sanitize(r.keyName(e.Key), maxKeyBytes)))
	}
	return metric.WithAttributes(more...)
}

func spanAttributes(e distlock.Event) []attribute.KeyValue {
	attributes := []attribute.KeyValue{keyAttribute.String(sanitize(e.Key, maxKeyBytes))}
	if e.FencingToken > 0 {
		attributes = append(attributes, tokenAttribute.Int64(e.FencingToken))
	}
	if e.Permit > 0 { // permit 0 is the plain lock
		attributes = append(attributes, permitAttribute.Int(e.Permit))
	}
	if e.Shared {
		attributes = append(attributes, sharedAttribute.Bool(true))
	}
	return attributes
}

// errorType returns the value of error.type for err.
func errorType(err error) string {
	for _, t := range []struct {
		err  error
		name string
	}{
		{distlock.ErrLost, "lost"},
		{distlock.ErrRejected, "rejected"},
		{distlock.ErrClosed, "closed"},
		{distlock.ErrUnavailable, "unavailable"},
		{context.DeadlineExceeded, "timeout"},
		{context.Canceled, "canceled"},
	} {
		if errors.Is(err, t.err) {
			return t.name
		}
	}
	return "_OTHER"
}
