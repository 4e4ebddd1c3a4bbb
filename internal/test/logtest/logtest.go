// Package logtest captures what a Locker without a Trace logs.
package logtest

import (
	"context"
	"log"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
)

// A Log has the messages of the default logger. It is safe for concurrent use.
type Log struct {
	slog.Handler // discards

	mu       sync.Mutex
	messages []string
}

// CaptureDefault replaces [slog.Default] until the end of the test, which must not be parallel.
func CaptureDefault(tb testing.TB) *Log {
	l, logger, output, flags := &Log{Handler: slog.DiscardHandler}, slog.Default(), log.Writer(), log.Flags()
	slog.SetDefault(slog.New(l))
	tb.Cleanup(func() {
		slog.SetDefault(logger)
		log.SetOutput(output) // SetDefault has also redirected package log.
		log.SetFlags(flags)
	})
	return l
}

// Enabled implements [slog.Handler].
func (*Log) Enabled(context.Context, slog.Level) bool { return true }

// Handle implements [slog.Handler].
func (l *Log) Handle(_ context.Context, r slog.Record) error {
	if message, isOurs := strings.CutPrefix(r.Message, "distlock: "); isOurs {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.messages = append(l.messages, message)
	}
	return nil
}

// Messages returns the library's messages so far, without their prefix.
func (l *Log) Messages() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.messages)
}
