package logs

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/clock"
)

const (
	// slowestFailure bounds the time that a slow failure adds to settleTime.
	slowestFailure = 30 * time.Second

	// settleTime must pass without a failure before an outage ends. In overload, or with one master of a Cluster
	// down, successes and failures alternate. It is longer than the default backoff of a waiter.
	settleTime = 3 * time.Second
)

// An outageLog logs when requests begin to fail, that they still do, and when they succeed again.
//
//	no outage ── failure ──► failing ── success ──► settling ── timer ──► no outage
//	                            ▲                       │
//	                            └─────── failure ───────┘
type outageLog struct {
	writer
	pace

	mu      sync.Mutex
	current *outage       // or nil
	nextEnd clock.Instant // the earliest end of the next outage
}

type outage struct {
	began, loggedAt clock.Instant
	logged          [causes]bool
	failures        int
	settling        *time.Timer // ends the outage, or nil

	latest   failure
	failedAt clock.Instant
	elapsed  time.Duration // by the latest failure
}

func (l *outageLog) attempted(e distlock.Event, quiet time.Duration) {
	switch {
	case e.Err == nil:
		l.noteSuccess(grant, e.Key)
	case errors.Is(e.Err, distlock.ErrHeld):
		l.noteSuccess(refusal, e.Key)
	default:
		l.noteFailure(e, quiet)
	}
}

func (l *outageLog) extended(e distlock.Event, quiet time.Duration) {
	switch {
	case e.Err == nil:
		l.noteSuccess(renewal, e.Key)
	case e.Early: // An early renewal that fails begins no outage.
	default:
		l.noteFailure(e, quiet)
	}
}

// noteFailure does nothing unless Redis has caused the error of e. It writes no record during the first
// quiet of an outage.
func (l *outageLog) noteFailure(e distlock.Event, quiet time.Duration) {
	if isOfRedis(e.Err) {
		l.write(e.Context, l.addFailure(e, causeOf(e.Err), quiet))
	}
}

func isOfRedis(err error) bool {
	return errors.Is(err, distlock.ErrUnavailable) || errors.Is(err, distlock.ErrRejected)
}

func (l *outageLog) addFailure(e distlock.Event, c cause, quiet time.Duration) *record {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := clock.Now()
	if l.current == nil {
		l.current = &outage{began: now}
	}
	o := l.current
	if o.settling != nil {
		o.settling.Stop()
	}
	o.failures++
	o.settling, o.latest, o.failedAt, o.elapsed = nil, failure{c, e.Key}, now, e.Elapsed
	isRepeated := o.logged[c] && now.Sub(o.loggedAt) < l.reminderInterval
	if isRepeated || now.Sub(o.began) < quiet {
		return nil
	}
	isFirst := !o.isLogged()
	o.loggedAt, o.logged[c] = now, true
	o.logged[tooSlow] = true // Calls that wait behind a failing one are no news.
	attrs := []slog.Attr{slog.String("cause", c.String()), slog.String("key", keyOf(e)), errorAttr(e.Err)}
	if isFirst {
		return newRecord(slog.LevelWarn, "locks are failing", attrs...)
	}
	return newRecord(slog.LevelWarn, "locks are still failing", append(attrs, o.totals()...)...)
}

// noteSuccess lets the outage end.
func (l *outageLog) noteSuccess(s success, key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := l.current
	if o == nil || o.settling != nil || !o.latest.isEndedBy(s, key) {
		return
	}
	now, failures := clock.Now(), o.failures
	wait := settleTime + min(o.elapsed, slowestFailure) // The next failure would take as long as the latest.
	if o.isLogged() {
		wait = max(wait, l.nextEnd.Sub(now))
	}
	o.settling = time.AfterFunc(wait, func() {
		l.write(context.Background(), l.end(o, failures))
	})
}

// end closes o, unless it has more failures than at the time of the success.
func (l *outageLog) end(o *outage, failures int) *record {
	l.mu.Lock()
	defer l.mu.Unlock()
	if o.failures != failures {
		return nil
	}
	l.current = nil
	if !o.isLogged() {
		return nil
	}
	l.nextEnd = clock.Now().Add(l.endInterval)
	return newRecord(slog.LevelInfo, "locks work again", o.totals()...)
}

func (o *outage) isLogged() bool { return o.logged != [causes]bool{} }

func (o *outage) totals() []slog.Attr {
	return []slog.Attr{durationAttr(o.failedAt.Sub(o.began)), slog.Int("failures", o.failures)}
}
