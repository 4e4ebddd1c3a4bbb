// Package sloglock logs lost leases and outages of a [distlock.Locker] with package log/slog:
//
//	locker, err := single.New(client, distlock.Config{Trace: sloglock.New(slog.Default())})
//
// It is silent while all is well, even if locks are held by others. The number of its records does not depend on
// how many calls fail.
//
//	ERROR  distlock: lease lost                 key, fencing_token, error
//	ERROR  distlock: more leases lost           count, keys, error
//	WARN   distlock: locks are failing          cause, key, error
//	WARN   distlock: locks are still failing    cause, key, error, duration, failures
//	INFO   distlock: locks work again           duration, failures
//	WARN   distlock: a node is failing          server, error, duration
//	INFO   distlock: a node works again         server, duration
//	WARN   distlock: locks are at risk          server, error
//	WARN   distlock: no recovery                server, error
//
// Keys include Config.KeyPrefix, as the command "distlock status --key" takes them. The attribute error names
// each server that has failed, with advice.
//
// # Lost leases
//
// The first five losses in a row get a record each. Further ones are summed up every 15 seconds, with ten of their
// keys, until 30 seconds pass without a loss. A lease that the program lets expire counts as lost.
//
// # Outages
//
// An outage begins with an attempt, a renewal or a release that fails with [distlock.ErrUnavailable] or
// [distlock.ErrRejected]. It is logged at once, again for each new cause, and every 30 seconds while requests
// fail. The cause is "no answer", "error reply", "rejected", "replicas missing", "guard", "restart",
// "failover" or "too slow".
//
// The renewals that [distlock.WithRenewEvery] adds begin no outage, so that option does not turn each short
// interruption into a warning: see [distlock.Event].Early.
//
// The end is logged once a request has succeeded and none has failed for a few seconds. The package sends no
// requests, so a process that makes no calls notices neither an outage nor its end. The attribute duration
// is the time from the first failure to the latest one.
//
// A node of a quorum that fails while locks work is logged after ten seconds, and then every five minutes.
//
// # Risks
//
// Locks are at risk if they work, but a failover guard no longer protects them: see [distlock.Trace].Warning. Each
// Locker logs that at once, and then every five minutes.
//
// If a server does not tell scripts since when it runs, there is no recovery from its restarts and failovers: see
// [distlock.Config].NoRecovery. A missing permission can turn off a part of the recovery, which the error names. Each Locker
// logs that once.
package sloglock

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
	"time"

	"github.com/lilith/distlock"
)

// New returns hooks for [distlock.Config] that write to log, or to [slog.Default] if log is nil. Lockers may share
// the hooks if they use the same servers. To record metrics too, pass the hooks to otellock.WithTrace.
//
// The hooks need not be closed. Timers write the sums of losses and the end of an outage, so a process that exits
// just then omits these records.
func New(log *slog.Logger) *distlock.Trace {
	w := writer{log}
	losses, outages := &lossLog{writer: w}, &outageLog{writer: w}
	nodes := &nodeLog{writer: w, inOutage: outages.isFailing, nodes: make(map[string]*failingNode)}
	return &distlock.Trace{
		Attempt:  outages.attempted,
		Extended: outages.extended,
		Vote:     nodes.voted,
		Lost:     losses.lost,
		Warning: func(e distlock.Event) {
			message := "locks are at risk"
			if errors.Is(e.Err, errors.ErrUnsupported) {
				message = "no recovery"
			}
			w.write(e.Context, newRecord(slog.LevelWarn, message, serverAttr(e.Vote), errorAttr(e.Err)))
		},
		GaveUp: func(e distlock.Event) {
			if e.Attempt == 0 { // Otherwise Attempt has reported the failure.
				outages.noteFailure(e)
			}
		},
		Released: func(e distlock.Event) {
			if e.FoundLost {
				losses.lost(e)
			}
			outages.noteFailure(e)
		},
	}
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
