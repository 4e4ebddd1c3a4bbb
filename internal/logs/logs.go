// Package logs has the hooks that log lost leases and outages: those of package sloglock, which documents the records, and
// those of a Locker without a Trace.
package logs

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/health"
)

// A pace bounds the number of records.
type pace struct {
	reminderInterval time.Duration // while an outage goes on
	endInterval      time.Duration // the least time between the ends of two outages, for a server that flaps
	singleLosses     int           // so many losses of a series get a record each
}

// All returns the hooks of sloglock.New.
func All(log *slog.Logger) *distlock.Trace {
	l := newLogs(writer{log}, pace{reminderInterval: 30 * time.Second, endInterval: 20 * time.Second, singleLosses: 5})
	return l.hooks(0)
}

// quietOutage is how long a program without a Trace is left to the errors of its calls. A longer outage is logged all
// the same, because schedulers such as gocron drop those errors.
const quietOutage = 10 * time.Second

// Default returns the hooks of a Locker without a Trace. unattended is for the attempts and losses that no call returns,
// and usual for all other events. Nobody has asked for these records, so they are fewer than those of [All].
func Default() (usual, unattended *distlock.Trace) {
	l := newLogs(writer{}, pace{reminderInterval: 5 * time.Minute, endInterval: 5 * time.Minute, singleLosses: 1})
	usual = l.hooks(quietOutage)
	usual.Lost, usual.Released = nil, func(e distlock.Event) { l.outages.noteFailure(e, quietOutage) }
	return usual, l.hooks(0)
}

// logs has the state that the hooks share.
type logs struct {
	writer
	losses  *lossLog
	outages *outageLog
	nodes   *nodeLog
	data    *dataLog
}

func newLogs(w writer, p pace) *logs {
	return &logs{
		writer: w, outages: &outageLog{writer: w, pace: p}, losses: &lossLog{writer: w, pace: p}, data: &dataLog{writer: w},
		nodes: &nodeLog{writer: w, nodes: make(map[string]*nodeState)},
	}
}

// hooks returns hooks that log an outage once it has lasted for quiet.
func (l *logs) hooks(quiet time.Duration) *distlock.Trace {
	return &distlock.Trace{
		Attempt: func(e distlock.Event) {
			l.data.attempted(e)
			l.outages.attempted(e, quiet)
		},
		Extended: func(e distlock.Event) { l.outages.extended(e, quiet) },
		Vote:     l.nodes.voted,
		Lost:     l.losses.lost,
		Warning:  l.warned,
		GaveUp: func(e distlock.Event) {
			if e.Attempt == 0 { // Otherwise Attempt has reported the failure.
				l.outages.noteFailure(e, quiet)
			}
		},
		Released: func(e distlock.Event) {
			if e.FoundLost {
				l.losses.lost(e)
			}
			l.outages.noteFailure(e, quiet)
		},
	}
}

func (l *logs) warned(e distlock.Event) {
	message := "locks are at risk"
	switch {
	case errors.Is(e.Err, errors.ErrUnsupported):
		message = "no recovery"
	case errors.Is(e.Err, health.ErrEvicts):
		message = "Redis evicts keys"
	case errors.Is(e.Err, health.ErrKeyLost):
		message = "Redis has lost a lock"
	}
	l.write(e.Context, newRecord(slog.LevelWarn, message, serverAttr(e.Vote), errorAttr(e.Err)))
}

// A record is made under a mutex and written after that, so that a slow handler delays only one caller.
type record struct {
	level   slog.Level
	message string
	attrs   []slog.Attr
}

func newRecord(level slog.Level, message string, attrs ...slog.Attr) *record {
	return &record{level, message, attrs}
}

type writer struct{ log *slog.Logger }

// write logs r, unless it is nil.
func (w writer) write(ctx context.Context, r *record) {
	if r != nil {
		cmp.Or(w.log, slog.Default()).LogAttrs(ctx, r.level, "distlock: "+r.message, r.attrs...)
	}
}

func keyOf(e distlock.Event) string { return e.KeyPrefix + e.Key }

// errorAttr puts the text of err on one line.
func errorAttr(err error) slog.Attr {
	return slog.String("error", strings.ReplaceAll(strings.TrimPrefix(err.Error(), "distlock: "), "\n\t", "; "))
}

// durationAttr is a text, because the JSON handler would write nanoseconds.
func durationAttr(d time.Duration) slog.Attr {
	return slog.String("duration", d.Round(time.Millisecond).String())
}
